//! A simulated operator who runs commands in a temporary folder.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;
use ticketrail_server::RawConfig;
use ticketrail_tls::{Certificates, KeyPair, NODE_NAME, Pem, Reload, Settings};

use crate::dev::PROGRAM;

pub(crate) struct Operator(TempDir);

impl Operator {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// Runs a command that must succeed, and returns its output and then its remarks.
    pub(crate) fn ok(&self, line: &str) -> String {
        let (succeeded, said) = self.run(line);
        assert!(succeeded, "{line}: {said}");
        said
    }

    /// Runs a command that must fail with these words, and change no file.
    pub(crate) fn refused(&self, line: &str, wanted: &str) {
        let before = self.files();
        let (succeeded, said) = self.run(line);
        assert!(!succeeded && said.contains(wanted), "{line}: {said}");
        assert!(self.files() == before, "{line} changed a file");
    }

    /// The certificates of a file.
    pub(crate) fn shown(&self, name: &str) -> Vec<Value> {
        let said = self.ok(&format!("certificate show {name} --output json"));
        let objects = said.lines().map(|line| serde_json::from_str(line).unwrap());
        objects.collect()
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
    }

    pub(super) fn mode(&self, name: &str) -> u32 {
        fs::metadata(self.path(name)).unwrap().mode() & 0o777
    }

    /// The text of each file, by its name.
    pub(super) fn files(&self) -> BTreeMap<String, String> {
        let entries = fs::read_dir(self.0.path()).unwrap().map(Result::unwrap);
        let files = entries.filter(|entry| entry.path().is_file());
        let names = files.map(|entry| entry.file_name().into_string().unwrap());
        names.map(|name| (name.clone(), self.read(&name))).collect()
    }

    pub(crate) fn written(&self, name: &str) -> RawConfig {
        RawConfig::read(&self.path(name)).unwrap()
    }

    /// What a node reads that has these settings, or this PEM file and the CA of the folder.
    pub(super) fn settings(&self, name: &str) -> Settings {
        let [certificate, key, ca] = match name.ends_with(".toml") {
            true => {
                let tls = self.written(name).tls;
                [tls.certificate, tls.key, tls.ca].map(Option::unwrap)
            }
            false => [name, name, "ticketrail-ca.pem"].map(|name| self.read(name)),
        }
        .map(|text| Pem::text(name, &text));
        Settings {
            for_clients: KeyPair { certificate, key },
            for_nodes: None,
            ca: Some(ca),
            client_ca: None,
            node_name: Some(NODE_NAME.to_owned()),
        }
    }

    /// The certificates of a node that starts with this file.
    pub(super) fn start(&self, name: &str) -> Certificates {
        Certificates::new(self.settings(name)).unwrap()
    }

    /// The running node must take what the file has now.
    pub(super) fn reload(&self, node: &Certificates, name: &str) {
        let looks = [(); 2].map(|()| node.reload(Ok(self.settings(name))));
        assert_eq!(looks, [Reload::Unchanged, Reload::Replaced], "{name}");
    }

    /// Runs a command, and checks that its output contains no line of a key.
    fn run(&self, line: &str) -> (bool, String) {
        let mut command = Command::new(PROGRAM);
        command.args(line.split(' ')).current_dir(self.0.path());
        command.env("TICKETRAIL_CONTEXTS_FILE", self.path("contexts.toml"));
        let output = command.env_remove("TICKETRAIL_ENDPOINTS").output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        for (name, text) in self.files() {
            let keys = text.split("-----BEGIN PRIVATE KEY-----").skip(1);
            for key in keys.filter_map(|rest| rest.split("-----").next()) {
                let mut lines = key.split_whitespace();
                assert!(
                    !lines.any(|one| said.contains(one)),
                    "{line}: the key of {name}"
                );
            }
        }
        (output.status.success(), said)
    }
}
