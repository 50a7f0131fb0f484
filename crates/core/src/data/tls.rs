//! Whether the nodes of a cluster accept plain connections. The state only remembers it; the nodes enforce it.

/// Which connections must use TLS. Stricter policies compare as greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TlsPolicy {
    /// Clients and nodes may connect with or without TLS.
    AllowPlain,
    /// Clients must use TLS. Nodes need not.
    RequireForClients,
    /// Clients must use TLS, and nodes must show the certificate of a node.
    Require,
}

/// The policy that a cluster was given last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TlsRule {
    /// The cluster that the policy applies to. A cluster restored from a backup has a new id and is exempt, as it may have no certificates.
    pub cluster_id: u128,
    /// The policy.
    pub policy: TlsPolicy,
    /// Counts the changes, from 1. Of two rules of a cluster, the one with the higher revision is the newer.
    pub revision: u64,
}
