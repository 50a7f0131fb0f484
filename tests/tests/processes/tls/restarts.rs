//! What a node knows and accepts when it starts again.

use std::fs;

use ticketrail_proto::v1::{GetClusterRequest, TlsPolicy};
use ticketrail_tests::cluster::tls::{NODE_NAMES, days, put};
use ticketrail_tests::cluster::{
    Clients, NodeId, READY_WITHIN, Refused, millis, secs, until, within,
};
use ticketrail_tls::NODE_NAME;
use tonic::Code;

use super::assert_says;
use super::site::{CA_FILE, Site};
use super::untrusted_peers::certificates;
use crate::rolling::load::{Load, QUEUE};

const ID: NodeId = 3;

pub(super) async fn a_node_remembers_that_tls_is_required(site: &Site) {
    let cluster = &site.cluster;
    // Forced, since the plain clients of this test are on the list.
    site.ok("ticketrail cluster tls require --force").await;
    // The settings required it already, so the command did not wait for this.
    let kept = cluster.data_dir(ID).join("tls-policy");
    until("the node to keep the policy", READY_WITHIN, async || {
        let text = fs::read_to_string(&kept).unwrap_or_default();
        text.contains("require cluster").then_some(()).ok_or(text)
    })
    .await;
    let mut settings = cluster.tls_settings(ID);
    site.stop(ID).await;

    cluster.set_tls_settings(ID, None);
    assert_says(
        &site.does_not_start(ID).await,
        &["requires TLS", "no `tls.certificate`"],
    );

    // Now only its data folder says so.
    assert_eq!(settings.remove("require"), Some(true.into()));
    cluster.set_tls_settings(ID, Some(settings));
    cluster.spawn(ID);
    let plain_calls = async {
        let mut pace = tokio::time::interval(millis(2));
        loop {
            pace.tick().await;
            let mut plain = Clients::of(cluster.address(ID));
            let answer = plain
                .cluster
                .get_cluster(within(READY_WITHIN, GetClusterRequest {}))
                .await;
            let refused = Refused::from(&answer.expect_err("a plain call is refused"));
            if refused.is(Code::FailedPrecondition, "TLS_REQUIRED") {
                return;
            }
        }
    };
    tokio::time::timeout(READY_WITHIN, plain_calls)
        .await
        .expect("the node answers");
    cluster.serves(ID).await;
    let tls = cluster.tls_when(ID, "a policy", |_| true).await;
    assert_eq!(tls.policy(), TlsPolicy::Require);
}

pub(super) async fn an_expired_certificate_is_good_between_nodes_for_30_days(
    site: &Site,
    load: &Load,
) {
    let cluster = &site.cluster;
    let file = cluster.settings_file(ID);
    let good = fs::read_to_string(&file).unwrap();
    let expired = site
        .ca()
        .issue("a node", &NODE_NAMES, days(-365..-29))
        .unwrap();
    site.stop(ID).await;
    let mut settings = cluster.tls_settings(ID);
    settings.insert("certificate".to_owned(), expired.certificate.clone().into());
    settings.insert("key".to_owned(), expired.key.clone().into());
    cluster.set_tls_settings(ID, Some(settings));
    cluster.spawn(ID);

    // Only who checks it as a node does can ask it.
    let ca = fs::read_to_string(site.file(CA_FILE)).unwrap();
    let as_a_node = certificates(&expired, &ca, NODE_NAME).connector();
    let mut node =
        Clients::over_tls(cluster.address(ID), as_a_node).logged_in(&cluster.authorization());
    let client = site.options().connect_lazy(site.endpoints()).unwrap();
    // To lead, it must have been sent all entries, and the others must accept its calls.
    until("the node to lead", secs(60), async || {
        let asked = client.transfer_leadership(ID).await;
        let view = node
            .cluster
            .get_cluster(within(secs(2), GetClusterRequest {}))
            .await;
        match view.map(|view| view.into_inner().leader_node_id) {
            Ok(ID) => Ok(()),
            leader => Err((asked, leader)),
        }
    })
    .await;
    load.flows(cluster, "with a leader that clients refuse")
        .await;

    let only_there = site
        .options()
        .connect([cluster.address(ID)])
        .await
        .unwrap_err();
    assert_eq!(only_there.reason(), "TLS_FAILED", "{only_there}");
    assert_says(only_there.message(), &["expired on"]);
    // A client takes its nodes in turn.
    for _ in cluster.ids() {
        client.queue_stats(QUEUE).await.unwrap();
    }

    put(&file, &good);
    cluster.serves(ID).await;
}
