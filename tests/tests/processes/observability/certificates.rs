//! Certificates for the nodes that are watched.

use std::fs;
use std::ops::Range;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use tempfile::TempDir;
use ticketrail_tls::{CLUSTER_NAME, Ca, NODE_NAME};

/// Seconds of a day.
pub(crate) const DAY: u64 = 24 * 60 * 60;

/// The files of a new CA and of one certificate, which any node can use.
pub(crate) struct Files(TempDir);

/// A life of so many days, of which so many are left.
pub(crate) fn life(days: u64, days_left: u64) -> Range<SystemTime> {
    let end = SystemTime::now() + Duration::from_secs(days_left * DAY);
    end - Duration::from_secs(days * DAY)..end
}

impl Files {
    /// As certbot has them on the day of a renewal.
    pub(crate) fn healthy() -> Self {
        Self::new(life(3_650, 3_000), life(90, 29))
    }

    pub(crate) fn new(of_ca: Range<SystemTime>, of_node: Range<SystemTime>) -> Self {
        let files = Self(tempfile::tempdir().unwrap());
        let (ca, own) = Ca::create(of_ca).unwrap();
        let node = ca
            .issue("node", &[CLUSTER_NAME, NODE_NAME], of_node)
            .unwrap();
        fs::write(files.path("ca.pem"), own.certificate).unwrap();
        fs::write(files.path("node.pem"), node.certificate + &node.key).unwrap();
        files
    }

    /// What makes a node use them.
    pub(crate) fn variables(&self) -> [(&'static str, String); 2] {
        [
            ("TICKETRAIL_TLS_CERTIFICATE", "node.pem"),
            ("TICKETRAIL_TLS_CA", "ca.pem"),
        ]
        .map(|(variable, file)| (variable, self.path(file).display().to_string()))
    }

    /// As a copy that broke off.
    pub(crate) fn cut_in_half(&self) {
        let whole = fs::read(self.path("node.pem")).unwrap();
        fs::write(self.path("node.pem"), &whole[..whole.len() / 2]).unwrap();
    }

    fn path(&self, file: &str) -> PathBuf {
        self.0.path().join(file)
    }
}
