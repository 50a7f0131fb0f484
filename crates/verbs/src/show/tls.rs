//! Formats the TLS state of nodes: policy, certificates, and warnings for the operator.

use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use ticketrail_client::proto::{CertificateInUse, CertificateUse, NodeTls};
use ticketrail_tls::{NODE_GRACE, time_text};
use ticketrail_views::overview::{expiry_warning, tls_policy};
use ticketrail_views::text::units::plural;

use super::only_if;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

pub(crate) fn used_for(certificate: &CertificateInUse) -> &'static str {
    match certificate.used_for() {
        CertificateUse::Clients => "clients",
        CertificateUse::Nodes => "nodes",
        CertificateUse::Ca => "ca",
        CertificateUse::Unspecified => "unknown",
    }
}

pub(crate) fn expires(certificate: &CertificateInUse) -> Option<SystemTime> {
    SystemTime::try_from(certificate.expires_at?).ok()
}

/// The number of whole days until `end`; `None` if `end` is in the past.
pub(crate) fn days_left(end: SystemTime, now: SystemTime) -> Option<u64> {
    let left = end.duration_since(now).ok()?;
    Some(left.as_secs() / DAY.as_secs())
}

/// Warnings for the operator: certificates about to expire, unused files, and peers that are reached without TLS.
pub(crate) fn remarks<'a>(
    nodes: impl IntoIterator<Item = (u64, &'a NodeTls)>,
    now: SystemTime,
) -> Vec<String> {
    let mut remarks = Vec::new();
    for (id, tls) in nodes {
        for remark in tls
            .certificates
            .iter()
            .filter_map(|one| expiry(id, tls, one, now))
        {
            // Skip duplicates, which arise because nodes share a CA and one certificate may have two uses.
            if !remarks.contains(&remark) {
                remarks.push(remark);
            }
        }
        if !tls.reload_failure.is_empty() {
            let why = &tls.reload_failure;
            remarks.push(format!(
                "node {id} does not use its new certificates: {why}"
            ));
        }
        remarks.extend(tls.plain_peers.iter().map(|peer| {
            format!(
                "node {id} reaches node {} without TLS: {}",
                peer.node_id, peer.why
            )
        }));
    }
    remarks
}

fn expiry(
    id: u64,
    tls: &NodeTls,
    certificate: &CertificateInUse,
    now: SystemTime,
) -> Option<String> {
    let end = expires(certificate).filter(|end| *end <= now + soon(certificate, *end))?;
    let when = match days_left(end, now) {
        Some(0) => format!("expires on {}, within a day", time_text(end)),
        Some(days) => format!(
            "expires on {}, in {days} day{}",
            time_text(end),
            plural(days)
        ),
        None => format!("expired on {}", time_text(end)),
    };
    if certificate.used_for() == CertificateUse::Ca {
        let subject = &certificate.subject;
        return Some(format!(
            "the CA `{subject}` {when}: replace it, with `ticketrail certificate replace-ca` if Ticketrail made it"
        ));
    }
    let is_for = |wanted| {
        let mut all = tls.certificates.iter();
        all.any(|one| one.used_for() == wanted && one.serial_number == certificate.serial_number)
    };
    let nodes_refuse = format!("other nodes refuse it from {}", time_text(end + NODE_GRACE));
    let (which, effect) = match (
        is_for(CertificateUse::Clients),
        is_for(CertificateUse::Nodes),
    ) {
        (true, true) => ("", format!("clients refuse it, and {nodes_refuse}")),
        (true, false) => (" for clients", "clients refuse it".to_owned()),
        (false, _) => (" for nodes", nodes_refuse),
    };
    let effect = only_if(end < now, || format!("; {effect}"));
    Some(format!(
        "the certificate of node {id}{which} {when}{effect}: renew it, with `ticketrail certificate renew` if Ticketrail made it"
    ))
}

/// How long before its end this certificate gets a warning.
fn soon(certificate: &CertificateInUse, end: SystemTime) -> Duration {
    let begin = certificate.valid_from.and_then(|time| time.try_into().ok());
    let life = begin.and_then(|begin| end.duration_since(begin).ok());
    expiry_warning(life.unwrap_or(Duration::MAX))
}

pub(crate) fn json(tls: &NodeTls) -> Value {
    let certificates = tls.certificates.iter().map(|one| {
        json!({
            "use": used_for(one),
            "subject": one.subject,
            "issuer": one.issuer,
            "names": one.names,
            "serial_number": one.serial_number,
            "valid_from": super::time_json(one.valid_from.as_ref()),
            "expires_at": super::time_json(one.expires_at.as_ref()),
        })
    });
    let peers = tls.plain_peers.iter();
    let peers = peers.map(|peer| json!({ "node_id": peer.node_id, "why": peer.why }));
    json!({
        "policy": tls_policy(tls.policy()),
        "between_nodes": tls.between_nodes,
        "certificates": certificates.collect::<Vec<_>>(),
        "trusted_cas": tls.trusted_cas,
        "reload_failure": Some(&tls.reload_failure).filter(|why| !why.is_empty()),
        "plain_peers": peers.collect::<Vec<_>>(),
        "plain_client_count": tls.plain_client_count,
    })
}

/// Adds the key `tls` to a node's JSON object, if the node has a certificate.
pub(crate) fn with_json(mut node: Value, tls: Option<&NodeTls>) -> Value {
    if let Some(tls) = tls {
        node["tls"] = json(tls);
    }
    node
}

#[cfg(test)]
mod tests {
    use ticketrail_client::proto::PlainPeer;

    use super::*;

    /// A node whose certificate expires on day `day` of 1970, and whose CA expires 100 days later.
    fn node(day: u32) -> NodeTls {
        let certificate = |used_for: CertificateUse, name: &str, day: u32| CertificateInUse {
            used_for: used_for.into(),
            subject: name.to_owned(),
            serial_number: name.to_owned(),
            expires_at: Some((SystemTime::UNIX_EPOCH + day * DAY).into()),
            ..Default::default()
        };
        NodeTls {
            certificates: vec![
                certificate(CertificateUse::Clients, "node", day),
                certificate(CertificateUse::Nodes, "node", day),
                certificate(CertificateUse::Ca, "Our CA", day + 100),
            ],
            ..Default::default()
        }
    }

    fn on(day: u32, tls: &NodeTls) -> Vec<String> {
        remarks([(1, tls), (2, tls)], SystemTime::UNIX_EPOCH + day * DAY)
    }

    #[test]
    fn the_end_of_a_certificate_is_told_once_from_thirty_days_before() {
        let tls = node(31);
        assert!(on(0, &tls).is_empty());
        let soon = on(1, &tls);
        let expected =
            "the certificate of node 1 expires on 1970-02-01 00:00 UTC, in 30 days: renew";
        assert!(soon.len() == 2 && soon[0].starts_with(expected), "{soon:?}");
        let late = on(130, &tls);
        let effect = "clients refuse it, and other nodes refuse it from 1970-03-03";
        assert!(late.len() == 3 && late[0].contains(effect), "{late:?}");
        assert!(late[1].starts_with("the CA `Our CA` expires"), "{late:?}");
    }

    #[test]
    fn a_short_lived_certificate_is_told_only_in_its_last_quarter() {
        let mut tls = node(8);
        for certificate in &mut tls.certificates {
            certificate.valid_from = Some(SystemTime::UNIX_EPOCH.into());
        }
        assert_eq!([on(5, &tls).len(), on(6, &tls).len()], [0, 2]);
    }

    #[test]
    fn unused_files_and_plain_peers_are_told_with_their_reasons() {
        let mut tls = node(100);
        tls.reload_failure = "it is incomplete".to_owned();
        let why = "it does not speak TLS".to_owned();
        tls.plain_peers.push(PlainPeer { node_id: 3, why });
        let expected = [
            "node 1 does not use its new certificates: it is incomplete",
            "node 1 reaches node 3 without TLS: it does not speak TLS",
        ];
        assert_eq!(on(0, &tls)[..2], expected);
    }
}
