//! `dev` and `serve` on a machine on which things happen around them.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::dev::{Dev, PROGRAM, base_port};

#[test]
fn no_error_in_starting_one_node_ends_the_others() {
    // Beside the program, for a link to it.
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let (program, data) = (folder.path().join("ticketrail"), folder.path().join("data"));
    fs::hard_link(PROGRAM, &program).unwrap();
    fs::create_dir_all(data.join("node-1/lost+found")).unwrap();
    fs::write(data.join("node-3"), "no folder").unwrap();
    let port = base_port();
    let mut dev = Dev::of_program(&program, &data, port, 3);
    dev.ok(&["queue", "create", "orders"]);
    nodes_that_were_not_asked_are_neither_up_nor_down(&dev, port);

    dev.press("r 3");
    dev.line("node 3 ended with exit code 5");
    dev.line("error: ");
    fs::remove_file(data.join("node-3")).unwrap();
    fs::remove_file(data.join("node-3.log")).unwrap();
    fs::create_dir(data.join("node-3.log")).unwrap();
    dev.press("r 3");
    dev.line("node 3 did not start: ");
    fs::remove_dir(data.join("node-3.log")).unwrap();

    // As an installation does it.
    fs::remove_file(&program).unwrap();
    fs::write(&program, "half a program").unwrap();
    dev.press("r 3");
    dev.line("node 3 started");
    dev.ok(&["health", "--wait", "--timeout", "40s"]);
}

/// Node 3 is down.
fn nodes_that_were_not_asked_are_neither_up_nor_down(dev: &Dev, port: u16) {
    let told = |endpoints: String| {
        let status = dev.json(&["--endpoints", &endpoints, "cluster", "status"]);
        let nodes = status[0]["nodes"].as_array().unwrap().iter();
        Value::from_iter(nodes.map(|node| json!([node["asked"], node["up"]])))
    };
    let of_two = told(format!("127.0.0.1:{port},{}", port + 2));
    assert_eq!(of_two, json!([[true, true], [false, null], [true, false]]));
    let by_other_names = told(format!("localhost:{port},{},{}", port + 1, port + 2));
    assert_eq!(
        by_other_names,
        json!([[true, true], [true, true], [true, false]])
    );
}

#[test]
fn a_learner_may_have_its_join_in_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("node.toml");
    let said = |entrance: &str, flags: &[&str]| {
        // `data_dir` is missing, which is checked after the entrance.
        let text = format!("node_id = 1\nlisten = \"a:1\"\npeer_listen = \"a:2\"\n{entrance}");
        fs::write(&file, text).unwrap();
        let mut serve = Command::new(PROGRAM);
        serve.args(["serve", "--config"]).arg(&file).args(flags);
        String::from_utf8(serve.output().unwrap().stderr).unwrap()
    };
    for (entrance, flags, missing) in [
        (
            "join = \"b:1\"",
            &["--learner"][..],
            "`data_dir` is missing",
        ),
        ("learner = false", &[], "`data_dir` is missing"),
        ("", &["--learner"], "`join` is missing"),
    ] {
        let said = said(entrance, flags);
        assert!(said.contains(missing), "{entrance}: {said}");
    }
}
