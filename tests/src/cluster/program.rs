//! The programs that the harness starts, built by cargo itself so that they are never stale.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use crate::release::Release;

/// Which program a node runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Program {
    /// `ticketrail serve`, as it is shipped.
    #[default]
    Product,
    /// `faulty-node` of the package `ticketrail-jepsen-like`: the same server on a disk that loses at a
    /// kill what was not synced, with faults and a wall clock that can be set from outside.
    Faulty,
    /// `ticketrail serve` of a release, which `tests/released.sh` builds.
    Released(Release),
}

/// Names a `ticketrail` program to test instead of the one that is built here.
const PRODUCT_OVERRIDE: &str = "TICKETRAIL_BIN";
/// Beside any example, dependencies have the features that `cargo test` gives them. So cargo finds the programs that it has built for
/// the tests, and does not compile the workspace a second time. This one needs only the core.
const SMALL_EXAMPLE: &str = "survey";

impl Program {
    /// Where the program is; builds it first, once per process.
    ///
    /// # Panics
    /// When it does not build, or `tests/released.sh` has not built that of a release.
    #[must_use]
    pub fn path(self) -> &'static Path {
        static PRODUCT: OnceLock<PathBuf> = OnceLock::new();
        static FAULTY: OnceLock<PathBuf> = OnceLock::new();
        match self {
            Self::Product => PRODUCT.get_or_init(|| match env::var_os(PRODUCT_OVERRIDE) {
                Some(path) => PathBuf::from(path),
                None => build("--bin", "ticketrail", "--package=ticketrail-cli").join("ticketrail"),
            }),
            Self::Faulty => FAULTY.get_or_init(|| {
                build("--bin", "faulty-node", "--package=ticketrail-jepsen-like")
                    .join("faulty-node")
            }),
            Self::Released(release) => release.program().unwrap_or_else(|| {
                let name = release.name;
                panic!(
                    "this needs the program of release {name}: run `tests/released.sh {name}` first"
                )
            }),
        }
    }

    /// The arguments that come before the flags of `serve`.
    pub(super) fn arguments(self) -> &'static [&'static str] {
        match self {
            Self::Product | Self::Released(_) => &["serve"],
            Self::Faulty => &[],
        }
    }
}

/// `target/<profile>`: where this very program was built.
#[must_use]
pub fn profile_folder() -> PathBuf {
    let this = env::current_exe().expect("a running program has a path");
    let folder = this.parent().expect("a program lies in a folder");
    // Tests lie in its `build/PACKAGE/HASH/out`, programs directly in it.
    let depth = if folder.ends_with("out") { 4 } else { 0 };
    folder.ancestors().nth(depth).unwrap_or(folder).to_owned()
}

/// Where an example of the workspace is; builds it first.
///
/// # Panics
/// When it does not build.
#[must_use]
pub fn example(name: &str) -> PathBuf {
    build("--example", name, "--workspace")
        .join("examples")
        .join(name)
}

/// Builds a target, and returns its folder. The choice of packages decides the features of dependencies, so it repeats what people have
/// built before: the whole workspace for tests, and `release_packages` for a release build.
fn build(kind: &str, name: &str, release_packages: &str) -> PathBuf {
    let folder = profile_folder();
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo
        .args(["build", kind, name])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .stdin(Stdio::null());
    // Cargo has set these for the test. The build script of ring watches them, so it and all above it would be compiled anew.
    let is_of_package = |name: &str| {
        name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") || name == "OUT_DIR"
    };
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(is_of_package) {
            cargo.env_remove(name);
        }
    }
    if folder.ends_with("release") {
        cargo.args(["--release", release_packages]);
    } else {
        cargo.args(["--workspace", "--example", SMALL_EXAMPLE]);
    }
    eprintln!(
        "building `{name}` from these sources, as it is started next; the first time that takes minutes"
    );
    let status = cargo.status().expect("cargo can be started");
    assert!(
        status.success(),
        "cargo build {kind} {name} failed, see above"
    );
    folder
}
