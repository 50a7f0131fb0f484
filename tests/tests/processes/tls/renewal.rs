//! New certificates and a new CA are put in place while the cluster works.

use std::collections::BTreeSet;
use std::fs;

use ticketrail_proto::v1::CertificateUse;
use ticketrail_tests::cluster::tls::in_use;
use ticketrail_tests::cluster::{Cluster, NodeId, READY_WITHIN, Tap, until};

use super::site::{CA_FILE, FILES, Site, TOKEN_FILE};
use crate::rolling::load::Load;

const IN_USE: &str = "new certificates are in use";

/// The connections and the term at one time.
pub(super) struct Running {
    connections: Vec<BTreeSet<u64>>,
    term: u64,
}

impl Running {
    pub(super) async fn now(site: &Site, load: &Load) -> Self {
        let term = term(&site.cluster).await;
        let first: Vec<_> = site.taps().map(Tap::connections).collect();
        // Leaves out those that are made for one call.
        load.flows(&site.cluster, "while connections are counted")
            .await;
        let lasting = site
            .taps()
            .zip(first)
            .map(|(tap, first)| &first & &tap.connections());
        let connections: Vec<_> = lasting.collect();
        let count: usize = connections.iter().map(BTreeSet::len).sum();
        assert!(count >= 10, "{connections:?}");
        Self { connections, term }
    }

    /// No process has ended since then, and no connection.
    pub(super) async fn goes_on(self, site: &Site) {
        for id in site.cluster.ids() {
            assert_eq!(site.cluster.has_ended(id), None, "node {id}");
        }
        let is_same_term = term(&site.cluster).await == self.term;
        for (tap, before) in site.taps().zip(self.connections) {
            let is_of_clients = site.endpoints().iter().any(|one| one == tap.address());
            // A busy machine may cause an election, and a former leader closes its pipelines.
            if is_of_clients || is_same_term {
                let ended = &before - &tap.connections();
                assert!(
                    ended.is_empty(),
                    "at {}: {ended:?} of {before:?}",
                    tap.address()
                );
            }
        }
    }
}

async fn term(cluster: &Cluster) -> u64 {
    let view = until("the term", READY_WITHIN, async || {
        cluster.view(cluster.leader().await).await
    });
    view.await.term
}

/// The serial number of the certificate that a node shows to clients.
pub(super) async fn serial_number(cluster: &Cluster, id: NodeId) -> String {
    let tls = cluster.tls_when(id, "a certificate", |_| true).await;
    in_use(&tls, CertificateUse::Clients).serial_number.clone()
}

/// Runs `ticketrail certificate VERB` on the files of all nodes, and waits until each uses its new one.
async fn change(site: &Site, verb: &str) {
    let cluster = &site.cluster;
    let reloads = |id: NodeId| cluster.log_text(id).matches(IN_USE).count();
    let before: Vec<_> = cluster
        .ids()
        .into_iter()
        .map(|id| (id, reloads(id)))
        .collect();
    site.ok(&format!("ticketrail certificate {verb} {FILES}"))
        .await;
    for (id, before) in before {
        let what = format!("node {id} to take the files of `{verb}`");
        until(&what, READY_WITHIN, async || match reloads(id) > before {
            true => Ok(()),
            false => Err(cluster.view(id).await.map(|view| view.tls)),
        })
        .await;
    }
}

pub(super) async fn certificates_are_renewed(site: &Site) {
    let mut before = Vec::new();
    for id in site.cluster.ids() {
        before.push((
            id,
            site.cluster.tls_when(id, "a certificate", |_| true).await,
        ));
    }
    change(site, "renew").await;
    for (id, before) in before {
        let now = site.cluster.tls_when(id, "a certificate", |_| true).await;
        for used_for in [CertificateUse::Clients, CertificateUse::Nodes] {
            let (old, new) = (in_use(&before, used_for), in_use(&now, used_for));
            assert_ne!(new.serial_number, old.serial_number);
            assert_eq!((&new.names, &new.issuer), (&old.names, &old.issuer));
        }
    }
}

pub(super) async fn the_ca_is_replaced_in_steps(site: &Site, load: &Load) {
    let (cluster, endpoints) = (&site.cluster, site.endpoints().join(","));
    let old = site.ca().certificate().subject.clone();
    fs::copy(site.file(CA_FILE), site.file("old-ca.pem")).unwrap();
    let with_the_old = format!(
        "ticketrail --endpoints {endpoints} --ca old-ca.pem --token-file {TOKEN_FILE} queue list"
    );

    change(site, "replace-ca trust").await;
    site.ok(&with_the_old).await;
    // Clients get the bundle. The programs of the load have it in the file that they were started with.
    site.ok(&format!(
        "ticketrail context add both --endpoints {endpoints} --ca {CA_FILE} --token-file {TOKEN_FILE} --use"
    ))
    .await;
    cluster.trust(Some(&site.file(CA_FILE)));

    change(site, "replace-ca issue").await;
    load.flows(cluster, "with certificates of the new CA").await;
    site.refused(&with_the_old, &["trusts only", &old]).await;

    change(site, "replace-ca finish").await;
    let new = site.ca().certificate().subject.clone();
    assert_ne!(new, old);
    let only_the_new = fs::read_to_string(site.file(CA_FILE)).unwrap();
    assert_eq!(only_the_new.matches("BEGIN CERTIFICATE").count(), 1);
    cluster.trust(Some(&site.file(CA_FILE)));
    for id in cluster.ids() {
        let tls = cluster.tls_when(id, "a certificate", |_| true).await;
        assert_eq!(in_use(&tls, CertificateUse::Nodes).issuer, new);
        let trusted = &cluster.tls_settings(id)["ca"];
        assert_eq!(trusted.as_str().map(str::trim), Some(only_the_new.trim()));
    }
}
