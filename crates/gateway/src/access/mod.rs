//! What a connection presents to log in, and who may make a call. `ticketrail-broker` knows the users and judges their rights.

mod authorization;
mod login;
mod need;

pub use login::{AS_NODE, Login, Presented};
pub use need::Need;
