//! The cluster of `deploy/compose.secure.yaml`, used as `docs/containers.md` describes.

use std::fs;

use ticketrail_client::{ClientOptions, Login, QueueSettings};
use ticketrail_proto::error::Reason;
use ticketrail_tests::cluster::{secs, until};

use ticketrail_tests::compose::Project;

const FILE: &str = "compose.secure.yaml";

pub(super) async fn requires_credentials_from_the_start(mut project: Project) {
    let directory = tempfile::tempdir().unwrap();
    let [ca, token] = ["ca.pem", "admin.token"].map(|name| directory.path().join(name));
    project.overlay = Some(FILE);
    project.up().await;
    fs::write(&ca, init(&project, &["cat ticketrail-ca.pem"]).await).unwrap();
    fs::write(&token, init(&project, &["cat admin.token"]).await).unwrap();
    project.ca = Some(ca.clone());
    let options = || ClientOptions::new().login(Login::TokenFile(token.clone()));
    let admin = || options().ca_file(&ca).connect_lazy(project.urls());

    refuses_strangers(&project).await;
    let (client, settings) = (admin().unwrap(), QueueSettings::default());
    client.create_queue("orders", settings).await.unwrap();

    init(
        &project,
        &["ticketrail certificate renew --offline ticketrail-?.toml"],
    )
    .await;
    init(&project, &[]).await;
    until("the renewed certificates", secs(30), async || {
        let log = project.compose(&["logs"]).await;
        let nodes = log.matches("new certificates are in use").count();
        (nodes == 3).then_some(()).ok_or(log)
    })
    .await;

    // New containers keep the CA, the token and the data.
    project.compose(&["down"]).await;
    project.up().await;
    refuses_strangers(&project).await;
    admin().unwrap().queue_stats("orders").await.unwrap();
}

/// A cluster that allows anonymous access must not appear to have been secured.
pub(super) async fn refuses_an_existing_cluster(project: &mut Project) {
    project.overlay = Some(FILE);
    let up = project.try_compose(&["up", "--detach", "--no-build"]).await;
    up.unwrap_err();
    let log = project.compose(&["logs", "init"]).await;
    assert!(log.contains("already hold a cluster"), "{log}");
}

async fn init(project: &Project, command: &[&str]) -> String {
    let arguments = [&["run", "--rm", "-T", "init"], command].concat();
    project.compose(&arguments).await
}

async fn refuses_strangers(project: &Project) {
    for id in project.ids() {
        project.healthy(id).await;
        let refused = project.client(id).cluster().await.unwrap_err();
        assert_eq!(refused.reason(), Reason::NotLoggedIn.as_str());
        let plaintext = project.url(id).replace("https://", "http://");
        let refused = ClientOptions::new().connect([plaintext]).await.unwrap_err();
        assert_eq!(refused.reason(), Reason::TlsRequired.as_str());
    }
}
