//! What people see while a long form builds the program that it tests.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

#[test]
fn a_long_form_tells_what_it_builds_and_how_far_that_is() {
    let cargo = Path::new(env!("CARGO_TARGET_TMPDIR")).join("cargo-that-fails");
    let script = "#!/bin/sh\necho Compiling the first of many >&2\nexit 1\n";
    fs::write(&cargo, script).unwrap();
    fs::set_permissions(&cargo, Permissions::from_mode(0o755)).unwrap();
    let long_form = Command::new(env!("CARGO_BIN_EXE_ticketrail-jepsen-like"))
        .args(["power-cuts", "--runs", "1"])
        .env("CARGO", &cargo)
        .output()
        .unwrap();
    let told = String::from_utf8(long_form.stderr).unwrap();
    // What comes with the failure came too late.
    let (meanwhile, _) = told.split_once("panicked").unwrap();
    let (what, progress) = meanwhile.split_once("Compiling").unwrap_or_default();
    assert!(what.contains("building `faulty-node`"), "{told}");
    assert!(progress.contains("the first of many"), "{told}");
}
