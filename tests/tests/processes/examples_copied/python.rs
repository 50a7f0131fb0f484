//! What only Python has: a table with rules, and the package `ticketrail`. The checks are in `tests/python/examples_copied.py`.

use futures::future::join_all;
use ticketrail_tests::cluster::Cluster;
use tokio::process::Command;

use super::Copier;
use crate::examples::{addresses, root};
use crate::python;

pub(super) async fn all(copier: &Copier, cluster: &Cluster) {
    let groups = ["calls", "names", "handlers", "tables"].map(async |group| {
        let mut command = Command::new(python::prepare().unwrap());
        command
            .arg(root().join("tests/python/examples_copied.py"))
            .env("PYTHONPATH", root().join("examples/python"));
        if group == "handlers" {
            // One of them forks, and gRPC's own way with that may crash.
            command.env("GRPC_ENABLE_FORK_SUPPORT", "0");
        }
        let mut checks = copier.run(command, &addresses(cluster, 1), &[group]);
        checks.succeeded().await;
        assert_eq!(checks.lines("passed "), [group]);
    });
    join_all(groups).await;
}
