//! The script of the service `init` in `deploy/compose.secure.yaml`, with folders in the place of its volumes.

use std::fs;
use std::process::Command;

use serde_json::json;

use super::operator::Operator;
use crate::dev::PROGRAM;

const KEY: &str = "ticketrail-signing.key";

fn run_init(operator: &Operator, names: &str) {
    let file = include_str!("../../../../../deploy/compose.secure.yaml");
    let (_, script) = file.split_once("      - |\n").unwrap();
    let (script, _) = script.split_once("\n  node-1:").unwrap();
    let script = script.replace("$$", "$").replace("/nodes/", "nodes/");
    let script = script.replace("-o 10001 -g 10001 ", "");
    let script = format!("ticketrail() {{ \"$0\" \"$@\"; }}\n{script}");
    let mut shell = Command::new("sh");
    shell.args(["-ec", &script, PROGRAM]).env("NAMES", names);
    let output = shell.current_dir(operator.path(".")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn each_run_adds_what_the_volumes_lack() {
    let operator = Operator::new();
    let (settings, key) = ("nodes/3/ticketrail.toml", format!("nodes/3/{KEY}"));
    let hosts = || json!(operator.shown(settings)[0]["names"].as_array().unwrap()[2..]);
    operator.ok("init --secure --nodes node-1,node-2,node-3");
    fs::remove_file(operator.path(KEY)).unwrap();

    run_init(&operator, "localhost,127.0.0.1,[fd00::9]");
    assert_eq!(
        hosts(),
        json!(["node-3", "localhost", "127.0.0.1", "fd00::9"])
    );
    let mut written = operator.written(settings);
    written.sqs.signing_key_file = Some(operator.path(&key));
    written.validate().unwrap();
    assert_eq!(operator.mode(KEY), 0o600);

    // The nodes' key outlives the loss of the original, and nothing is renewed without need.
    let before = (operator.read(settings), operator.read(&key));
    fs::remove_file(operator.path(KEY)).unwrap();
    run_init(&operator, "localhost,127.0.0.1,[fd00::9]");
    assert!(before == (operator.read(settings), operator.read(&key)));

    let fresh = Operator::new();
    run_init(&fresh, "localhost,127.0.0.1,127.0.0.1");
    let names = &fresh.shown(settings)[0]["names"];
    assert_eq!(names.as_array().unwrap()[3..], ["localhost", "127.0.0.1"]);
}
