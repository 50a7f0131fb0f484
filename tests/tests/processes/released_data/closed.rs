//! The data and the backup of a cluster that requires TLS and logins, with [`work`] and [`logins`] in it.
//!
//! `closed-files.tar.gz` has what the operator and the clients kept: tokens, certificates and receipts. A certificate is valid only
//! for some years, so those of the release are only read. Nodes and clients get new ones with the same names in each run.

use std::fs;
use std::path::Path;
use std::process::Command;

use prost::Message;
use tempfile::TempDir;
use ticketrail_proto::v1::{ListNamespacesRequest, TlsPolicy, TransactRequest};
use ticketrail_tests::cluster::tls::{TestCa, put};
use ticketrail_tests::cluster::{Clients, Cluster, Program, secs};
use ticketrail_tests::release::Release;
use toml::Table;

use super::work::Left;
use super::{Day, folder, logins, pack, run, unpack, work};
use crate::tls::assert_says;

/// All is there twice: in the last checkpoint, and in the log behind it.
const PARTS: [&str; 2] = ["saved", "logged"];
const CA: &str = "ticketrail-ca.pem";
const NODE: &str = "ticketrail-1.pem";
const CLIENT: &str = "saved.example.com";

pub(super) async fn make(release: Release) {
    let (files, backup) = (folder(), folder());
    let files = files.path();
    let program = Program::Released(release);
    let old = |line: &str| {
        let mut command = Command::new(program.path());
        command.args(line.split(' ')).current_dir(files);
        command
    };
    run(&mut old("certificate create --nodes 127.0.0.1"));
    run(&mut old(&format!("certificate client {CLIENT}")));
    fs::remove_file(files.join("ticketrail-ca.key")).unwrap();

    let builder = Cluster::builder().nodes(1).program(program);
    let cluster = builder.prepared().await;
    let path = |name| files.join(name).display().to_string().into();
    let settings = [("certificate", NODE), ("ca", CA)];
    let settings = settings.map(|(setting, file)| (setting.to_owned(), path(file)));
    start_with_tls(&cluster, settings.into_iter().collect(), &files.join(CA)).await;
    cluster.ok(&["cluster", "tls", "require", "--force"]).await;
    logins::close(&cluster, files).await;
    for part in PARTS {
        logins::leave(&cluster, part, files).await;
        let Left { done, open } = work::leave(&cluster, part).await;
        for (name, request) in [("done", done), ("open", open)] {
            let file = files.join(format!("{part}.{name}"));
            fs::write(file, request.encode_to_vec()).unwrap();
        }
        if part == PARTS[0] {
            cluster.terminate(1);
            cluster.ended(1, secs(20)).await;
            cluster.restart(1).await;
        }
    }

    let (node, backup) = (cluster.address(1), backup.path().join("backup"));
    let line = format!("--endpoints {node} --ca {CA} --token-file admin.token backup --to");
    run(old(&line).arg(&backup));
    cluster.kill(1);
    pack(&backup, &release.fixture("closed-backup.tar.gz"));
    pack(files, &release.fixture("closed-files.tar.gz"));
    pack(&cluster.data_dir(1), &release.fixture("closed-data.tar.gz"));
}

pub(super) async fn opens_whole(release: Release, day: Day) {
    let files = folder();
    unpack(&release.fixture("closed-files.tar.gz"), files.path());
    let (ca, ca_file) = (TestCa::create(), files.path().join("new-ca.pem"));
    put(&ca_file, &ca.pem);

    let mut cluster = day.node().await;
    cluster.log_in(Some(&files.path().join("admin.token")));
    unpack(&release.fixture("closed-data.tar.gz"), &cluster.data_dir(1));
    cluster.goes_on(1);
    start_with_tls(&cluster, ca.settings(), &ca_file).await;
    cluster.has_newest_version().await;
    // The settings do not ask for it.
    let tls = cluster.view(1).await.unwrap().tls.unwrap();
    assert_eq!(tls.policy(), TlsPolicy::Require);
    let mut plain = Clients::of(cluster.address(1)).topology;
    let answer = plain.list_namespaces(ListNamespacesRequest::default());
    assert_eq!(logins::reason(answer.await), "TLS_REQUIRED");
    for part in PARTS {
        logins::go_on(&cluster, part, files.path(), &ca).await;
        work::goes_on(&cluster, part, Some(&left(&files, part))).await;
    }
    for (file, name) in [(NODE, "127.0.0.1"), (&format!("{CLIENT}.pem"), CLIENT)] {
        let [ca, file] = [CA, file].map(|file| files.path().join(file).display().to_string());
        let shown = cluster.ok(&["certificate", "show", &ca, &file]).await;
        assert_says(&shown, &[name]);
    }

    // A backup does not keep the policy.
    cluster.kill(1);
    cluster.trust(None);
    let backup = folder();
    unpack(&release.fixture("closed-backup.tar.gz"), backup.path());
    cluster.restore(backup.path()).await;
    cluster.stop().await;
    start_with_tls(&cluster, ca.settings(), &ca_file).await;
    for part in PARTS {
        logins::go_on(&cluster, part, files.path(), &ca).await;
        work::goes_on(&cluster, part, None).await;
    }
}

async fn start_with_tls(cluster: &Cluster, mut settings: Table, ca: &Path) {
    // All of a test is on loopback.
    settings.insert("plain_loopback".to_owned(), false.into());
    cluster.set_tls_settings(1, Some(settings));
    cluster.trust(Some(ca));
    cluster.restart(1).await;
}

fn left(files: &TempDir, part: &str) -> Left {
    let [done, open] = ["done", "open"].map(|name| {
        let bytes = fs::read(files.path().join(format!("{part}.{name}"))).unwrap();
        TransactRequest::decode(&bytes[..]).unwrap()
    });
    Left { done, open }
}
