//! The releases that others rely on, and where the tests find what is kept of each.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// A released version of the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Release {
    /// As `ticketrail --version` says it; also the name of its folder in `tests/fixtures`.
    pub name: &'static str,
    /// The newest version of the state machine that it knows.
    pub state_version: u32,
}

impl Release {
    /// All of them, the oldest first.
    pub const ALL: [Self; 4] = [
        Self {
            name: "0.1.0",
            state_version: 1,
        },
        Self {
            name: "0.2.0",
            state_version: 2,
        },
        Self {
            name: "0.3.0",
            state_version: 3,
        },
        Self {
            name: "0.4.0",
            state_version: 4,
        },
    ];
    /// The last of them.
    pub const NEWEST: Self = Self::ALL[Self::ALL.len() - 1];

    /// The release with this name.
    ///
    /// # Panics
    /// When there is none.
    #[must_use]
    pub fn named(name: &str) -> Self {
        let found = Self::ALL.into_iter().find(|release| release.name == name);
        found.unwrap_or_else(|| panic!("there is no release {name}"))
    }

    /// Where a fixture of this release is.
    #[must_use]
    pub fn fixture(self, name: &str) -> PathBuf {
        let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures");
        fixtures.join(self.name).join(name)
    }

    /// Whether a test is asked to make this fixture. None is ever made a second time.
    #[must_use]
    pub fn wants_fixture(self, name: &str) -> bool {
        std::env::var_os("TICKETRAIL_WRITE_FIXTURES").is_some() && !self.fixture(name).exists()
    }

    /// Where `tests/released.sh` has put its program. It is not built here: that takes minutes.
    #[must_use]
    pub fn program(self) -> Option<&'static Path> {
        static FOUND: OnceLock<Vec<(Release, PathBuf)>> = OnceLock::new();
        let find = |release: Self| {
            let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("released.sh");
            let output = Command::new(script)
                .args(["--find", release.name])
                .output()
                .ok()?;
            let path = String::from_utf8(output.stdout).ok()?;
            output
                .status
                .success()
                .then(|| (release, path.trim().into()))
        };
        let found = FOUND.get_or_init(|| Self::ALL.into_iter().filter_map(find).collect());
        let (_, path) = found.iter().find(|(release, _)| *release == self)?;
        Some(path)
    }
}
