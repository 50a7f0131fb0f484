//! The cluster of `deploy/compose.tls.yaml`, set up by the commands at the head of that file.

use std::fs;

use ticketrail_client::{ClientOptions, QueueSettings};
use ticketrail_proto::error::Reason;
use ticketrail_tests::cluster::Program;
use tokio::process::Command;

use ticketrail_tests::compose::Project;
use ticketrail_tests::compose::engine::{SHORT, deploy, run};

pub(super) async fn serves_only_with_tls(mut project: Project) {
    let folder = tempfile::tempdir().unwrap();
    let file = fs::read_to_string(deploy("compose.tls.yaml")).unwrap();
    let commands = file.lines().filter_map(|line| line.strip_prefix("#     "));
    for command in commands.filter(|command| !command.starts_with("docker ")) {
        let script = format!("ticketrail() {{ \"$0\" \"$@\"; }}; {command}");
        let mut shell = Command::new("sh");
        shell.args(["-c", &script]).arg(Program::Product.path());
        run(shell.current_dir(folder.path()), SHORT).await.unwrap();
    }
    project.encrypt(&folder.path().join("deploy/tls/nodes"));
    project.up().await;
    for id in project.ids() {
        project.ready(id).await;
    }
    let (client, settings) = (project.client(1), QueueSettings::default());
    client.create_queue("orders", settings).await.unwrap();
    let plain = project.url(1).replace("https://", "http://");
    let refused = ClientOptions::new().connect([plain]).await.unwrap_err();
    assert_eq!(refused.reason(), Reason::TlsRequired.as_str());
    project.healthy(1).await;
}
