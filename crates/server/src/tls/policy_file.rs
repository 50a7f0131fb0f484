//! Stores the TLS policy that this node last enforced in a file in its data folder.
//!
//! The policy is in the log, but a starting node knows only its checkpoint until it hears from a leader. Without this file, it would accept
//! unauthenticated connections until then. And a node whose `[tls]` section was removed would serve its data to anybody.

use std::path::{Path, PathBuf};
use std::{fs, io};

use ticketrail_core::TlsPolicy;
use ticketrail_gateway::tls::Encryption;
use ticketrail_storage::disk::write_small_file;

use super::word;

const FILE: &str = "tls-policy";
const BY_CLUSTER: &str = "cluster";
const BY_SETTINGS: &str = "settings";

/// A node's TLS policy file. Its single line holds the cluster id, the policy, and whether the cluster or the settings set the policy.
#[derive(Clone, Debug)]
pub(crate) struct PolicyFile {
    folder: PathBuf,
    cluster_id: u128,
}

/// What the file says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StoredPolicy {
    pub(super) policy: TlsPolicy,
    /// The policy came from the log or a member, and not from `tls.require`.
    pub(super) is_of_cluster: bool,
}

impl PolicyFile {
    /// Enforces the cluster's policy if the file has one.
    ///
    /// # Errors
    /// A sentence for the operator: the file cannot be read, or this node could not enforce what it says.
    pub(crate) fn open(
        folder: &Path,
        cluster_id: u128,
        encryption: &Encryption,
    ) -> Result<Self, String> {
        let file = Self {
            folder: folder.to_owned(),
            cluster_id,
        };
        let path = folder.join(FILE);
        if encryption.is_inherited() {
            let kept = StoredPolicy {
                policy: encryption.policy(),
                is_of_cluster: true,
            };
            file.write(kept)
                .map_err(|error| format!("`{}` cannot be written: {error}", path.display()))?;
        }
        let kept = file.read().map_err(|error| {
            format!(
                "`{}` cannot be read: {error}. Delete it to start with `tls.require` as the policy",
                path.display()
            )
        })?;
        let Some(kept) = kept else { return Ok(file) };
        let is_settled = !kept.is_of_cluster && encryption.config().is_some();
        if kept.policy > encryption.strictest() && !is_settled {
            let lacks = match encryption.config() {
                Some(_) => "`tls.between_nodes` is false",
                None => "its configuration has no `tls.certificate`",
            };
            return Err(format!(
                "the cluster requires TLS, as this node knows from its last run, but {lacks}: give it its `[tls]` again. To turn TLS off, first run \
                 `ticketrail cluster tls allow-plain`; if that was done while this node was down, delete `{}`",
                path.display()
            ));
        }
        if kept.is_of_cluster {
            encryption.enforce(kept.policy);
        }
        Ok(file)
    }

    /// Reads the stored policy. Returns `None` if the file is missing or belongs to another cluster.
    pub(super) fn read(&self) -> io::Result<Option<StoredPolicy>> {
        let text = match fs::read_to_string(self.folder.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read?,
        };
        let damaged = || io::Error::other("it is damaged");
        let words: Vec<&str> = text.split_whitespace().collect();
        let [cluster_id, policy, by @ (BY_CLUSTER | BY_SETTINGS)] = words[..] else {
            return Err(damaged());
        };
        let all = [
            TlsPolicy::AllowPlain,
            TlsPolicy::RequireForClients,
            TlsPolicy::Require,
        ];
        let kept = StoredPolicy {
            policy: all
                .into_iter()
                .find(|one| word(*one) == policy)
                .ok_or_else(damaged)?,
            is_of_cluster: by == BY_CLUSTER,
        };
        let cluster_id = u128::from_str_radix(cluster_id, 16).map_err(|_| damaged())?;
        Ok((cluster_id == self.cluster_id).then_some(kept))
    }

    pub(super) fn write(&self, kept: StoredPolicy) -> io::Result<()> {
        let by = if kept.is_of_cluster {
            BY_CLUSTER
        } else {
            BY_SETTINGS
        };
        let line = format!("{:032x} {} {by}\n", self.cluster_id, word(kept.policy));
        write_small_file(&self.folder, FILE, line.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_required_tls_does_not_start_without_it() {
        let folder = tempfile::tempdir().unwrap();
        let open = |cluster_id| PolicyFile::open(folder.path(), cluster_id, &Encryption::default());
        let file = open(7).unwrap();
        for is_of_cluster in [true, false] {
            let kept = |policy| StoredPolicy {
                policy,
                is_of_cluster,
            };
            file.write(kept(TlsPolicy::RequireForClients)).unwrap();
            let refused = open(7).unwrap_err();
            assert!(refused.contains("no `tls.certificate`"), "{refused}");
            assert!(open(8).is_ok(), "another cluster has its own policy");
            file.write(kept(TlsPolicy::AllowPlain)).unwrap();
            assert_eq!(
                open(7).unwrap().read().unwrap(),
                Some(kept(TlsPolicy::AllowPlain))
            );
        }
        fs::write(folder.path().join(FILE), "7 requi").unwrap();
        assert!(open(7).unwrap_err().contains("damaged"));
    }
}
