//! The file from which nodes derive the access keys of SQS's clients. All nodes of a cluster need the same, so it is kept beside the CA.

use std::path::{Path, PathBuf};

use super::super::host::{SETTINGS_FOLDER, install};
use super::{Node, quoted_in_toml};
use crate::args::Init;
use crate::file_set::{FileSet, Readers, in_folder, is_there, quoted_path};
use crate::server::NewSigningKey;
use crate::show;

/// The section of the settings that names the file.
pub(super) const SECTION: &str = "sqs";
const NAME: &str = "ticketrail-signing.key";

pub(crate) struct SigningKeyFile(pub(crate) PathBuf);

impl SigningKeyFile {
    /// Adds a new key to `files`, unless `folder` has one: another key would end all access keys.
    pub(crate) fn keep_or_create(
        folder: &Path,
        new_key: NewSigningKey,
        files: &mut FileSet,
    ) -> Self {
        let path = in_folder(folder, NAME);
        if !is_there(&path) {
            files.create(&path, new_key(), Readers::Owner);
        }
        Self(path)
    }

    /// The key that the new nodes get. Every secure cluster gets a file, but only nodes that serve SQS are told to read it.
    pub(super) fn for_nodes(
        args: &Init,
        new_key: NewSigningKey,
        files: &mut FileSet,
    ) -> Option<Self> {
        if !args.secure {
            return None;
        }
        let folder = folder(args);
        let mut chosen = args.gateway_ports.0.iter();
        let serves_sqs = chosen.any(|(protocol, _)| protocol.setting.0 == SECTION);
        // The members may have a key from elsewhere, so a node that joins never gets a new one.
        if args.join && !is_there(&in_folder(folder, NAME)) {
            if serves_sqs {
                show::remark(&format!(
                    "warning: there is no {}, so the new nodes accept no access keys. If the members have an `sqs.signing_key_file`, \
                     give the new nodes the same",
                    quoted_path(&in_folder(folder, NAME))
                ));
            }
            return None;
        }
        let file = Self::keep_or_create(folder, new_key, files);
        serves_sqs.then_some(file)
    }

    /// Says what a new cluster's file is for. It is a secret even while no node reads it.
    pub(super) fn tell(args: &Init) {
        show::remark(&format!(
            "{}: the key behind the access keys of SQS's clients; keep it secret, and keep a copy",
            quoted_path(&in_folder(folder(args), NAME))
        ));
    }

    /// The lines of a node's settings that name the file.
    pub(super) fn text(&self, node: &Node) -> String {
        let path = match node.is_here() {
            true => std::path::absolute(&self.0).unwrap_or_else(|_| self.0.clone()),
            false => Path::new(SETTINGS_FOLDER).join(NAME),
        };
        format!(
            "# Access keys are derived from this file. It must be the same on each node, and is in no backup.\nsigning_key_file = {}\n",
            quoted_in_toml(&path.display().to_string())
        )
    }

    /// The command that copies the file to a node on another machine.
    pub(super) fn command(&self, node: &Node) -> Option<String> {
        (!node.is_here()).then(|| install(&quoted_path(&self.0), &node.host, NAME))
    }
}

fn folder(args: &Init) -> &Path {
    args.ca_dir.as_ref().unwrap_or(&args.to)
}
