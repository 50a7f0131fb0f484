//! The members as this node last knew them, in a file of its data folder. A node whose state is lost or wrong needs these addresses to
//! fetch the state from another member.
//!
//! The file is only a hint: if it is missing or old, only the members in the configuration are asked.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::Path;

use ticketrail_core::NodeId;
use ticketrail_raft::PeerAddress;
use ticketrail_storage::disk::write_small_file;

use crate::config;

const FILE: &str = "members";

/// Reads the stored members; empty if the file is missing or unreadable.
pub(super) fn read(data_dir: &Path) -> BTreeMap<NodeId, PeerAddress> {
    let members = match fs::read_to_string(data_dir.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return BTreeMap::new(),
        read => read.and_then(|text| config::members(text.trim()).map_err(io::Error::other)),
    };
    members.unwrap_or_else(|error| {
        tracing::warn!(%error, "the members that this node knew cannot be read");
        BTreeMap::new()
    })
}

pub(super) fn write(data_dir: &Path, members: &BTreeMap<NodeId, PeerAddress>) -> io::Result<()> {
    let text: Vec<String> = members.iter().map(config::member_text).collect();
    write_small_file(data_dir, FILE, (text.join(",") + "\n").as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_members_are_known_after_a_start() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(read(folder.path()), BTreeMap::new());
        let address = |host: &str| PeerAddress {
            peer: format!("{host}:7500"),
            client: format!("{host}:7400"),
        };
        let members = BTreeMap::from([(NodeId(1), address("a")), (NodeId(9), address("[::1]"))]);
        write(folder.path(), &members).unwrap();
        assert_eq!(read(folder.path()), members);
        fs::write(folder.path().join(FILE), "1=a").unwrap();
        assert_eq!(read(folder.path()), BTreeMap::new());
    }
}
