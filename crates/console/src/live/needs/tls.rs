//! Alerts for certificates, and for TLS between nodes.

use ticketrail_client::proto::NodeTls;
use ticketrail_tls::NODE_GRACE;
use ticketrail_views::overview::{Overview, node_name};

use super::sentence::Sentence;
use super::{Kind, Need, Subject, Weight};
use crate::live::tls::{Certificate, DAY_MS, End, Tls};

/// Returns the TLS alerts. Each node has at most one for certificate expiry, one for a failed reload, and one for unencrypted peers.
pub(in crate::live) fn of_tls(seen: &Overview, at: u64) -> Vec<Need> {
    let mut needs = Vec::new();
    for node in &seen.nodes {
        let Some(tls) = &node.tls else { continue };
        let certificates = Tls::new(tls, at).certificates;
        let nearest = certificates.iter().min_by_key(|one| one.end);
        let end = nearest.and_then(|nearest| of_end(nearest, tls.between_nodes));
        let others = [of_reload(tls), of_peers(tls)].into_iter().flatten();
        let others = others.map(|rest| (Weight::Notable, rest));
        for (weight, rest) in end.into_iter().chain(others) {
            let sentence = Sentence::about(&node_name(&node.shard, node.node_id)).then(rest);
            let subject = Subject::Cluster {};
            needs.push(Need::new(Kind::Cluster, weight, subject, sentence));
        }
    }
    needs
}

fn of_end(certificate: &Certificate, is_between_nodes: bool) -> Option<(Weight, Sentence)> {
    let Certificate {
        what,
        expires_at,
        end,
    } = *certificate;
    let (weight, verb) = match end {
        End::Far => return None,
        End::Soon => (Weight::Notable, "expires"),
        End::VerySoon => (Weight::Grave, "expires"),
        End::Past => (Weight::Grave, "expired"),
    };
    let sentence = Sentence::default().says(format!(" has a {what} that {verb} at "));
    let sentence = sentence.clock(expires_at).says(": renew it");
    if end != End::Past || !is_between_nodes {
        return Some((weight, sentence));
    }
    let days = NODE_GRACE.as_millis() / u128::from(DAY_MS);
    let grace = format!(". Nodes accept each other for {days} days after that, clients do not");
    Some((weight, sentence.says(grace)))
}

fn of_reload(tls: &NodeTls) -> Option<Sentence> {
    let why = Some(&tls.reload_failure).filter(|why| !why.is_empty())?;
    Some(Sentence::default().says(format!(" does not use its new certificates: {why}")))
}

fn of_peers(tls: &NodeTls) -> Option<Sentence> {
    let words = match tls.plain_peers.as_slice() {
        [] => return None,
        [only] => format!(" talks to node {} without TLS: {}", only.node_id, only.why),
        all @ [first, ..] => {
            let ids = Vec::from_iter(all.iter().map(|peer| peer.node_id.to_string())).join(", ");
            format!(
                " talks to nodes {ids} without TLS. Node {}: {}",
                first.node_id, first.why
            )
        }
    };
    Some(Sentence::default().says(words))
}

#[cfg(test)]
mod tests {
    use prost_types::Timestamp;
    use ticketrail_client::proto::{CertificateInUse, CertificateUse, PlainPeer};
    use ticketrail_views::overview::NodeRow;

    use super::*;

    const HOUR: i64 = 3_600;
    const DAY: i64 = 24 * HOUR;
    const NOW: i64 = 10_000 * DAY;

    fn certificate(used_for: CertificateUse, life: i64, left: i64) -> CertificateInUse {
        let at = |seconds| Some(Timestamp { seconds, nanos: 0 });
        CertificateInUse {
            used_for: used_for.into(),
            valid_from: at(NOW + left - life),
            expires_at: at(NOW + left),
            ..CertificateInUse::default()
        }
    }

    fn lines(tls: Option<NodeTls>) -> Vec<(Weight, String)> {
        let (mut node, mut seen) = (NodeRow::default(), Overview::default());
        (node.node_id, node.tls) = (1, tls);
        seen.nodes = vec![node];
        let needs = of_tls(&seen, NOW.unsigned_abs() * 1_000);
        Vec::from_iter(needs.iter().map(|need| (need.weight, need.sentence.text())))
    }

    #[test]
    fn an_end_is_told_when_the_renewal_is_overdue() {
        for (life, left, weight) in [
            (730 * DAY, 31 * DAY, None),
            (730 * DAY, 29 * DAY, Some(Weight::Notable)),
            (730 * DAY, 6 * DAY, Some(Weight::Grave)),
            (90 * DAY, 29 * DAY, None),
            (90 * DAY, 22 * DAY, Some(Weight::Notable)),
            (DAY, 8 * HOUR, None),
            (DAY, 2 * HOUR, Some(Weight::Grave)),
        ] {
            let both = [CertificateUse::Clients, CertificateUse::Nodes];
            let tls = NodeTls {
                certificates: both
                    .map(|used_for| certificate(used_for, life, left))
                    .to_vec(),
                ..NodeTls::default()
            };
            let text = format!(
                "`node 1` has a certificate that expires at @{}: renew it",
                NOW + left
            );
            assert_eq!(
                lines(Some(tls)),
                Vec::from_iter(weight.map(|weight| (weight, text)))
            );
        }
        assert_eq!(lines(None), []);
    }

    #[test]
    fn each_trouble_of_a_node_has_its_line() {
        let plain = |node_id| PlainPeer {
            node_id,
            why: "it does not speak TLS".to_owned(),
        };
        let tls = NodeTls {
            between_nodes: true,
            certificates: vec![
                certificate(CertificateUse::Clients, 730 * DAY, 20 * DAY),
                certificate(CertificateUse::Ca, 3_650 * DAY, -DAY),
            ],
            reload_failure: "node.pem is incomplete".to_owned(),
            plain_peers: vec![plain(2), plain(3)],
            ..NodeTls::default()
        };
        assert_eq!(
            Vec::from_iter(lines(Some(tls)).into_iter().map(|(_, text)| text)),
            [
                "`node 1` has a CA that expired at @863913600: renew it. Nodes accept each other for 30 days after that, clients do not",
                "`node 1` does not use its new certificates: node.pem is incomplete",
                "`node 1` talks to nodes 2, 3 without TLS. Node 2: it does not speak TLS",
            ]
        );
    }
}
