//! Passwords that are guessed, and one that is lost.

use std::cell::Cell;
use std::net::Ipv4Addr;
use std::process::Stdio;

use futures::future::join_all;
use ticketrail_client::Message;
use ticketrail_proto::v1::{ListAuditEntriesRequest, Right, WhoAmIRequest};
use ticketrail_tests::cluster::{Authorization, Clients, Program, READY_WITHIN, Refused, until};
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tonic::Code;

use super::closed::Closed;
use crate::tls::said;

pub(super) const OF_ALICE: &str = "correct horse of alice";
/// Each on a connection of its own, and all at once.
const GUESSES: usize = 64;
/// Each hash takes 19 MiB. If a node computed all at once, it would need five times this.
const MEMORY_BYTES_MAX: u64 = 256 << 20;
/// The address of this machine that the guesses come from.
const GUESSER: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);

async fn logs_in(node: Clients, user: &str, password: &str) -> Result<(), Refused> {
    let mut users = node
        .logged_in(&Authorization::password(user, password))
        .users;
    // The node's default deadline ends the wait. With a deadline of its own, the client's timer would race the node's refusal.
    let answer = users.who_am_i(WhoAmIRequest {}).await;
    let me = answer.map_err(|status| Refused::from(&status))?;
    assert_eq!(me.into_inner().user.unwrap().name, user);
    Ok(())
}

pub(super) async fn many_wrong_ones_disturb_nobody(closed: &Closed) {
    const GUESS: &str = "wrong horse number";
    let cluster = &closed.cluster;
    closed.person("alice", OF_ALICE).await;
    closed.keep_secret(GUESS);
    cluster.queue("tips").create().await;
    let token = closed.user("till", &[Right::Publish], "tips").await;
    let node = cluster.leader().await;
    let memory = cluster.resident_bytes_peak(node);

    let is_over = Cell::new(false);
    let guessing = async {
        let guess = async |number: usize| {
            let from = Clients::from_host(cluster.address(node), GUESSER.into());
            let user = ["alice", "nobody"][number % 2];
            let answer = logs_in(from, user, &format!("{GUESS} {number}")).await;
            answer.unwrap_err()
        };
        let refusals = join_all((0..GUESSES).map(&guess)).await;
        is_over.set(true);
        refusals
    };
    let till = closed.program(node, &token).await;
    let producer = till.producer().start().await.unwrap();
    let mut new_connections = 0;
    let working = async {
        while !is_over.get() {
            let sent = producer.publish("tips", Message::new("a tip")).await;
            sent.unwrap().await.unwrap();
            // Without a library, which would hide a refusal by trying again.
            let mut anew = cluster.on(node).logged_in(&Authorization::token(&token));
            anew.users.who_am_i(WhoAmIRequest {}).await.unwrap();
            new_connections += 1;
        }
    };
    let (refusals, ()) = tokio::join!(guessing, working);
    producer.close().await.unwrap();
    println!("{new_connections} messages and logins beside the guesses");
    assert_eq!(cluster.stats("tips").await.published, new_connections);

    let (wrong, waiting): (Vec<_>, Vec<_>) = refusals
        .iter()
        .partition(|refused| refused.is(Code::Unauthenticated, "NOT_LOGGED_IN"));
    assert!(!wrong.is_empty(), "none was looked at: {waiting:#?}");
    for refused in waiting {
        assert_eq!(refused.reason, "OVERLOADED", "{refused}");
    }
    let grown = cluster.resident_bytes_peak(node) - memory;
    assert!(grown < MEMORY_BYTES_MAX, "{grown} bytes more");
    // Nobody can lock her out.
    logs_in(cluster.on(node), "alice", OF_ALICE).await.unwrap();
}

pub(super) async fn a_lost_one_is_replaced_through_the_admin_socket(closed: &Closed) {
    const LOST: &str = "what bob has forgotten";
    const NEW: &str = "what bob writes down";
    let cluster = &closed.cluster;
    closed.person("bob", LOST).await;
    closed.keep_secret(NEW);
    let (leader, own) = (cluster.leader().await, cluster.follower().await);
    logs_in(cluster.on(leader), "bob", LOST).await.unwrap();

    let socket = format!(
        "unix:{}",
        cluster.data_dir(own).join("admin.sock").display()
    );
    let mut command = Command::new(Program::Product.path());
    command.args(["--endpoints", &socket, "user", "password", "bob"]);
    command.stdin(Stdio::piped()).kill_on_drop(true);
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut asking = command.spawn().unwrap();
    let mut keyboard = asking.stdin.take().unwrap();
    let line = format!("{NEW}\n");
    keyboard.write_all(line.as_bytes()).await.unwrap();
    drop(keyboard);
    let said = said(asking.wait_with_output().await.unwrap()).unwrap();
    assert!(!said.contains(NEW), "{said}");

    for id in cluster.running() {
        logs_in(cluster.on(id), "bob", NEW).await.unwrap();
        assert_eq!(cluster.has_ended(id), None, "node {id}");
    }
    // The node that has seen the old one has not kept it.
    until(
        "the old password to end",
        READY_WITHIN,
        async || match logs_in(cluster.on(leader), "bob", LOST).await {
            Err(refused) if refused.reason == "NOT_LOGGED_IN" => Ok(()),
            other => Err(other),
        },
    )
    .await;
    let about_bob = ListAuditEntriesRequest {
        name: "bob".to_owned(),
        ..ListAuditEntriesRequest::default()
    };
    let page = cluster.on(leader).users.list_audit_entries(about_bob).await;
    let newest = page.unwrap().into_inner().entries.remove(0);
    assert_eq!((&*newest.address, newest.node_id), ("admin socket", own));
}
