//! Files that a node must not use. Each has its sentence, and does no harm.

use std::fs;

use ticketrail_proto::v1::{CertificateUse, NodeTls};
use ticketrail_tests::cluster::NodeId;
use ticketrail_tests::cluster::tls::{NODE_NAMES, days, in_use, put};

use super::assert_says;
use super::renewal::serial_number;
use super::site::Site;

const KEY_BEGINS: &str = "-----BEGIN PRIVATE KEY-----\n";

#[derive(Clone, Copy, Debug)]
enum Fault {
    AnotherCa,
    /// Whole in itself, with its own `ca`.
    AnotherCluster,
    AnotherName,
    Expired {
        days_ago: i32,
    },
    WithoutKey,
    HalfACertificateFile,
    HalfASettingsFile,
}

impl Fault {
    fn sentence(self) -> &'static [&'static str] {
        match self {
            Self::AnotherCa => &["was issued by `Ticketrail CA", "trusts only"],
            Self::AnotherCluster => &["by another CA", "a bundle with both CAs"],
            Self::AnotherName => &["is for `shop.example.com`", "the name `ticketrail-node`"],
            Self::Expired { .. } => &["expired on", "this machine's clock says"],
            Self::WithoutKey => &["no private key", "`tls.key`"],
            Self::HalfACertificateFile => &["is incomplete", "copy it again"],
            Self::HalfASettingsFile => &["node.toml", "copy it again"],
        }
    }

    /// Spoils a node's `good` settings. Returns a text with the private key that the node may have read.
    fn put_in_place(self, site: &Site, id: NodeId, good: &str) -> String {
        let settings_file = site.cluster.settings_file(id);
        let issue = |names: &[&str], valid| site.ca().issue("a node", names, days(valid)).unwrap();
        let issued = match self {
            Self::AnotherCa | Self::AnotherCluster => site.other_ca.node(),
            Self::AnotherName => issue(&["shop.example.com"], -1..365),
            Self::Expired { days_ago } => issue(&NODE_NAMES, -365..-days_ago),
            Self::WithoutKey | Self::HalfACertificateFile => issue(&NODE_NAMES, -1..365),
            Self::HalfASettingsFile => {
                put(&settings_file, up_to_the_middle_of_its_key(good));
                return good.to_owned();
            }
        };
        let whole = format!("{}{}", issued.certificate, issued.key);
        let text: &str = match self {
            Self::WithoutKey => &issued.certificate,
            Self::HalfACertificateFile => up_to_the_middle_of_its_key(&whole),
            _ => &whole,
        };
        let file = site.cluster.folder().join(format!("bad-{id}.pem"));
        put(&file, text);

        let mut settings: toml::Table = good.parse().unwrap();
        let tls = settings["tls"].as_table_mut().unwrap();
        tls.remove("key");
        tls["certificate"] = file.display().to_string().into();
        if let Self::AnotherCluster = self {
            tls["ca"] = site.other_ca.pem.clone().into();
        }
        put(&settings_file, &settings.to_string());
        whole
    }
}

fn up_to_the_middle_of_its_key(text: &str) -> &str {
    &text[..text.find(KEY_BEGINS).unwrap() + KEY_BEGINS.len() + 100]
}

fn assert_has_no_key(said: &str, with_key: &str) {
    let (_, key) = with_key.split_once(KEY_BEGINS).unwrap();
    for line in key.lines().take(2) {
        assert!(!said.contains(&line[..20]), "a private key is in: {said}");
    }
}

pub(super) async fn a_running_node_keeps_its_certificate(site: &Site) {
    let cluster = &site.cluster;
    let mut nodes = Vec::new();
    for id in cluster.ids() {
        let good = fs::read_to_string(cluster.settings_file(id)).unwrap();
        nodes.push((id, good, serial_number(cluster, id).await));
    }
    let faults = [
        Fault::AnotherCa,
        Fault::AnotherCluster,
        Fault::AnotherName,
        Fault::Expired { days_ago: 1 },
        Fault::WithoutKey,
        Fault::HalfACertificateFile,
        Fault::HalfASettingsFile,
    ];
    // A node takes two seconds to look twice, so each gets a fault of its own.
    for round in faults.chunks(nodes.len()) {
        let each = round.iter().zip(&nodes);
        let put = each
            .clone()
            .map(|(fault, (id, good, _))| fault.put_in_place(site, *id, good));
        let keys: Vec<String> = put.collect();
        for ((fault, (id, _, serial)), key) in each.zip(keys) {
            let is_told = |tls: &NodeTls| {
                let mut all = fault.sentence().iter();
                all.all(|words| tls.reload_failure.contains(words))
            };
            // Each look is a new connection, and so a handshake with what is in use.
            let tls = cluster.tls_when(*id, &format!("{fault:?}"), is_told).await;
            assert_eq!(&in_use(&tls, CertificateUse::Clients).serial_number, serial);
            cluster.says(*id, "the new certificates are not used").await;
            cluster.says(*id, fault.sentence()[0]).await;
            assert_has_no_key(&tls.reload_failure, &key);
            assert_has_no_key(&cluster.log_text(*id), &key);
        }
    }
    assert_says(
        &site.ok("ticketrail cluster tls").await,
        Fault::WithoutKey.sentence(),
    );

    for (id, good, _) in &nodes {
        put(&cluster.settings_file(*id), good);
    }
    can_stop_judges_the_files_as_they_are_now(site, &nodes[0].1, nodes[0].0).await;
    for (id, _, serial) in &nodes {
        let is_well = |tls: &NodeTls| tls.reload_failure.is_empty();
        let tls = cluster.tls_when(*id, "the good files", is_well).await;
        assert_eq!(&in_use(&tls, CertificateUse::Clients).serial_number, serial);
    }
}

async fn can_stop_judges_the_files_as_they_are_now(site: &Site, good: &str, id: NodeId) {
    let can_stop = format!("ticketrail cluster can-stop {id}");
    let patiently = format!("{can_stop} --wait --timeout 1m");
    site.ok(&patiently).await;
    Fault::AnotherCluster.put_in_place(site, id, good);
    site.refused(&can_stop, &["must stay"]).await;
    site.ok(&format!("{patiently} --ignore-files")).await;
    put(&site.cluster.settings_file(id), good);
}

pub(super) async fn a_node_does_not_start_with_them(site: &Site) {
    let id = 2;
    let file = site.cluster.settings_file(id);
    let good = fs::read_to_string(&file).unwrap();
    site.stop(id).await;
    for fault in [
        Fault::AnotherCa,
        Fault::AnotherName,
        Fault::Expired { days_ago: 31 },
        Fault::WithoutKey,
        Fault::HalfACertificateFile,
        Fault::HalfASettingsFile,
    ] {
        let key = fault.put_in_place(site, id, &good);
        let said = site.does_not_start(id).await;
        assert_says(&said, fault.sentence());
        assert_has_no_key(&said, &key);
    }
    put(&file, &good);
    site.cluster.restart(id).await;
}
