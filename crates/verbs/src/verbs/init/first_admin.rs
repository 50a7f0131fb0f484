//! The first user of a new cluster. The founding node creates the user along with the cluster, so the cluster is never open to everyone.

use std::path::{Path, PathBuf};

use super::quoted_in_toml;
use crate::file_set::{FileSet, Readers, in_folder, quoted_path};
use crate::server::NewToken;
use crate::show;

pub(super) const TOKEN_FILE: &str = "admin.token";

pub(super) struct FirstAdmin {
    pub(super) token_file: PathBuf,
    /// The token's id and hash: all that the nodes get.
    setting: String,
}

impl FirstAdmin {
    /// Generates the administrator's token, and adds the token file to `files`.
    pub(super) fn create(folder: &Path, new_token: NewToken, files: &mut FileSet) -> Self {
        let (token, setting) = new_token();
        let token_file = in_folder(folder, TOKEN_FILE);
        files.create(&token_file, format!("{token}\n"), Readers::Owner);
        Self {
            token_file,
            setting,
        }
    }

    /// The section of a node's settings that declares the first administrator.
    pub(super) fn text(&self) -> String {
        format!(
            "
[users]
# The hash of the token of the first user, `admin`. Only the very first start of the cluster uses it.
first_admin_token_sha256 = {}
",
            quoted_in_toml(&self.setting)
        )
    }

    pub(super) fn tell(&self) {
        show::remark(&format!(
            "{}: the token of the first user, `admin`, who may do everything; keep it secret",
            quoted_path(&self.token_file)
        ));
    }
}
