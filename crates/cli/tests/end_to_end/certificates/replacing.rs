//! `certificate replace-ca`, for one node that has everything in its settings and one that has files.

use std::fs;

use ticketrail_tls::{Certificates, Settings};

use super::operator::Operator;

const FILES: [&str; 2] = ["ticketrail-1.toml", "ticketrail-2.pem"];

fn two_nodes() -> Operator {
    let operator = Operator::new();
    operator.ok("init --secure --nodes a");
    operator.ok("certificate create --nodes 2=b");
    operator
}

fn step(name: &str) -> String {
    format!(
        "certificate replace-ca {name} {} --offline",
        FILES.join(" ")
    )
}

/// Whether a node with the CAs of `one` accepts the certificate of `other`.
fn accepts(one: &Settings, other: &Settings) -> bool {
    let mixed = Settings {
        ca: one.ca.clone(),
        ..other.clone()
    };
    Certificates::new(mixed).is_ok()
}

#[test]
fn running_nodes_take_each_step_and_trust_those_that_have_not() {
    let operator = two_nodes();
    let (old_key, settings) = (operator.read("ticketrail-ca.key"), operator.read(FILES[0]));
    let running = FILES.map(|name| operator.start(name));
    let first = FILES.map(|name| operator.settings(name));
    // The second `trust` takes `issue` back.
    for name in ["trust", "issue", "trust", "issue", "finish"] {
        let before = FILES.map(|name| operator.settings(name));
        operator.ok(&step(name));
        for (node, file) in running.iter().zip(FILES) {
            operator.reload(node, file);
            let now = operator.settings(file);
            let is_trusted = |old: &Settings| accepts(&now, old) && accepts(old, &now);
            assert!(before.iter().all(is_trusted), "{name}: {file}");
        }
    }
    for (file, old) in FILES.iter().zip(&first) {
        assert!(!accepts(&operator.settings(file), old), "{file}");
    }
    let files = operator.files();
    assert_eq!(files.len(), 6);
    assert!(files["ticketrail-ca.key"] != old_key);
    assert_eq!(operator.mode("ticketrail-ca.key"), 0o600);
    assert_eq!(
        super::around_blocks(&files[FILES[0]]),
        super::around_blocks(&settings)
    );
    operator.ok("certificate renew ticketrail-1.toml ticketrail-2.pem");
}

#[test]
fn no_step_is_taken_before_its_turn() {
    let operator = two_nodes();
    operator.refused(&step("issue"), "no replacement has begun");
    let said = operator.ok("certificate replace-ca trust ticketrail-2.pem");
    let installed = |name: &str| said.find(&format!("mv {name}.new")).unwrap();
    assert!(installed("ca.pem") < installed("node.pem"), "{said}");
    operator.refused(
        &step("issue"),
        "`ticketrail-1.toml` does not trust the new CA yet",
    );
    operator.ok(&step("trust"));
    // A renewal in between stays with the old CA.
    operator.ok("certificate renew ticketrail-1.toml");
    operator.refused(
        &step("finish"),
        "`ticketrail-1.toml` still has a certificate of the old CA",
    );
}

#[test]
fn a_ca_whose_key_is_lost_is_replaced() {
    let operator = two_nodes();
    fs::remove_file(operator.path("ticketrail-ca.key")).unwrap();
    let node = operator.start(FILES[0]);
    for name in ["trust", "issue", "finish"] {
        let said = operator.ok(&step(name));
        assert_eq!(
            said.contains("without the old key"),
            name == "trust",
            "{said}"
        );
        operator.reload(&node, FILES[0]);
    }
    assert_eq!(operator.mode("ticketrail-ca.key"), 0o600);
    operator.ok("certificate renew ticketrail-1.toml");
}
