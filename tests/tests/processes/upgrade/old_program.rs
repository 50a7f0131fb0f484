//! The program in Python that was written against a release, with the stubs and the package of that release.

use std::fs;
use std::path::PathBuf;
use std::process::Output;

use tempfile::TempDir;
use ticketrail_tests::cluster::program::profile_folder;
use ticketrail_tests::cluster::{Cluster, secs};
use ticketrail_tests::release::Release;

use crate::python;
use crate::released_data::unpack;

/// `shop.py` among the fixtures of a release.
pub(crate) struct OldProgram {
    python: PathBuf,
    source: PathBuf,
    /// The folder that has the package.
    packages: PathBuf,
    _home: TempDir,
}

impl OldProgram {
    /// None where the release has no such program.
    ///
    /// # Panics
    /// When this machine has no Python.
    pub(crate) async fn of(release: Release) -> Option<Self> {
        let source = Some(release.fixture("shop.py")).filter(|source| source.exists())?;
        let python = tokio::task::spawn_blocking(python::prepare).await.unwrap();
        let python = python.unwrap_or_else(|why| panic!("this needs python3 with venv: {why}"));
        let home = TempDir::new_in(profile_folder()).unwrap();
        unpack(&release.fixture("python.tar.gz"), home.path());
        let mut packages = home.path().join("clients/python/src");
        if !packages.exists() {
            // That of release 0.2.0 lay among the examples, and had no stubs.
            packages = home.path().join("examples/python");
            python::generate(&python, &home.path().join("proto"), &packages);
            // Without it, Python takes today's stubs from the installed wheel.
            fs::write(packages.join("ticketrail/v1/__init__.py"), "").unwrap();
        }
        Some(Self {
            python,
            source,
            packages,
            _home: home,
        })
    }

    /// Runs a part of it, which checks its own answers; what it printed.
    pub(crate) async fn run(&self, cluster: &Cluster, part: &str) -> String {
        self.run_at(&cluster.endpoints(), part).await
    }

    pub(crate) async fn run_at(&self, endpoints: &str, part: &str) -> String {
        let output = self.output(endpoints, part).await;
        assert!(
            output.status.success(),
            "{part}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap()
    }

    /// Runs a part that must fail; its error.
    pub(crate) async fn fails(&self, cluster: &Cluster, part: &str) -> String {
        let output = self.output(&cluster.endpoints(), part).await;
        assert!(!output.status.success(), "{part} succeeded");
        String::from_utf8(output.stderr).unwrap()
    }

    async fn output(&self, endpoints: &str, part: &str) -> Output {
        let mut command = tokio::process::Command::new(&self.python);
        command.arg(&self.source).arg(part).kill_on_drop(true);
        command.env("PYTHONPATH", &self.packages);
        command.env("TICKETRAIL_NODES", endpoints);
        tokio::time::timeout(secs(90), command.output())
            .await
            .unwrap()
            .unwrap()
    }
}
