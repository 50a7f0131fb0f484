//! Where a secret must not be: in no output, no command line and no file of a node.

use std::fs;
use std::path::Path;
use std::process::Command;

use ticketrail_proto::v1::{Right, WhoAmIRequest};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Authorization, Refused};

use super::closed::Closed;
use super::passwords::OF_ALICE;
use crate::tls::assert_says;

#[track_caller]
fn assert_has_none(closed: &Closed, what: &str, text: &str) {
    for secret in closed.secrets() {
        assert!(!text.contains(&secret), "{what} has `{secret}`: {text}");
    }
}

pub(super) async fn none_is_shown(closed: &Closed) {
    let cluster = &closed.cluster;
    // With a slip of the pen it is nearly the secret.
    let token = closed.user("clumsy", &[], "").await;
    for mistyped in [
        Authorization::token(&format!("{token}x")),
        Authorization::password("alice", &format!("{OF_ALICE}x")),
    ] {
        let mut clumsy = cluster.on(1).logged_in(&mistyped).users;
        let refusal = clumsy.who_am_i(WhoAmIRequest {}).await.unwrap_err();
        let refusal = format!("{:?}", Refused::from(&refusal));
        assert_says(&refusal, &["NOT_LOGGED_IN"]);
        assert_has_none(closed, "a refusal", &refusal);
    }

    for line in [
        "audit --limit 1000 --output json",
        "audit --refused --output json",
        "user list --output json",
        "user show alice",
        "user export",
    ] {
        let shown = cluster.ok(&line.split(' ').collect::<Vec<_>>()).await;
        assert_says(&shown, &["alice"]);
        assert_has_none(closed, line, &shown);
    }
    for id in cluster.ids() {
        // What `ps` and `ps e` show.
        for part in ["cmdline", "environ"] {
            let bytes = fs::read(format!("/proc/{}/{part}", cluster.pid(id))).unwrap();
            assert_has_none(closed, part, &String::from_utf8_lossy(&bytes));
        }
    }
}

pub(super) async fn a_restore_brings_users_back_and_no_file_has_a_secret(closed: &mut Closed) {
    let token = closed.user("returner", &[Right::Publish], "orders").await;
    let cluster = &closed.cluster;
    let backup = cluster.folder().join("backup");
    let to = backup.to_str().unwrap();
    cluster.ok(&["backup", "--to", to]).await;
    cluster.ok(&["user", "delete", "returner", "--yes"]).await;
    let later = closed.user("latecomer", &[], "").await;
    cluster.kill_all();

    // A node's folder has its data, its settings and its log.
    let nodes = cluster.ids().into_iter().map(|id| cluster.data_dir(id));
    let nodes = nodes.map(|data| data.parent().unwrap().to_owned());
    for folder in nodes.chain([backup.clone()]) {
        let name = ["returner".to_owned()];
        assert_ne!(files_with(&name, &folder), "", "void: {folder:?}");
        assert_eq!(files_with(&closed.secrets(), &folder), "");
    }

    // Without certificates no node could join a closed cluster.
    let cluster = &mut closed.cluster;
    [2, 3].into_iter().for_each(|id| cluster.forget(id));
    assert_says(&cluster.restore(&backup).await, &["users"]);
    let publishes = async |login: Authorization, queue: &str| {
        let mut publisher = cluster.on(1).logged_in(&login).publisher;
        let answer = publisher.publish(batch(vec![item(queue, "hello")])).await;
        answer.err().map(|status| Refused::from(&status).reason)
    };
    let returner = Authorization::token(&token);
    assert_eq!(publishes(returner.clone(), "orders").await, None);
    assert_eq!(publishes(returner, "tips").await.unwrap(), "NOT_ALLOWED");
    for nobody in [Authorization::token(&later), Authorization::default()] {
        assert_eq!(publishes(nobody, "orders").await.unwrap(), "NOT_LOGGED_IN");
    }
    assert_says(&cluster.ok(&["audit", "--user", "olga"]).await, &["drafts"]);
}

/// The names of the files in a folder that have one of these texts. In a test that is not optimised, `grep` is a hundred times faster.
fn files_with(texts: &[String], folder: &Path) -> String {
    let mut grep = Command::new("grep");
    grep.env("LC_ALL", "C").arg("-rlaF");
    grep.args(texts.iter().flat_map(|text| ["-e", text]));
    let output = grep.arg(folder).output().unwrap();
    assert!(matches!(output.status.code(), Some(0 | 1)), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}
