//! Python: a client generated from the protos, with no library of ours in between. The modules below test the package.

mod container;
mod environment;
mod released;
mod wheel;

use std::path::Path;

use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::{Cluster, secs, until};
use tokio::process::Command as AsyncCommand;
use tokio::time::timeout;

pub(crate) use self::environment::{environment, generate, generated, prepare, with_frameworks};
use crate::examples::{prepared, root};

const MESSAGES: u64 = 600;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python"]
async fn a_python_client_survives_a_leader_kill() {
    let python = prepared("the python client", prepare).await;
    let cluster = Cluster::start().await;
    cluster.queue("from-python").create().await;
    // The client starts on the node that will die.
    let victim = cluster.leader().await;
    let mut ids = cluster.ids();
    ids.sort_by_key(|id| *id != victim);
    let addresses: Vec<_> = ids.iter().map(|id| cluster.address(*id)).collect();
    let addresses = addresses.join(",");
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let client = AsyncCommand::new(&python)
        .arg(root.join("python/client.py"))
        .args([
            "--endpoints",
            &addresses,
            "--queue",
            "from-python",
            "--messages",
            &MESSAGES.to_string(),
        ])
        .arg("--service-config")
        .arg(root.join("../proto/retry-service-config.json"))
        .env("PYTHONPATH", generated(&python))
        .kill_on_drop(true)
        .output();
    let client = tokio::spawn(client);

    until("a third of the messages", secs(40), async || {
        let stats = cluster.stats("from-python").await;
        if stats.published >= MESSAGES / 3 {
            Ok(())
        } else {
            Err(stats)
        }
    })
    .await;
    cluster.kill(victim);
    cluster.restart(victim).await;
    let output = timeout(secs(45), client)
        .await
        .expect("the client ends")
        .unwrap()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    println!("{said}");
    assert!(
        output.status.success(),
        "{}\n{}",
        said,
        String::from_utf8_lossy(&output.stderr)
    );
    let stats = cluster.stats("from-python").await;
    assert_eq!(
        (stats.published, stats.acknowledged, stats.ready),
        (MESSAGES, MESSAGES, 0)
    );
    conserved("from-python", &stats);
    agreed(&cluster).await;
}

/// A program of `examples/python`, to be started.
pub(crate) fn example(python: &Path, name: &str) -> AsyncCommand {
    let mut command = AsyncCommand::new(python);
    command.arg(root().join(format!("examples/python/{name}.py")));
    command
}

/// A program of `tests/python`, to be started.
pub(crate) fn helper(python: &Path, name: &str) -> AsyncCommand {
    let mut command = AsyncCommand::new(python);
    command.arg(root().join(format!("tests/python/{name}.py")));
    command
}
