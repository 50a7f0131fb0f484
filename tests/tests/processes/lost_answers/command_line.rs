//! The command line: scripts go by its exit code, and people by its advice.

use std::io::{Seek as _, Write as _};

use ticketrail_client::{Message, Publication, Reason};
use ticketrail_tests::cluster::{Program, secs};
use tokio::process::Command;
use tokio::time::timeout;

use super::relay::Fate::{self, Answered, CutAt, Lost, Refused, Unheard};
use super::relay::Part::{Confirm, Deliveries, Settled};
use super::{Scene, numbers, one_node};

/// For longer than a command waits.
const NO_LEADER: Fate = Refused(Reason::NoLeader, secs(600));
const LOOK_FIRST: &str = "check before you repeat it";
const HARMLESS: &str = "repeating it does no harm";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_is_done_once_or_told_as_unknown() {
    let cluster = one_node().await;
    let scene = async |queue| Scene::new(&cluster, queue).await;
    one_message_is_stored_once(&scene("one").await).await;
    lines_are_stored_once(&scene("lines").await).await;
    each_message_is_given_out_once(&scene("taken").await).await;
    the_advice_says_whether_it_may_be_repeated(&scene("old").await).await;
    a_topology_is_found_to_be_applied(&scene("declared").await).await;
}

impl Scene<'_> {
    /// Runs a command that must end with this code; its output, and its remarks.
    async fn command(&self, line: &str, input: &str, code: i32) -> (String, String) {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(input.as_bytes()).unwrap();
        file.rewind().unwrap();
        let running = Command::new(Program::Product.path())
            .args(["--endpoints", self.relay.address()])
            .args(line.split(' '))
            .stdin(file)
            .kill_on_drop(true)
            .output();
        let output = timeout(secs(60), running).await.expect(line).unwrap();
        let [said, remarks] =
            [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
        assert_eq!(output.status.code(), Some(code), "{line}: {said}{remarks}");
        assert!(self.relay.attempts() > 0, "{line} made no such call");
        (said, remarks)
    }

    async fn ends_unknown(&self, line: &str, input: &str, advice: &str) {
        let (_, remarks) = self.command(line, input, 4).await;
        assert!(remarks.contains(advice), "{line}: {remarks}");
        for untrue in ["nothing was done", "nothing was sent", "--skip"] {
            assert!(!remarks.contains(untrue), "{line}: {remarks}");
        }
    }
}

async fn one_message_is_stored_once(scene: &Scene<'_>) {
    scene.relay.plan("Publish", &[Lost]);
    let (said, _) = scene.command("publish one 0", "", 0).await;
    let id = scene.stored_ids().await[0];
    assert_eq!(said, format!("message {id} stored in `one`\n"));
    scene.relay.plan("Publish", &[Lost, NO_LEADER]);
    scene.ends_unknown("publish one 1", "", LOOK_FIRST).await;
    scene.relay.plan("Publish", &[NO_LEADER]);
    scene.command("publish one 2", "", 3).await;
    assert_eq!(scene.stored_bodies().await, numbers(2));
}

async fn lines_are_stored_once(scene: &Scene<'_>) {
    scene.relay.plan("CreateExchange", &[Lost]);
    scene
        .command("exchange create all --type fanout", "", 0)
        .await;
    scene.relay.plan("CreateBinding", &[Lost]);
    scene.command("binding create all lines", "", 0).await;

    let plain = "publish lines --lines";
    let named = "publish lines --lines --idempotent import";
    scene.relay.plan("PublishStream", &[CutAt(Confirm)]);
    // A duplicate is confirmed with no queue, as a message that was dropped is.
    let optional = "publish --exchange all any --lines --optional";
    let (said, remarks) = scene.command(optional, "0\n1\n2\n", 0).await;
    assert!(said.starts_with("3 messages stored"), "{said}{remarks}");

    let for_good = [CutAt(Confirm), Refused(Reason::NamespaceNotFound, secs(0))];
    scene.relay.plan("PublishStream", &for_good);
    scene.ends_unknown(plain, "3\n", LOOK_FIRST).await;
    scene.relay.plan("PublishStream", &for_good);
    scene.ends_unknown(named, "4\n5\n", HARMLESS).await;
    scene.relay.plan("OpenProducer", &[Lost]);
    scene.command(named, "4\n5\n6\n", 0).await;
    // What is unknown here is only a preparation.
    scene.relay.plan("OpenProducer", &[Lost, NO_LEADER]);
    scene.command(plain, "7\n", 3).await;
    assert_eq!(scene.stored_bodies().await, numbers(7));
}

async fn each_message_is_given_out_once(scene: &Scene<'_>) {
    for (line, call, fate) in [
        ("receive taken -n 2 --ack --raw", "Receive", Lost),
        ("receive taken -n 2 --ack --raw", "Settle", Lost),
        (
            "consume taken -n 2 --ack --raw",
            "Consume",
            CutAt(Deliveries),
        ),
        ("consume taken -n 2 --ack --raw", "Consume", CutAt(Settled)),
        ("consume taken -n 2 --exec cat", "Consume", CutAt(Settled)),
        ("consume taken -n 2 --exec cat", "Consume", Unheard),
    ] {
        scene.fill(2).await;
        scene.relay.plan(call, &[fate]);
        let (said, _) = scene.command(line, "", 0).await;
        assert_eq!(said.replace('\n', ""), "01", "{line}, {fate:?}");
        let stats = scene.stats().await;
        let counts = [stats.granted, stats.acknowledged];
        assert_eq!(counts, [stats.published; 2], "{line}, {fate:?}");
    }
}

async fn the_advice_says_whether_it_may_be_repeated(scene: &Scene<'_>) {
    let letters = scene.fill_dead(3).await;
    let later = Publication::to_queue("old", Message::new("later").delay(secs(600)));
    let later = scene.direct.publish([later]).await.unwrap();
    scene.direct.open_producer("old").await.unwrap();
    let cancel = format!("cancel {} --queue old", later[0].message_id);
    let edit = format!("dead edit old.dead {} --body mended", letters[0]);
    let redrive = format!("dead redrive old.dead --id {}", letters[1]);
    for (line, call, advice) in [
        (cancel.as_str(), "CancelDelayed", HARMLESS),
        (&edit, "ReplaceDeadLetter", HARMLESS),
        (&redrive, "RedriveDeadLetters", LOOK_FIRST),
        (
            "dead delete old.dead --yes",
            "DeleteDeadLetters",
            LOOK_FIRST,
        ),
        ("receive old", "Receive", LOOK_FIRST),
        ("lease end old --all", "EndLeases", LOOK_FIRST),
        ("queue purge old", "PurgeQueue", LOOK_FIRST),
        ("queue create new", "CreateQueue", HARMLESS),
        ("queue delete new --force", "DeleteQueue", LOOK_FIRST),
        (
            "exchange create news --type fanout",
            "CreateExchange",
            HARMLESS,
        ),
        ("binding create news old", "CreateBinding", HARMLESS),
        ("binding delete news old", "DeleteBinding", LOOK_FIRST),
        ("exchange delete news", "DeleteExchange", LOOK_FIRST),
        ("producer delete old", "DeleteProducer", LOOK_FIRST),
        ("namespace create shop", "CreateNamespace", HARMLESS),
        ("namespace delete shop", "DeleteNamespace", LOOK_FIRST),
    ] {
        scene.relay.plan(call, &[Lost, NO_LEADER]);
        scene.ends_unknown(line, "", advice).await;
    }
    assert_eq!(scene.direct.jobs().await.unwrap().len(), 2);
}

async fn a_topology_is_found_to_be_applied(scene: &Scene<'_>) {
    // The first call only plans, and the third one looks what is left.
    let line = "topology apply - --yes";
    scene.relay.plan("ApplyTopology", &[Answered, Lost]);
    scene.command(line, "[queues.found]\n", 0).await;
    scene.direct.get_queue("found").await.unwrap();
    scene
        .relay
        .plan("ApplyTopology", &[Answered, Lost, NO_LEADER]);
    scene
        .ends_unknown(line, "[queues.unsure]\n", HARMLESS)
        .await;
}
