//! Clusters with certificates: the `[tls]` settings of nodes, and the CA that the test trusts.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use ticketrail_proto::v1::{CertificateInUse, CertificateUse, NodeTls};
use ticketrail_tls::{CLUSTER_NAME, Ca, Connector, Issued, NODE_NAME, Pem, Trust};
use toml::{Table, Value};

use super::{Cluster, NodeId, READY_WITHIN, until};

/// The names in the certificate of a node on this machine.
pub const NODE_NAMES: [&str; 3] = [CLUSTER_NAME, NODE_NAME, "127.0.0.1"];

/// A CA of the test's own. It has been valid for a year, so it can also issue certificates that have expired.
#[derive(Debug)]
pub struct TestCa {
    /// It issues certificates.
    pub ca: Ca,
    /// Its certificate, as PEM.
    pub pem: String,
}

/// The CA with which the test reaches the nodes.
#[derive(Clone, Debug)]
pub(super) struct Trusted {
    pub(super) file: PathBuf,
    pub(super) connector: Connector,
}

/// A time of validity, in days from now.
#[must_use]
pub fn days(from_now: Range<i32>) -> Range<SystemTime> {
    let now = SystemTime::now();
    let time = |days: i32| {
        let distance = Duration::from_secs(24 * 60 * 60) * days.unsigned_abs();
        if days < 0 {
            now - distance
        } else {
            now + distance
        }
    };
    time(from_now.start)..time(from_now.end)
}

/// Replaces a file at once, so that nobody reads half of it.
///
/// # Panics
/// When it cannot be written.
pub fn put(file: &Path, text: &str) {
    let unfinished = file.with_extension("unfinished");
    fs::write(&unfinished, text).expect("a file can be written");
    fs::rename(unfinished, file).expect("a file can be replaced");
}

impl TestCa {
    /// Makes one with a new key.
    ///
    /// # Panics
    /// When the system has no randomness.
    #[must_use]
    pub fn create() -> Self {
        let (ca, issued) = Ca::create(days(-365..3_650)).expect("a CA can be made");
        let pem = issued.certificate;
        Self { ca, pem }
    }

    /// The certificate of a node, valid for a year.
    ///
    /// # Panics
    /// When the system has no randomness.
    #[must_use]
    pub fn node(&self) -> Issued {
        let issued = self.ca.issue("a node", &NODE_NAMES, days(-1..365));
        issued.expect("a certificate can be made")
    }

    /// `[tls]` with a new certificate of a node and this CA, all as text.
    #[must_use]
    pub fn settings(&self) -> Table {
        let Issued { certificate, key } = self.node();
        let texts = [
            ("certificate", certificate),
            ("key", key),
            ("ca", self.pem.clone()),
        ];
        let setting = |(name, text): (&str, String)| (name.to_owned(), Value::String(text));
        texts.into_iter().map(setting).collect()
    }
}

impl Cluster {
    /// From now on the test reaches the nodes with TLS, and trusts the CAs that this file has now. That holds for [`Cluster::on`],
    /// [`Cluster::ticketrail`] and all that uses them. With `None` it is plain again.
    ///
    /// # Panics
    /// When the file has no CA.
    pub fn trust(&self, ca: Option<&Path>) {
        let trusted = ca.map(|file| {
            let trust = Pem::file(file).and_then(|pem| Trust::read(&pem));
            let connector = trust.and_then(|trust| Connector::new(trust, None));
            Trusted {
                file: file.to_owned(),
                connector: connector.expect("a file with a CA"),
            }
        });
        *self.trusted.lock().expect("not poisoned") = trusted;
    }

    /// What the test connects with; `None` while it is plain.
    #[must_use]
    pub fn connector(&self) -> Option<Connector> {
        self.trusted().map(|trusted| trusted.connector)
    }

    pub(super) fn trusted(&self) -> Option<Trusted> {
        self.trusted.lock().expect("not poisoned").clone()
    }

    /// Gives each node a certificate of this CA, lets it require TLS even on loopback, and trusts the CA. For nodes that are not started
    /// yet. Returns the file of the CA.
    pub fn secure(&self, ca: &TestCa) -> PathBuf {
        for id in self.ids() {
            let mut settings = ca.settings();
            settings.insert("require".to_owned(), true.into());
            settings.insert("plain_loopback".to_owned(), false.into());
            self.set_tls_settings(id, Some(settings));
        }
        let file = self.folder().join("ca.pem");
        put(&file, &ca.pem);
        self.trust(Some(&file));
        file
    }

    /// `[tls]` of a node's file of settings.
    ///
    /// # Panics
    /// When it has none.
    #[must_use]
    pub fn tls_settings(&self, id: NodeId) -> Table {
        match self.settings(id).remove("tls") {
            Some(Value::Table(settings)) => settings,
            _ => panic!("node {id} has no `[tls]`"),
        }
    }

    /// Replaces or removes `[tls]` in a node's file of settings. The file loses its comments.
    pub fn set_tls_settings(&self, id: NodeId, tls: Option<Table>) {
        let mut settings = self.settings(id);
        settings.remove("tls");
        settings.extend(tls.map(|tls| ("tls".to_owned(), Value::Table(tls))));
        put(&self.settings_file(id), &settings.to_string());
    }

    /// What a node says of its TLS, as soon as that is so.
    pub async fn tls_when(
        &self,
        id: NodeId,
        what: &str,
        is_so: impl Fn(&NodeTls) -> bool,
    ) -> NodeTls {
        until(
            &format!("{what} on node {id}"),
            READY_WITHIN,
            async || match self.view(id).await.map(|view| view.tls) {
                Ok(Some(tls)) if is_so(&tls) => Ok(tls),
                other => Err(other),
            },
        )
        .await
    }

    fn settings(&self, id: NodeId) -> Table {
        let text = fs::read_to_string(self.settings_file(id)).expect("a node has settings");
        text.parse().expect("settings are TOML")
    }
}

/// The certificate that a node has for this use.
///
/// # Panics
/// When it has none.
#[must_use]
pub fn in_use(tls: &NodeTls, used_for: CertificateUse) -> &CertificateInUse {
    let mut all = tls.certificates.iter();
    let found = all.find(|one| one.used_for() == used_for);
    found.unwrap_or_else(|| panic!("no certificate for {used_for:?} in {tls:?}"))
}
