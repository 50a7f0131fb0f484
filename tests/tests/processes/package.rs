//! The Debian package: installed on a clean root, its service answers.

use std::process::Command;

use ticketrail_tests::cluster::Program;

#[test]
#[ignore = "needs Docker"]
fn the_package_serves_on_a_clean_root() {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("ticketrail");
    let mut strip = Command::new("strip");
    strip.args(["--strip-debug", "-o"]).arg(&program);
    crate::examples::run(strip.arg(Program::Product.path())).unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/package.sh");
    let output = Command::new(script).arg(program).output().unwrap();
    let said = [output.stdout, output.stderr].concat();
    let said = String::from_utf8_lossy(&said).into_owned();
    assert!(output.status.success(), "{}: {said}", output.status);
    println!("{said}");
}
