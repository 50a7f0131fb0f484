//! Logins, as far as they are the process's business: what a connection presents, the admin socket, and how open this node is.
//! `ticketrail-broker` knows the users and judges their rights.
//!
//! Start at `login`.

mod admin_socket;
mod authorization;
mod login;
mod openness;

pub(crate) use admin_socket::AdminSocket;
pub(crate) use authorization::Authorization;
pub(crate) use login::{AS_NODE, Login};
pub(crate) use openness::{OpennessFile, open_to_as_told};

/// A new token for the first user, and the value of `users.first_admin_token_sha256` that belongs to it.
#[must_use]
pub fn new_token() -> (String, String) {
    let (token, hash) = ticketrail_broker::TokenHash::new_token(rand::random);
    (token, hash.to_string())
}
