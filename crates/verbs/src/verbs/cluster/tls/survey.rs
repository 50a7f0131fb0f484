//! What all members say about their TLS and their plain clients, and which step follows from it.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use futures::future::join_all;
use ticketrail_client::proto::{NodeTls, PlainClient, TlsPolicy};
use ticketrail_views::overview::{Answers, KnownNode, tls_policy};
use ticketrail_views::text::units::{show_about, show_count};

use super::super::{clients, status};
use crate::failure::Result;
use crate::invocation::Context;
use crate::show::{self, name};

/// A plain client that disconnected within this time is expected to return.
pub(super) const RECENT: Duration = Duration::from_secs(10 * 60);

pub(super) struct Survey {
    pub(super) members: Vec<Member>,
    /// The clients without TLS, each with the node that it called.
    pub(super) plain_clients: Vec<(u64, PlainClient)>,
    pub(super) now: SystemTime,
}

pub(super) struct Member {
    pub(super) id: u64,
    pub(super) said: TlsReport,
}

pub(super) enum TlsReport {
    Tls(NodeTls),
    NoCertificate,
    /// The member did not answer, for this reason.
    Nothing(String),
}

impl Survey {
    /// Fails if no node answers.
    pub(super) async fn make(context: &Context) -> Result<Self> {
        let answers = status::ask_members(context).await;
        let now = status::now(status::newest(&answers)?);
        let nodes = answers.nodes();
        let lists = nodes
            .iter()
            .map(async |node| match (node.tls(), node.endpoint) {
                (Some(_), Some(endpoint)) => Some(clients::list(context, endpoint).await),
                _ => None,
            });
        let lists = join_all(lists).await;
        let (mut members, mut plain_clients) = (Vec::new(), Vec::new());
        for (node, list) in nodes.iter().zip(lists) {
            let mut member = Member::of(node);
            match list {
                Some(Ok(list)) => {
                    plain_clients
                        .extend(list.plain_clients.into_iter().map(|one| (member.id, one)));
                }
                Some(Err(error)) => member.said = TlsReport::Nothing(error.message().to_owned()),
                None => {}
            }
            members.push(member);
        }
        Ok(Self {
            members,
            plain_clients,
            now,
        })
    }

    pub(super) fn with_tls(&self) -> impl Iterator<Item = (u64, &NodeTls)> {
        let members = self.members.iter();
        members.filter_map(|member| Some((member.id, member.tls()?)))
    }

    /// A sentence for each member that did not answer.
    pub(super) fn unanswered(&self) -> impl Iterator<Item = String> {
        self.members.iter().filter_map(|member| match &member.said {
            TlsReport::Nothing(why) => Some(format!("node {} does not answer: {why}", member.id)),
            TlsReport::Tls(_) | TlsReport::NoCertificate => None,
        })
    }

    /// Whether each member that answers refuses plain clients.
    pub(super) fn refuses_plain_clients(&self) -> bool {
        let mut policies = self.members.iter().filter_map(Member::policy).peekable();
        policies.peek().is_some() && policies.all(|policy| policy != TlsPolicy::AllowPlain)
    }

    /// The plain clients that requiring TLS would lock out.
    pub(super) fn recent_clients(&self) -> Vec<(u64, PlainClient)> {
        let all = self.plain_clients.iter();
        all.filter(|(_, client)| gone_for(client) <= RECENT)
            .cloned()
            .collect()
    }

    /// Names the members for which `fits` is true, as in `node 3` or `nodes 2, 3`.
    pub(super) fn named(&self, fits: impl Fn(&Member) -> bool) -> Option<String> {
        named(self.members.iter().filter(|member| fits(member)))
    }

    /// A remark if a node trusts several CAs, or not those of the others.
    pub(super) fn different_cas(&self) -> Option<String> {
        let groups = self.grouped(|own| {
            let mut cas: Vec<String> = own.trusted_cas.iter().map(|ca| format!("`{ca}`")).collect();
            cas.sort();
            (!cas.is_empty()).then(|| cas.join(" and "))
        });
        let has_several = self.with_tls().any(|(_, own)| own.trusted_cas.len() > 1);
        (has_several || groups.len() > 1).then(|| {
            format!(
                "more than one CA is trusted, as while a CA is replaced: {}",
                groups.join("; ")
            )
        })
    }

    /// A remark if the nodes that have certificates enforce different TLS policies.
    pub(super) fn different_policies(&self) -> Option<String> {
        let groups = self.grouped(|own| Some(tls_policy(own.policy()).to_owned()));
        (groups.len() > 1).then(|| {
            format!(
                "the nodes enforce different policies: {}. Set one for all, with `ticketrail cluster tls require` or \
                 `ticketrail cluster tls allow-plain`",
                groups.join("; ")
            )
        })
    }

    /// Groups the members by `value`, and formats each group as in `require at nodes 1, 2`.
    fn grouped(&self, value: impl Fn(&NodeTls) -> Option<String>) -> Vec<String> {
        let mut groups: BTreeMap<String, Vec<&Member>> = BTreeMap::new();
        for member in &self.members {
            if let Some(value) = member.tls().and_then(&value) {
                groups.entry(value).or_default().push(member);
            }
        }
        let all = groups.into_iter();
        all.filter_map(|(value, at)| Some(format!("{value} at {}", named(at.into_iter())?)))
            .collect()
    }

    /// Advice on the next step towards requiring TLS; `None` if it is already required wherever the nodes use it.
    pub(super) fn next_step(&self) -> Option<String> {
        if let Some(nodes) = self.named(|member| matches!(member.said, TlsReport::NoCertificate)) {
            return Some(format!(
                "give {nodes} a certificate and `[tls]`, unless you are turning TLS off; if you have no files for that yet, `ticketrail certificate create` makes them"
            ));
        }
        let between_nodes = self.with_tls().all(|(_, own)| own.between_nodes);
        let is_full = self
            .with_tls()
            .all(|(_, own)| own.policy() == TlsPolicy::Require);
        if self.refuses_plain_clients() && (is_full || !between_nodes) {
            return None;
        }
        if let Some(nodes) = self.named(|member| member.policy().is_none()) {
            return Some(format!("see to it that this command reaches {nodes}"));
        }
        if !self.refuses_plain_clients() && !self.recent_clients().is_empty() {
            return Some(
                "give the clients without TLS the CA, for example in TICKETRAIL_CA".into(),
            );
        }
        let has_plain_peers = |own: &NodeTls| between_nodes && !own.plain_peers.is_empty();
        if let Some(nodes) = self.named(|member| member.tls().is_some_and(has_plain_peers)) {
            return Some(format!(
                "remove the reason why TLS to other nodes fails at {nodes}"
            ));
        }
        Some(match between_nodes {
            true => "ticketrail cluster tls require".to_owned(),
            false => "ticketrail cluster tls require --clients-only".to_owned(),
        })
    }
}

impl Member {
    /// All members that the answers mention.
    pub(super) fn all(answers: &Answers) -> Vec<Self> {
        answers.nodes().iter().map(Self::of).collect()
    }

    fn of(node: &KnownNode<'_>) -> Self {
        let said = match (node.tls(), node.own, node.error) {
            (Some(own), ..) => TlsReport::Tls(own.clone()),
            (None, Some(_), _) => TlsReport::NoCertificate,
            (None, None, Some(error)) if error.metadata("cause") == Some("not_tls") => {
                TlsReport::NoCertificate
            }
            (None, None, Some(error)) => TlsReport::Nothing(error.message().to_owned()),
            (None, None, None) => {
                TlsReport::Nothing("it is at none of the addresses that were asked".into())
            }
        };
        Self {
            id: node.node_id,
            said,
        }
    }

    pub(super) fn tls(&self) -> Option<&NodeTls> {
        match &self.said {
            TlsReport::Tls(own) => Some(own),
            TlsReport::NoCertificate | TlsReport::Nothing(_) => None,
        }
    }

    /// The policy that the member enforces; `None` if it did not answer.
    pub(super) fn policy(&self) -> Option<TlsPolicy> {
        match &self.said {
            TlsReport::Tls(own) => Some(own.policy()),
            TlsReport::NoCertificate => Some(TlsPolicy::AllowPlain),
            TlsReport::Nothing(_) => None,
        }
    }
}

/// `node 3`, `nodes 2, 3`; `None` if there are no members.
pub(super) fn named<'a>(members: impl Iterator<Item = &'a Member>) -> Option<String> {
    let ids: Vec<String> = members.map(|member| member.id.to_string()).collect();
    match ids.as_slice() {
        [] => None,
        [one] => Some(format!("node {one}")),
        several => Some(format!("nodes {}", several.join(", "))),
    }
}

pub(super) fn gone_for(client: &PlainClient) -> Duration {
    show::duration(client.gone_for.as_ref()).unwrap_or_default()
}

/// A table of clients without TLS; `None` if there are none.
pub(super) fn table(clients: &[(u64, PlainClient)]) -> Option<String> {
    let mut table = show::table(&[
        "#NODE",
        "HOST",
        "PROGRAM",
        "#CONNECTIONS",
        "#CALLS",
        "SEEN",
        "LAST CALL",
    ]);
    for (node, client) in clients {
        table.add_row([
            node.to_string(),
            client.host.clone(),
            name(&client.program),
            client.connections.to_string(),
            match client.refused_calls {
                0 => show_count(client.calls),
                refused => format!(
                    "{} ({} refused)",
                    show_count(client.calls),
                    show_count(refused)
                ),
            },
            match client.connections {
                0 => format!("{} ago", show_about(gone_for(client))),
                _ => "now".to_owned(),
            },
            name(&client.last_call),
        ]);
    }
    (!clients.is_empty()).then(|| show::lines(&table))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in super::super) fn with(policy: TlsPolicy, between_nodes: bool) -> TlsReport {
        TlsReport::Tls(NodeTls {
            policy: policy.into(),
            between_nodes,
            ..Default::default()
        })
    }

    /// A survey with a plain client of node 1 that left `minutes` ago.
    pub(in super::super) fn survey(said: [TlsReport; 2], minutes: u64) -> Survey {
        let client = PlainClient {
            host: "10.0.0.9".to_owned(),
            gone_for: Duration::from_secs(60 * minutes).try_into().ok(),
            ..Default::default()
        };
        Survey {
            members: (1..)
                .zip(said)
                .map(|(id, said)| Member { id, said })
                .collect(),
            plain_clients: vec![(1, client)],
            now: SystemTime::now(),
        }
    }

    #[test]
    fn nodes_that_differ_are_named() {
        let node = |policy: TlsPolicy, cas: &[&str]| {
            TlsReport::Tls(NodeTls {
                policy: policy.into(),
                trusted_cas: cas.iter().map(|ca| (*ca).to_owned()).collect(),
                ..Default::default()
            })
        };
        let strict = || node(TlsPolicy::Require, &["a"]);
        let alike = survey([strict(), strict()], 0);
        assert_eq!(alike.different_cas().or(alike.different_policies()), None);
        let mixed = survey([strict(), node(TlsPolicy::AllowPlain, &["b", "a"])], 0);
        let cas = mixed.different_cas().unwrap();
        assert!(
            cas.ends_with("`a` at node 1; `a` and `b` at node 2"),
            "{cas}"
        );
        let policies = mixed.different_policies().unwrap();
        assert!(
            policies.contains("allow-plain at node 2; require at node 1"),
            "{policies}"
        );
    }

    #[test]
    fn each_state_has_its_next_step() {
        use TlsPolicy::{AllowPlain, Require, RequireForClients};
        let both = |policy, between_nodes| [(); 2].map(|()| with(policy, between_nodes));
        let away = || TlsReport::Nothing("down".to_owned());
        for (said, minutes, expected) in [
            (
                [with(AllowPlain, true), TlsReport::NoCertificate],
                0,
                "give node 2 a",
            ),
            ([with(AllowPlain, true), away()], 0, "reaches node 2"),
            (both(AllowPlain, true), 10, "give the clients"),
            (both(AllowPlain, true), 11, "cluster tls require."),
            (both(AllowPlain, false), 11, "require --clients-only."),
            (both(RequireForClients, true), 0, "cluster tls require."),
            (both(RequireForClients, false), 0, "none."),
            ([with(Require, true), away()], 0, "none."),
        ] {
            let step = survey(said, minutes).next_step();
            let step = format!("{}.", step.as_deref().unwrap_or("none"));
            assert!(step.contains(expected), "{step}: {expected}");
        }
    }
}
