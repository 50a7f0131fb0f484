//! Users with each kind of secret, their rights, the audit log and a quota, which came with release 0.3.0.
//!
//! The fixtures hold what [`leave`] did, so it never changes.

use std::fs;
use std::path::Path;

use ticketrail_proto::v1::*;
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::tls::{TestCa, days};
use ticketrail_tests::cluster::{Authorization, Clients, Cluster, Refused};
use ticketrail_tls::ClientIdentity;
use tonic::Status;

const PASSWORD: &str = "two coffees, no sugar";

/// Makes the user `admin`, logs the test in with its token in this folder, and takes all rights from `anonymous`.
pub(crate) async fn close(cluster: &Cluster, folder: &Path) {
    let token = folder.join("admin.token");
    let to = token.to_str().unwrap();
    ok(cluster, "user create admin --write-token", &[to]).await;
    ok(cluster, "user allow admin admin", &[]).await;
    cluster.log_in(Some(&token));
    ok(cluster, "user delete anonymous --yes", &[]).await;
}

/// Makes users whose names begin with `part`. Their tokens go to the folder.
pub(crate) async fn leave(cluster: &Cluster, part: &str, folder: &Path) {
    // The only secret with an end has the latest one that is allowed.
    for (user, more) in [
        ("till", "--valid-for 36500d "),
        ("disabled", ""),
        ("deleted", ""),
    ] {
        let file = folder.join(format!("{part}.{user}.token"));
        let line = format!("user create {part}.{user} {more}--write-token");
        ok(cluster, &line, &[file.to_str().unwrap()]).await;
    }
    let ada = CreateUserRequest {
        name: format!("{part}.ada"),
        secret: Some(NewSecret {
            kind: Some(new_secret::Kind::Password(PASSWORD.to_owned())),
            valid_for: None,
        }),
        ..CreateUserRequest::default()
    };
    cluster.on(1).users.create_user(ada).await.unwrap();
    for line in [
        format!("user create {part}.courier --certificate {part}.example.com"),
        format!("queue create {part}.tips"),
        format!("user allow {part}.till publish {part}.tip*"),
        format!("user allow {part}.ada peek {part}.tips"),
        format!("user disable {part}.disabled"),
        format!("user delete {part}.deleted --yes"),
        format!("namespace create {part}"),
        format!("namespace quota {part} --max-queues 1"),
        format!("queue create only --namespace {part}"),
    ] {
        ok(cluster, &line, &[]).await;
    }
}

/// Each user logs in as before, and may do what it might. The nodes have certificates of this CA.
pub(crate) async fn go_on(cluster: &Cluster, part: &str, folder: &Path, ca: &TestCa) {
    let with_token = |user: &str| {
        let token = fs::read_to_string(folder.join(format!("{part}.{user}.token"))).unwrap();
        cluster.on(1).logged_in(&Authorization::token(token.trim()))
    };
    let with_password = |password| {
        let login = Authorization::password(&format!("{part}.ada"), password);
        cluster.on(1).logged_in(&login)
    };
    let name = format!("{part}.example.com");
    let issued = ca.ca.issue_client(&name, days(-1..1)).unwrap();
    let identity = ClientIdentity::read(&issued.pair()).unwrap();
    let connector = cluster.connector().unwrap().with_identity(Some(identity));
    let courier = Clients::over_tls(cluster.address(1), connector);
    let (till, ada) = (with_token("till"), with_password(PASSWORD));
    for (user, clients) in [("till", &till), ("ada", &ada), ("courier", &courier)] {
        let me = clients.users.clone().who_am_i(WhoAmIRequest {}).await;
        let me = me.unwrap().into_inner().user.unwrap();
        assert_eq!(me.name, format!("{part}.{user}"));
        assert_eq!(me.secrets[0].ends_at.is_some(), user == "till", "{me:?}");
    }

    let tips = format!("{part}.tips");
    let nobody = cluster.on(1).logged_in(&Authorization::default());
    for (who, mut clients, refusal) in [
        ("till", till.clone(), ""),
        ("ada", ada.clone(), "NOT_ALLOWED"),
        ("courier", courier, "NOT_ALLOWED"),
        ("disabled", with_token("disabled"), "NOT_LOGGED_IN"),
        ("deleted", with_token("deleted"), "NOT_LOGGED_IN"),
        ("a guess", with_password("three coffees"), "NOT_LOGGED_IN"),
        ("nobody", nobody, "NOT_LOGGED_IN"),
    ] {
        let tip = batch(vec![item(&tips, "2 francs")]);
        let answer = clients.publisher.publish(tip).await;
        assert_eq!(reason(answer), refusal, "{who} publishes");
    }
    for (mut clients, refusal) in [(ada, ""), (till, "NOT_ALLOWED")] {
        let peek = PeekRequest {
            queue: tips.clone(),
            ..PeekRequest::default()
        };
        assert_eq!(reason(clients.consumer.peek(peek).await), refusal);
    }

    let one_more = ["queue", "create", "second", "--namespace", part];
    let said = cluster.refused(&one_more).await;
    assert!(said.contains("QUOTA_EXCEEDED"), "{said}");
    let request = ListAuditEntriesRequest {
        name: tips,
        action: "CreateQueue".to_owned(),
        ..ListAuditEntriesRequest::default()
    };
    let audit = cluster.on(1).users.list_audit_entries(request).await;
    let entries = audit.unwrap().into_inner().entries;
    let users: Vec<_> = entries.iter().map(|entry| &entry.user).collect();
    assert_eq!(users, ["admin"]);
}

/// Why a call was refused; empty if it was not.
pub(super) fn reason<T>(answer: Result<T, Status>) -> String {
    answer.map_or_else(|status| Refused::from(&status).reason, |_| String::new())
}

/// Runs the words of a line, and then arguments that may have blanks in them.
async fn ok(cluster: &Cluster, line: &str, more: &[&str]) {
    let words = line.split(' ').chain(more.iter().copied());
    cluster.ok(&words.collect::<Vec<_>>()).await;
}
