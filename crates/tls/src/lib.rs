//! TLS for clients and nodes: reads certificates, checks them, shakes hands, and says in a sentence what is wrong. The only crate
//! that knows rustls.
//!
//! `client` connects with a [`Connector`]. `server` and `console` accept with [`Certificates`], which can be replaced while they
//! run. `cli` issues certificates with `Ca` (feature `issue`). This crate never decides whether a plain connection is allowed, and
//! speaks no protocol above TLS.
//!
//! Start reading at `verify`, which has the rules of trust.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod accept;
mod certificate;
mod certificates;
mod client_certificate;
mod connect;
mod der;
mod error;
mod explain;
mod identity;
#[cfg(feature = "issue")]
mod issue;
mod key;
mod limits;
mod pem;
mod provider;
mod settings;
mod stream;
pub mod text;
mod trust;
mod verify;

pub use accept::{ClientProtocol, NodeProtocol, begins_with_tls};
pub use certificate::{Certificate, time_text};
pub use certificates::{Certificates, Reload, Use};
pub use client_certificate::{ClientIdentity, ShownCertificate};
pub use connect::{Connector, connect_tcp};
pub use error::{Error, HandshakeError, HandshakeFailure};
#[cfg(feature = "issue")]
pub use issue::{Ca, Issued};
pub use limits::{CLUSTER_NAME, NODE_GRACE, NODE_NAME};
pub use pem::Pem;
pub use settings::{KeyPair, Settings};
pub use stream::Stream;
pub use trust::Trust;
