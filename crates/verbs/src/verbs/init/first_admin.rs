//! The first user of a new cluster. Its founder creates it together with the cluster, which so is never open.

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
    /// Makes its token, and adds that to the files that are written.
    pub(super) fn create(folder: &Path, new_token: NewToken, files: &mut FileSet) -> Self {
        let (token, setting) = new_token();
        let token_file = in_folder(folder, TOKEN_FILE);
        files.create(&token_file, format!("{token}\n"), Readers::Owner);
        Self {
            token_file,
            setting,
        }
    }

    /// Its section of a node's settings.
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
