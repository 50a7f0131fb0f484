//! Single sign-on by OpenID Connect: the file of providers and rules, the verification of their tokens, and the code flow.
//!
//! The broker verifies tokens with [`Providers`], and the console logs people in with [`CodeFlow`]. This crate knows nothing of the
//! cluster's users, and puts no token or secret into an error.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | fixed sizes and times |
//! | `rules` | which claims give which permissions |
//! | `settings` | the file of providers |
//! | `fetch` | requests to a provider, and its discovery document |
//! | `signatures` | the algorithms, for the library `jsonwebtoken` |
//! | `keys` | a provider's keys, which are cached and fetched again |
//! | `providers` | the verification of a token, and the reload of the file |
//! | `code_flow` | a person's login in a browser, and its renewal |
//!
//! Start reading at [`Providers::verify`].

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod code_flow;
mod fetch;
mod keys;
mod limits;
mod providers;
mod rules;
mod settings;
mod signatures;

pub use code_flow::{CodeFlow, FlowError, Tokens};
pub use providers::{Granted, Identity, Providers, Refusal, is_jwt};
pub use settings::Settings;
