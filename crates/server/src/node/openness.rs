//! Reports what anonymous clients may do, and saves that in a file for the node's next start.
//!
//! Until it hears from a leader, a starting node knows only its checkpoint, which may be from before logins were required. It serves
//! no messages during that time, but does serve its status and metrics. Without the file, it would show those to anybody.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use ticketrail_broker::OpenTo;
use ticketrail_core::Right;
use ticketrail_proto::v1;

use super::{Node, SharedNode};
use crate::host::data_folder;
use crate::limits;

const FILE: &str = "open-to";
const WORDS: [(OpenTo, &str); 4] = [
    (OpenTo::Nothing, "nothing"),
    (OpenTo::Something, "something"),
    (OpenTo::Watching, "watching"),
    (OpenTo::Everything, "everything"),
];

/// The file in which a node stores what anonymous clients may do. It does not exist if their rights were never restricted.
pub(crate) struct OpennessFile {
    folder: PathBuf,
    /// The value in the file, or the value that a missing file implies.
    kept: OpenTo,
    /// The level of anonymous access that this node assumes until it has caught up with the log.
    presumed: OpenTo,
}

impl OpennessFile {
    /// Reads the file. `told` is the level of anonymous access reported by the member through which this node joins.
    pub(crate) fn open(folder: &Path, is_founded_closed: bool, told: OpenTo) -> Self {
        let kept = match fs::read_to_string(folder.join(FILE)) {
            Ok(text) => {
                let known = WORDS.iter().find(|(_, word)| *word == text.trim());
                known.map_or(OpenTo::Nothing, |(open_to, _)| *open_to)
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound && !is_founded_closed => {
                OpenTo::Everything
            }
            Err(_) => OpenTo::Nothing,
        };
        Self {
            folder: folder.to_owned(),
            kept,
            presumed: kept.min(told),
        }
    }

    pub(crate) fn presumed(&self) -> OpenTo {
        self.presumed
    }

    /// Keeps the file up to date. Warns once at startup if anonymous clients on other machines have any rights.
    pub(crate) async fn follow(mut self, node: SharedNode) {
        let (broker, own) = (&node.broker, node.broker.own_caller());
        let mut is_start = true;
        loop {
            let seen = own.revision();
            let knows = broker.knows_users();
            let local = OpenTo::of(&broker.anonymous());
            let now = if knows { local } else { self.presumed };
            if knows && std::mem::take(&mut is_start) && node.is_open() {
                let rights = node.openness().anonymous_rights.join(", ");
                tracing::warn!(
                    rights,
                    "this cluster allows anonymous access: anyone who can reach this node has these permissions; docs/users.md explains how to require authentication"
                );
            }
            if now != self.kept {
                if let Err(error) = write(&self.folder, now).await {
                    tracing::warn!(%error, file = FILE, "a file in the data directory cannot be written, and is tried again");
                    tokio::time::sleep(limits::OPENNESS_WRITE_AGAIN).await;
                    continue;
                }
                self.kept = now;
            }
            own.changed(seen).await;
        }
    }
}

async fn write(folder: &Path, open_to: OpenTo) -> io::Result<()> {
    let word = WORDS.iter().find(|(known, _)| *known == open_to);
    let line = format!("{}\n", word.map_or("", |(_, word)| word));
    data_folder::write(folder, FILE, line).await
}

/// The minimum anonymous access that a member's report implies. Releases without users send no report, and are fully open.
pub(crate) fn open_to_as_told(told: Option<&v1::Openness>) -> OpenTo {
    match told.map(|told| &told.anonymous_rights[..]) {
        Some([]) => OpenTo::Nothing,
        Some(rights) if !rights.iter().any(|word| word == Right::Admin.word()) => OpenTo::Something,
        _ => OpenTo::Everything,
    }
}

impl Node {
    /// What a client without a login may do here.
    pub(crate) fn openness(&self) -> v1::Openness {
        let anonymous = self.broker.anonymous();
        let rights: BTreeSet<Right> = anonymous.permissions.iter().map(|one| one.right).collect();
        v1::Openness {
            anonymous_rights: rights.iter().map(|right| right.word().to_owned()).collect(),
            reachable_by_others: self.reachable_by_others,
        }
    }

    /// Whether `anonymous` has a right, and other machines can use it.
    pub(crate) fn is_open(&self) -> bool {
        self.reachable_by_others && !self.broker.anonymous().permissions.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_file_comes_before_the_settings_and_a_damaged_one_means_closed() {
        let folder = tempfile::tempdir().unwrap();
        let presumed = |closed, told| OpennessFile::open(folder.path(), closed, told).presumed();
        assert_eq!(presumed(false, OpenTo::Everything), OpenTo::Everything);
        assert_eq!(presumed(true, OpenTo::Everything), OpenTo::Nothing);
        assert_eq!(presumed(false, OpenTo::Something), OpenTo::Something);
        for (open_to, _) in WORDS {
            write(folder.path(), open_to).await.unwrap();
            assert_eq!(presumed(true, OpenTo::Everything), open_to);
        }
        fs::write(folder.path().join(FILE), "every").unwrap();
        assert_eq!(presumed(false, OpenTo::Everything), OpenTo::Nothing);
    }
}
