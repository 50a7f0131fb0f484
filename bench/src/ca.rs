//! The certificate authority (CA) of the systems with TLS. Its key lives only in this process.

use std::ops::Range;
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};

use anyhow::Result;
use ticketrail_tls::{CLUSTER_NAME, Ca, Issued, NODE_NAME};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

static CA: LazyLock<(Ca, Issued)> =
    LazyLock::new(|| Ca::create(valid()).expect("the system has randomness"));

/// The CA's certificate, as PEM.
pub(crate) fn certificate() -> &'static str {
    &CA.1.certificate
}

/// Issues a certificate of the same kind as `ticketrail init --secure` does.
pub(crate) fn issue_for_node(id: u16) -> Result<Issued> {
    let names = [CLUSTER_NAME, NODE_NAME, "127.0.0.1"];
    Ok(CA.0.issue(&format!("node {id}"), &names, valid())?)
}

fn valid() -> Range<SystemTime> {
    let now = SystemTime::now();
    now - DAY..now + 365 * DAY
}
