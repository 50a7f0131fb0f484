//! The file from which nodes derive the access keys for SQS and Service Bus. All nodes of a cluster need the same, so it is kept beside the CA.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::super::cluster::settings::value_of;
use super::super::host::{SETTINGS_FOLDER, install};
use super::cluster::Cluster;
use super::shared::Sections;
use super::{Node, quoted_in_toml};
use crate::args::Init;
use crate::file_set::{FileSet, Readers, in_folder, is_there, quoted_path};
use crate::server::{NewSigningKey, Server};
use crate::show;

/// The setting that names the file.
pub(super) const SETTING: &str = "sqs.signing_key_file";
/// The ports whose clients log in with access keys.
const FLAGS: [&str; 2] = ["sqs", "servicebus"];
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

    /// The key that the new nodes get. Every secure cluster gets a file, but only nodes with such a port are told to read it, and
    /// those that join members with a key.
    pub(super) fn for_nodes(
        args: &Init,
        cluster: Option<&Cluster>,
        server: Server,
        files: &mut FileSet,
    ) -> Option<Self> {
        let model = cluster.and_then(Cluster::model);
        let of_members =
            model.and_then(|model| model.settings.iter().find(|one| one.name == SETTING));
        if let Some(Value::String(fingerprint)) = of_members.map(value_of) {
            return Self::with_fingerprint(folder(args), &fingerprint, server);
        }
        if !args.secure {
            return None;
        }
        let folder = folder(args);
        let mut chosen = args.gateway_ports.0.iter();
        let needs_key = chosen.any(|(protocol, _)| FLAGS.contains(&protocol.flag));
        // The members may have a key from elsewhere, so a node that joins never gets a new one.
        if args.join && !is_there(&in_folder(folder, NAME)) {
            if needs_key {
                show::remark(&format!(
                    "warning: there is no {}, so the new nodes accept no access keys. If the members have an `sqs.signing_key_file`, \
                     give the new nodes the same",
                    quoted_path(&in_folder(folder, NAME))
                ));
            }
            return None;
        }
        let file = Self::keep_or_create(folder, server.new_signing_key, files);
        needs_key.then_some(file)
    }

    /// The file in `folder`, if it has the members' key.
    fn with_fingerprint(folder: &Path, wanted: &str, server: Server) -> Option<Self> {
        let path = in_folder(folder, NAME);
        let text = FileSet::default().read(&path).unwrap_or_default();
        if (server.signing_key_fingerprint)(&text).as_deref() == Some(wanted) {
            return Some(Self(path));
        }
        show::remark(&format!(
            "warning: the members' signing key is not in {}, so the new nodes accept no access keys. Copy the file of a member's \
             `{SETTING}` to them, and add that setting",
            quoted_path(&path)
        ));
        None
    }

    /// Says what a new cluster's file is for. It is a secret even while no node reads it.
    pub(super) fn tell(args: &Init) {
        show::remark(&format!(
            "{}: the key behind the access keys for SQS and Service Bus; keep it secret, and keep a copy",
            quoted_path(&in_folder(folder(args), NAME))
        ));
    }

    /// Names the file in a node's settings.
    pub(super) fn add_to(&self, sections: &mut Sections, node: &Node) {
        let path = match node.is_here() {
            true => std::path::absolute(&self.0).unwrap_or_else(|_| self.0.clone()),
            false => Path::new(SETTINGS_FOLDER).join(NAME),
        };
        sections.add(
            SETTING,
            "Access keys are derived from this file. It must be the same on each node, and is in no backup.",
            &quoted_in_toml(&path.display().to_string()),
        );
    }

    /// The command that copies the file to a node on another machine.
    pub(super) fn command(&self, node: &Node) -> Option<String> {
        (!node.is_here()).then(|| install(&quoted_path(&self.0), &node.host, NAME))
    }
}

fn folder(args: &Init) -> &Path {
    args.ca_dir.as_ref().unwrap_or(&args.to)
}
