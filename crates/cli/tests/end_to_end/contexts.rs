//! Contexts, and the options for TLS, on one node without a certificate.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime};

use serde_json::Value;

use crate::dev::{Dev, PROGRAM, base_port};

/// A user whose contexts are in this folder, and whose shell has none of our variables.
struct User<'a>(&'a Path);

impl User<'_> {
    /// The exit code, and both outputs. A `_` in the line is a blank within a word.
    fn run(&self, line: &str) -> (i32, String) {
        let mut command = Command::new(PROGRAM);
        command.args(line.split(' ').map(|word| word.replace('_', " ")));
        for name in ["ENDPOINTS", "NAMESPACE", "CA", "SERVER_NAME", "CONTEXT"] {
            command.env_remove(format!("TICKETRAIL_{name}"));
        }
        command.env("TICKETRAIL_CONTEXTS_FILE", self.0.join("contexts.toml"));
        command.env("PROGRAM", PROGRAM).current_dir(self.0);
        let output = command.stdin(Stdio::null()).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat());
        (output.status.code().unwrap(), text.unwrap())
    }

    #[track_caller]
    fn is_told(&self, line: &str, code: i32, words: &[&str]) -> String {
        let (ended, text) = self.run(line);
        let says_all = words.iter().all(|word| text.contains(word));
        assert!(ended == code && says_all, "{line}: {ended}: {text}");
        text
    }
}

#[test]
fn commands_go_where_their_context_says() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::with_nodes(&folder.path().join("data"), base_port(), 1);
    let (user, node) = (User(folder.path()), &dev.endpoints["http://".len()..]);

    let add = format!("context add here --endpoints {node} --namespace shop");
    user.is_told(&add, 0, &["`here` added; it is the current one"]);
    user.is_told("namespace create shop", 0, &[]);
    user.is_told("queue create orders", 0, &[]);
    assert!(
        dev.ok(&["queue", "list", "--namespace", "shop"])
            .contains("orders")
    );
    user.is_told("publish orders soup", 0, &[]);
    let child = r#"consume orders --count 1 --exec "$PROGRAM"_publish_orders_bread"#;
    user.is_told(child, 0, &[]);
    user.is_told("receive orders --ack", 0, &["bread"]);
    user.is_told("cluster tls", 0, &["no certificate", "next: give node 1"]);
    user.is_told("cluster tls require", 1, &["TLS_NOT_READY"]);

    let other = format!("context add here --endpoints {node}");
    user.is_told(&other, 1, &["--replace"]);
    user.is_told(&format!("{other} --replace"), 0, &["replaced"]);
    user.is_told("queue list --context there", 2, &["`there`", "`here`"]);

    a_context_with_a_ca_never_goes_plain(&user, node);

    user.is_told("context use here", 0, &[node]);
    user.is_told("context remove here", 0, &["no context is current"]);
    let left = user.is_told("context list --output json", 0, &[]);
    let left: Value = serde_json::from_str(&left).unwrap();
    assert_eq!(left["endpoints"], format!("https://{node}"));
    assert_eq!(left["current"], false);
}

fn a_context_with_a_ca_never_goes_plain(user: &User<'_>, node: &str) {
    let now = SystemTime::now();
    let (_, ca) = ticketrail_tls::Ca::create(now..now + Duration::from_secs(60)).unwrap();
    let add = format!("context add secure --endpoints {node} --ca ca.pem --use");
    user.is_told(&add, 2, &["INVALID_CA", "ca.pem"]);
    fs::write(user.0.join("ca.pem"), ca.certificate + &ca.key).unwrap();
    user.is_told(&add, 0, &["current", "contains a private key"]);
    fs::remove_file(user.0.join("ca.pem")).unwrap();
    let stored = fs::read_to_string(user.0.join("contexts.toml")).unwrap();
    assert!(stored.contains("BEGIN CERTIFICATE") && !stored.contains("KEY--"));
    user.is_told("context show", 0, &["secure", "Ticketrail CA"]);

    let told = ["does not speak TLS", "the context `secure` was used"];
    for verb in ["queue list", "health", "cluster status", "consume orders"] {
        user.is_told(verb, 3, &told);
    }
    user.is_told("health", 3, &["is not reached", "; TLS failed"]);
    user.is_told(&format!("health --endpoints {node}"), 0, &["ready"]);
    user.is_told("health --context here", 0, &["ready"]);
}
