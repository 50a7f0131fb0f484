//! An upgraded cluster is closed while it works. Each step stops only what it is meant to stop, and can be taken back.

use std::path::PathBuf;

use ticketrail_client::{ClientOptions, Login};
use ticketrail_proto::v1::{GetLoginActivityRequest, Right};
use ticketrail_tests::cluster::{Cluster, Program, READY_WITHIN, until};
use tokio::process::Command;

use crate::rolling::load::{Load, QUEUE, QUIET_QUEUE};
use crate::tls::rollout::OldPrograms;
use crate::tls::{assert_says, said};

/// What the command line of the release publishes to.
const OLD_QUEUE: &str = "of the old till";
const PUBLISH: [&str; 3] = ["publish", OLD_QUEUE, "a coffee"];

/// Afterwards the test is logged in as an administrator, and the load has a token.
pub(super) async fn step_by_step(cluster: &Cluster, load: &mut Load, old: &OldPrograms<'_>) {
    let old = Unchanged { cluster, old };
    old.works(&["queue", "create", OLD_QUEUE]).await;

    // 1. Users are made. Nobody closes the door before he has shown a key.
    let admin = create(cluster, "admin").await;
    cluster.ok(&["user", "allow", "admin", "admin"]).await;
    let shop = create(cluster, "shop").await;
    let rights = "publish,consume";
    cluster
        .ok(&["user", "allow", "shop", rights, QUEUE, QUIET_QUEUE])
        .await;
    cluster
        .refused(&["user", "disallow", "anonymous", "admin"])
        .await;
    cluster.log_in(Some(&admin));

    // 2. The cluster tells who still comes without a login.
    old.works(&PUBLISH).await;
    old.is_listed().await;

    // 3. What no program needs goes first. The load has no login yet.
    disallow(cluster, "admin,configure,operate").await;
    load.flows(cluster, "without a login, and with fewer rights")
        .await;
    old.works(&PUBLISH).await;
    // It declares what is there, as at each of its starts.
    old.works(&["queue", "create", OLD_QUEUE]).await;
    old.lacks("configure", &["queue", "create", "one more"])
        .await;
    old.python_works().await;

    // 4. The load gets its token, and the rest goes. That was too early for two programs, so it is taken back.
    let options = ClientOptions::new().login(Login::TokenFile(shop));
    let nodes = cluster.endpoints();
    let nodes: Vec<String> = nodes.split(',').map(str::to_owned).collect();
    load.deploy(&options, &nodes).await;
    disallow(cluster, "publish,consume,peek").await;
    load.flows(cluster, "with a token").await;
    old.lacks("publish", &PUBLISH).await;
    old.python_lacks("peek").await;
    old.works(&["queue", "list"]).await;
    let allow = ["user", "allow", "anonymous", "publish,peek", "*"];
    cluster
        .ok(&[&allow[..], &["--namespace", "*"]].concat())
        .await;
    old.works(&PUBLISH).await;
    old.python_works().await;

    // 5. Closed.
    cluster.ok(&["user", "delete", "anonymous", "--yes"]).await;
    all_know(cluster, |left| left.is_empty()).await;
    load.flows(cluster, "in the closed cluster").await;
    old.lacks("log in", &["queue", "list"]).await;
    old.lacks("log in", &PUBLISH).await;
    assert_eq!(cluster.stats(OLD_QUEUE).await.published, 3);
}

/// Makes a user; the file with its token.
async fn create(cluster: &Cluster, name: &str) -> PathBuf {
    let file = cluster.folder().join(format!("{name}.token"));
    let to = file.to_str().unwrap();
    cluster
        .ok(&["user", "create", name, "--write-token", to])
        .await;
    file
}

async fn disallow(cluster: &Cluster, rights: &str) {
    cluster.ok(&["user", "disallow", "anonymous", rights]).await;
    let is_gone = |right: &String| rights.split(',').all(|gone| gone != right);
    all_know(cluster, |left| left.iter().all(is_gone)).await;
}

/// Waits until each node says so of the rights of `anonymous`.
async fn all_know(cluster: &Cluster, is_so: impl Fn(&[String]) -> bool) {
    for id in cluster.ids() {
        until(
            "the rights of `anonymous`",
            READY_WITHIN,
            async || match cluster.view(id).await.map(|view| view.openness) {
                Ok(Some(open)) if is_so(&open.anonymous_rights) => Ok(()),
                other => Err((id, other)),
            },
        )
        .await;
    }
}

/// The programs of the release, which have no login.
struct Unchanged<'a> {
    cluster: &'a Cluster,
    old: &'a OldPrograms<'a>,
}

impl Unchanged<'_> {
    async fn run(&self, arguments: &[&str]) -> Result<String, String> {
        let mut command = Command::new(Program::Released(self.old.release).path());
        command.args(["--endpoints", &self.cluster.endpoints()]);
        said(command.args(arguments).output().await.unwrap())
    }

    async fn works(&self, arguments: &[&str]) {
        if let Err(said) = self.run(arguments).await {
            panic!("the old {arguments:?}: {said}");
        }
    }

    async fn lacks(&self, what: &str, arguments: &[&str]) {
        let said = self.run(arguments).await.expect_err(what);
        assert_says(&said, &[what]);
    }

    async fn python_works(&self) {
        if let Some(program) = self.old.python {
            assert_says(&program.run(self.cluster, "show").await, &["kitchen"]);
        }
    }

    async fn python_lacks(&self, what: &str) {
        if let Some(program) = self.old.python {
            let said = program.fails(self.cluster, "show").await;
            assert_says(&said, &["UNAUTHENTICATED", what]);
        }
    }

    async fn is_listed(&self) {
        let mut uses = Vec::new();
        for id in self.cluster.ids() {
            let mut users = self.cluster.on(id).users;
            let seen = users.get_login_activity(GetLoginActivityRequest::default());
            uses.extend(seen.await.unwrap().into_inner().anonymous_uses);
        }
        let is_listed = uses.iter().any(|one| {
            let wanted = one.wanted.clone().unwrap_or_default();
            (wanted.right(), wanted.name.as_str()) == (Right::Publish, OLD_QUEUE)
                && one.program.contains(self.old.release.name)
        });
        assert!(is_listed, "{uses:#?}");
    }
}
