//! This crate's constants: well-known certificate names, size limits and timeouts.

use std::time::Duration;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The certificate name that clients accept for any node, in addition to the host that they connect to. It is needed because a gRPC
/// channel verifies a single name for all its addresses, and because with port forwarding the host is not in the certificate.
pub const CLUSTER_NAME: &str = "ticketrail";
/// The default name that a certificate must contain to be accepted as a node's.
pub const NODE_NAME: &str = "ticketrail-node";
/// The beginning of the subject of a node certificate from Ticketrail's own CA, before the node's id. Such a certificate has
/// [`CLUSTER_NAME`], [`NODE_NAME`], the node's host, and then any further names.
pub const NODE_SUBJECT: &str = "Ticketrail node ";
/// How long nodes accept each other's certificates after these have expired. A forgotten renewal must not stop the cluster at once.
pub const NODE_GRACE: Duration = Duration::from_secs(30 * DAY.as_secs());
/// How long before its start date a peer's certificate is accepted, to allow for clock skew between nodes.
pub(crate) const NODE_CLOCK_SKEW: Duration = DAY;

/// The largest file that is read. Debian's bundle of all public CAs has 220 KiB.
pub(crate) const PEM_BYTES_MAX: u64 = 4 << 20;
/// The length of the shortest private key in base64. An error never quotes a value that may be a key.
pub(crate) const KEY_CHARS_MIN: usize = 64;
/// The maximum number of names that an error message quotes from one list.
pub(crate) const NAMES_QUOTED_MAX: usize = 8;
/// The most certificates that are examined for the cause of a refusal. rustls allows six intermediate ones.
pub(crate) const PATH_LENGTH_MAX: usize = 8;
/// Names from certificates are truncated to this many characters, because they are untrusted input and appear in logs.
pub(crate) const NAME_CHARS_MAX: usize = 253;
/// Object identifiers are truncated to this many components, because they are untrusted input and appear in logs.
pub(crate) const ID_NUMBERS_MAX: usize = 20;

/// How long the addresses of a host may take to be looked up.
pub(crate) const LOOKUP_WAIT_MAX: Duration = Duration::from_secs(10);
/// How long a client waits for a TCP connection.
pub(crate) const CONNECT_WAIT_MAX: Duration = Duration::from_secs(2);
/// How long a client waits for the handshake. It may wait behind thousands that connect at the same time.
pub(crate) const HANDSHAKE_WAIT_MAX: Duration = Duration::from_secs(10);
/// How long a handshake may wait for its turn at a node. Time must be left to finish it, or all handshakes would time out under load.
pub(crate) const TURN_WAIT_MAX: Duration = Duration::from_secs(HANDSHAKE_WAIT_MAX.as_secs() / 2);
/// How often an open connection looks whether the CAs have changed, or the clock has jumped.
pub(crate) const RECHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The bytes that one read takes from a socket. rustls alone would take 4 KiB.
pub(crate) const READ_BYTES: usize = 64 << 10;
/// The encrypted bytes that a connection between nodes gathers for one write.
pub(crate) const NODE_WRITE_BYTES: usize = 256 << 10;
