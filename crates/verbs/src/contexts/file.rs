//! The file of the contexts: where it is, what it holds, and how it is replaced.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use ticketrail_hints::toml_mistake;
use ticketrail_tls::text;

use super::StoredLogin;
use crate::failure::{Failure, Result};
use crate::file_set::write_private;

/// The variable that overrides the file's path.
pub const FILE_VARIABLE: &str = "TICKETRAIL_CONTEXTS_FILE";
const IN_CONFIG_FOLDER: &str = "ticketrail/contexts.toml";
/// The size limit of the contexts file: enough for hundreds of contexts that each have a bundle of all public CAs.
const FILE_MIB_MAX: u64 = 64;

/// All contexts of a user. Unknown keys are refused, because writing the file again would drop them.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ContextsFile {
    /// The file's path; `None` if the user has no home directory.
    #[serde(skip)]
    path: Option<PathBuf>,
    pub(crate) current: Option<String>,
    #[serde(default)]
    pub(crate) contexts: BTreeMap<String, Stored>,
}

/// One context.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Stored {
    pub(crate) endpoints: String,
    pub(crate) namespace: Option<String>,
    pub(crate) server_name: Option<String>,
    /// PEM text.
    pub(crate) ca: Option<String>,
    pub(crate) login: Option<StoredLogin>,
}

impl ContextsFile {
    /// Reads the contexts file. A missing file is treated as empty.
    pub(crate) fn read() -> Result<Self> {
        path(|name| std::env::var_os(name)).map_or_else(|| Ok(Self::default()), Self::read_at)
    }

    fn read_at(path: PathBuf) -> Result<Self> {
        // A file in an inaccessible folder counts as missing: `sudo -u` may keep the home of another user.
        let text = match path.exists() {
            true => fs::File::open(&path)
                .and_then(|file| text::read(file, FILE_MIB_MAX))
                .map_err(|error| failed(&path, error))?,
            false => String::new(),
        };
        Self::parse(path, &text)
    }

    pub(super) fn parse(path: PathBuf, text: &str) -> Result<Self> {
        let mut file: Self = toml::from_str(text).map_err(|error| {
            let what = toml_mistake(text, &error);
            failed(&path, format!("{what}; correct it, or remove the file"))
        })?;
        file.path = Some(path);
        Ok(file)
    }

    pub(crate) fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    pub(crate) fn get(&self, name: &str) -> Result<&Stored> {
        self.contexts.get(name).ok_or_else(|| {
            let names: Vec<String> = self.contexts.keys().map(|one| format!("`{one}`")).collect();
            let others = match names.is_empty() {
                true => "add it with `ticketrail context add`".to_owned(),
                false => format!("choose one of {}", names.join(", ")),
            };
            Failure::Usage(format!("there is no context `{name}`: {others}"))
        })
    }

    /// The current context, with its name.
    pub(crate) fn current(&self) -> Result<Option<(&str, &Stored)>> {
        let Some(name) = &self.current else {
            return Ok(None);
        };
        match self.contexts.get(name) {
            Some(stored) => Ok(Some((name, stored))),
            None => Err(Failure::Usage(format!(
                "the current context `{name}` does not exist: choose one with `ticketrail context use NAME`"
            ))),
        }
    }

    /// Replaces the file in one step, so that a command that runs meanwhile reads the old contexts or the new ones.
    pub(crate) fn write(&self) -> Result {
        let path = self.path.as_deref().ok_or_else(|| {
            Failure::Local(format!(
                "contexts are stored in the home directory, and there is none: set HOME or {FILE_VARIABLE}"
            ))
        })?;
        let text = toml::to_string(self).expect("it has only texts, booleans and tables");
        replace(path, &text).map_err(|error| failed(path, error))
    }
}

fn path(variable: impl Fn(&str) -> Option<OsString>) -> Option<PathBuf> {
    let set = |name| {
        variable(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    set(FILE_VARIABLE).or_else(|| {
        // The XDG specification says to ignore a relative path.
        let folder = set("XDG_CONFIG_HOME").filter(|folder| folder.is_absolute());
        let folder = folder.or_else(|| Some(set("HOME")?.join(".config")));
        Some(folder?.join(IN_CONFIG_FOLDER))
    })
}

fn replace(path: &Path, text: &str) -> io::Result<()> {
    // Resolve symlinks, so that the link's target is replaced and not the link itself.
    let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    if path.exists() && !path.is_file() {
        let sentence = format!("it is not a regular file: set {FILE_VARIABLE} to one");
        return Err(io::Error::other(sentence));
    }
    if let Some(folder) = path.parent() {
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)?;
    }
    write_private(&path, text)
}

fn failed(path: &Path, error: impl std::fmt::Display) -> Failure {
    Failure::local(format!("the contexts in {}", path.display()), error)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn the_file_is_where_the_variables_say() {
        let at = |variables: &[(&str, &str)]| {
            let found = |name: &str| variables.iter().find(|(key, _)| *key == name);
            let path = path(|name| found(name).map(|(_, value)| OsString::from(*value)));
            path.map(|path| path.display().to_string())
                .unwrap_or_default()
        };
        let (home, config) = (("HOME", "/h"), ("XDG_CONFIG_HOME", "/c"));
        assert_eq!(at(&[]), "");
        assert_eq!(at(&[home]), "/h/.config/ticketrail/contexts.toml");
        assert_eq!(at(&[home, config]), "/c/ticketrail/contexts.toml");
        assert_eq!(at(&[home, config, (FILE_VARIABLE, "f")]), "f");
    }

    #[test]
    fn only_its_owner_reads_it_and_a_link_to_it_stays() {
        let folder = tempfile::tempdir().unwrap();
        let (real, link) = (folder.path().join("a/real"), folder.path().join("link"));
        ContextsFile::read_at(real.clone())
            .unwrap()
            .write()
            .unwrap();
        symlink(&real, &link).unwrap();
        let mut file = ContextsFile::read_at(link.clone()).unwrap();
        file.current = Some("prod".to_owned());
        file.write().unwrap();
        assert!(link.is_symlink());
        assert_eq!(real.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        let again = ContextsFile::read_at(real).unwrap();
        assert_eq!(again.current.as_deref(), Some("prod"));
        let error = replace(folder.path(), "").unwrap_err();
        assert!(error.to_string().contains("not a regular file"), "{error}");
    }

    #[test]
    fn a_misspelt_key_is_told_with_its_line() {
        let text = "[contexts.prod]\nendpoints = 'a:1'\nCA = 'x'";
        let told = ContextsFile::parse("c.toml".into(), text)
            .unwrap_err()
            .lines();
        let expected = "error: the contexts in c.toml: line 3: unknown field `CA`";
        assert!(told[0].starts_with(expected), "{told:?}");
    }
}
