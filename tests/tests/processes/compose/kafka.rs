//! Kafka's clients on the host and in another container, which share each node's one port.

use std::fs;

use ticketrail_tests::cluster::{secs, until};
use ticketrail_tests::compose::Project;
use ticketrail_tests::compose::engine::{SHORT, docker, run};
use tokio::process::Command;

pub(super) async fn serves_the_host_and_containers(project: &Project, base: &str) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().display();
    // `-F` keeps kcat from reading the developer's own settings.
    let on_the_host = async |arguments: &str| {
        let mut kcat = Command::new("kcat");
        kcat.args(["-F", "/dev/null", "-b", &project.kafka(1)]);
        run(kcat.args(arguments.split(' ')), SHORT).await
    };
    // The base image is this machine's Debian, so it runs this machine's kcat.
    let in_a_container = async |arguments: &str| {
        let mut kcat = docker();
        kcat.args(["run", "--rm", "--network", &project.network()]);
        kcat.args([
            "--volume=/usr:/usr:ro",
            &format!("--volume={path}:{path}:ro"),
        ]);
        kcat.args([base, "timeout", "25", "kcat", "-b", "node-1:9092"]);
        run(kcat.args(arguments.split(' ')), SHORT).await
    };
    until("both to be told their addresses", secs(60), async || {
        let (outside, inside) = (on_the_host("-L").await?, in_a_container("-L").await?);
        let is_told = |id| {
            outside.contains(&format!("broker {id} at {}", project.kafka(id)))
                && inside.contains(&format!("broker {id} at node-{id}:9092"))
        };
        let all = project.ids().into_iter().all(is_told);
        all.then_some(()).ok_or(outside + &inside)
    })
    .await;

    let produce = |value| {
        fs::write(folder.path().join(value), value).unwrap();
        format!("-P -t events {path}/{value}")
    };
    on_the_host(&produce("outside")).await.unwrap();
    in_a_container(&produce("inside")).await.unwrap();
    let consume = |group| format!("-X auto.offset.reset=earliest -c 2 -G {group} events");
    assert_eq!(
        on_the_host(&consume("a")).await.unwrap(),
        "outside\ninside\n"
    );
    assert_eq!(
        in_a_container(&consume("b")).await.unwrap(),
        "outside\ninside\n"
    );
}
