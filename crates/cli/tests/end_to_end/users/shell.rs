//! Somebody's shell beside `dev --secure`: it knows the nodes and their CA, and has no login.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use crate::dev::{Dev, PROGRAM, base_port};

/// The program with the login of the first user.
pub(super) const ADMIN: &str = "ticketrail --token-file data/admin.token";

pub(super) struct Shell {
    /// Declared before the folder, so that it is dropped first.
    pub(super) dev: Dev,
    pub(super) nodes: Vec<String>,
    folder: TempDir,
}

impl Shell {
    pub(super) fn start() -> Self {
        let (folder, port) = (tempfile::tempdir().unwrap(), base_port());
        fs::create_dir(folder.path().join("bin")).unwrap();
        symlink(PROGRAM, folder.path().join("bin/ticketrail")).unwrap();
        let data = folder.path().join("data");
        Self {
            dev: Dev::with_options(Path::new(PROGRAM), &data, port, 3, &["--secure"]),
            nodes: (port..port + 3)
                .map(|port| format!("127.0.0.1:{port}"))
                .collect(),
            folder,
        }
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(super) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    /// The standard output of a line that must succeed.
    #[track_caller]
    pub(super) fn ok(&self, line: &str) -> String {
        let (code, output, remarks) = self.run(line);
        assert_eq!(code, 0, "{line}: {output}{remarks}");
        output
    }

    #[track_caller]
    pub(super) fn json(&self, line: &str) -> Vec<Value> {
        let output = self.ok(&format!("{line} --output json"));
        let objects = output
            .lines()
            .map(|line| serde_json::from_str(line).unwrap());
        objects.collect()
    }

    /// Both outputs of a line that must succeed, and say these words.
    #[track_caller]
    pub(super) fn says(&self, line: &str, words: &[&str]) -> String {
        self.fails(line, 0, words)
    }

    /// Like `says`, for a line that must exit with `wanted_code`.
    #[track_caller]
    pub(super) fn fails(&self, line: &str, wanted_code: i32, words: &[&str]) -> String {
        let (code, output, remarks) = self.run(line);
        let said = output + &remarks;
        let says_all = words.iter().all(|word| said.contains(word));
        assert!(code == wanted_code && says_all, "{line}: {code}: {said}");
        said
    }

    fn run(&self, line: &str) -> (i32, String, String) {
        let path = format!(
            "{}:{}",
            self.path("bin").display(),
            std::env::var("PATH").unwrap()
        );
        let output = Command::new("sh")
            .args(["-ec", line])
            .current_dir(self.folder.path())
            .env_clear()
            .env("PATH", path)
            .env("TICKETRAIL_ENDPOINTS", self.nodes.join(","))
            .env("TICKETRAIL_CA", self.path("data/ca.pem"))
            .env("TICKETRAIL_CONTEXTS_FILE", self.path("contexts.toml"))
            .stdin(Stdio::null())
            .output()
            .unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        (
            output.status.code().unwrap(),
            text(output.stdout),
            text(output.stderr),
        )
    }
}
