//! The credentials of a connection, and the access that each call requires. `ticketrail-broker` knows the users and checks their rights.

mod authorization;
mod login;
mod need;

pub use authorization::claimed_user;
pub use login::{AS_NODE, Login, Presented};
pub use need::Need;
