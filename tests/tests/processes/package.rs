//! The files of a release, and the Debian package on clean machines.

use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;
use ticketrail_tests::cluster::Program;
use ticketrail_tests::pages::root;

use crate::examples::run;

#[test]
#[ignore = "needs Docker"]
fn the_package_serves_on_a_clean_root() {
    passes("tests/package.sh");
}

#[test]
#[ignore = "needs Docker"]
fn the_production_page_leads_to_a_secured_and_monitored_cluster() {
    passes("tests/production.sh");
}

#[test]
#[ignore = "needs dpkg-deb and pip"]
fn one_command_builds_the_files_of_a_release() {
    let (directory, _) = stripped_binary();
    let mut release = Command::new(root().join("deploy/release.sh"));
    release.args(["--program", "ticketrail", "--to", "the release"]);
    run(release.current_dir(&directory)).unwrap();
    let version = env!("CARGO_PKG_VERSION");
    let checks = format!(
        "cd 'the release'
        test $(ls | wc -l) = 4
        test $(sha256sum --check SHA256SUMS | grep -c OK) = 3
        test $(dpkg-deb --field *.deb Version) = {version}
        python3 -m zipfile --list ticketrail-{version}-py3-none-any.whl | grep ticketrail/__init__.py
        tar -xf *.tar.gz
        cd ticketrail-{version}-linux-$(uname -m)
        cmp ticketrail ../../ticketrail
        ./ticketrail --version
        ls LICENSE ticketrail-backup systemd/ticketrail.service prometheus/alerts.yml haproxy.cfg"
    );
    run(Command::new("sh")
        .args(["-exc", &checks])
        .current_dir(&directory))
    .unwrap();
}

fn stripped_binary() -> (TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    let binary = directory.path().join("ticketrail");
    let mut strip = Command::new("strip");
    strip.args(["--strip-debug", "-o"]).arg(&binary);
    run(strip.arg(Program::Product.path())).unwrap();
    (directory, binary)
}

fn passes(script: &str) {
    let (_directory, binary) = stripped_binary();
    let output = Command::new(root().join(script))
        .arg(binary)
        .output()
        .unwrap();
    let said = [output.stdout, output.stderr].concat();
    let said = String::from_utf8_lossy(&said).into_owned();
    assert!(output.status.success(), "{}: {said}", output.status);
    println!("{said}");
}
