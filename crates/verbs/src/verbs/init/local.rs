//! The files of `dev --secure`: what `init --secure` makes, for nodes on this machine.

use std::path::{Path, PathBuf};

use super::super::certificate::{CaFolder, NodeCertificate};
use super::first_admin::{FirstAdmin, TOKEN_FILE};
use super::quoted_in_toml;
use crate::args::Validity;
use crate::failure::Result;
use crate::file_set::{FileSet, Readers, in_folder, is_there};
use crate::server::NewToken;

/// The location of the files of `dev --secure` in the data folder.
#[derive(Debug)]
pub(crate) struct SecureFiles(PathBuf);

impl SecureFiles {
    /// Writes the files for nodes 1 to `nodes`, unless an earlier start has.
    pub(crate) fn in_folder(folder: &Path, nodes: u64, new_token: NewToken) -> Result<Self> {
        let own = Self(folder.to_owned());
        if is_there(&own.settings(1)) {
            return Ok(own);
        }
        let mut files = FileSet::default();
        let ca = CaFolder::create(&in_folder(folder, "ca"), &mut files)?;
        files.create(&own.ca(), ca.bundle().to_owned(), Readers::Anybody);
        let admin = FirstAdmin::create(folder, new_token, &mut files);
        // The clients of other brokers check the host name, and connect to `localhost` by default.
        let (names, validity) = (["localhost", "::1"].map(str::to_owned), Validity::default());
        for (place, id) in (1..=nodes).enumerate() {
            let node = (id, "127.0.0.1");
            let new = NodeCertificate::of_node(ca.current()?, node, &names, validity, place)?;
            let text = format!(
                "# What `ticketrail dev --secure` adds to the flags of node {id}.\n{}\n\
                 [tls]\nrequire = true\nplain_loopback = false\ncertificate = {}\nkey = {}\nca = {}\n",
                admin.text(),
                quoted_in_toml(&new.pem.certificate),
                quoted_in_toml(&new.pem.key),
                quoted_in_toml(ca.bundle()),
            );
            files.create(&own.settings(id), text, Readers::Owner);
        }
        files.write()?;
        Ok(own)
    }

    pub(crate) fn settings(&self, id: u64) -> PathBuf {
        in_folder(&self.0, &format!("node-{id}.toml"))
    }

    pub(crate) fn ca(&self) -> PathBuf {
        in_folder(&self.0, "ca.pem")
    }

    pub(crate) fn token(&self) -> PathBuf {
        in_folder(&self.0, TOKEN_FILE)
    }
}
