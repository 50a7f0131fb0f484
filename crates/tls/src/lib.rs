//! TLS for clients and nodes: reads certificates, checks them, shakes hands, and says in a sentence what is wrong. The only crate
//! that knows rustls.
//!
//! `client` connects with a [`Connector`]. A node and the console accept with [`Certificates`], which can be replaced while they
//! run. The command line issues certificates with `Ca` (feature `issue`). This crate never decides whether a plain connection is allowed, and
//! speaks no protocol above TLS.
//!
//! Start reading at `trust/verify.rs`, which has the rules of trust.
#![cfg_attr(test, allow(clippy::unwrap_used))]

// A folder uses only folders that stand before it in this table.
//
// | folder | subject |
// | --- | --- |
// | `limits` | fixed names and numbers |
// | `error` | errors of settings and of handshakes |
// | `text` | the encodings of text files |
// | `provider` | the cryptography |
// | `stream` | a connection with or without TLS |
// | `coalescing` | fewer writes for the small frames of HTTP/2 |
// | `x509` | reading certificates and keys |
// | `trust` | the trusted CAs, the rules of trust, and why a chain was refused |
// | `identity` | a certificate with its chain and key |
// | `accept` | a node's side: its settings, their reload, and its handshakes |
// | `connect` | a client's side of the handshake |
// | `issue` | a CA that issues certificates |

mod accept;
mod coalescing;
mod connect;
mod error;
mod identity;
#[cfg(feature = "issue")]
mod issue;
mod limits;
mod provider;
mod stream;
pub mod text;
mod trust;
mod x509;

pub use accept::certificates::{Certificates, Reload, Use};
pub use accept::client_certificate::ShownCertificate;
pub use accept::settings::Settings;
pub use accept::{ClientProtocol, NodeProtocol, begins_with_tls};
#[doc(hidden)]
pub use coalescing::Coalescing;
pub use connect::{Connector, connect_http1, connect_tcp};
pub use error::{Error, HandshakeError, HandshakeFailure};
pub use identity::ClientIdentity;
pub use identity::KeyPair;
#[cfg(feature = "issue")]
pub use issue::{Ca, Issued};
pub use limits::{CLUSTER_NAME, NODE_GRACE, NODE_NAME, NODE_SUBJECT};
pub use stream::Stream;
pub use trust::Trust;
pub use trust::explain::without_clock;
pub use x509::certificate::{Certificate, time_text};
pub use x509::pem::Pem;
