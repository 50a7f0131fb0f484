//! `cluster tls`: how far the cluster is with TLS, and the changes of its policy.

mod policy;
mod survey;

use serde_json::{Value, json};
use ticketrail_client::proto::{NodeTls, TlsPolicy};
use ticketrail_tls::time_text;
use ticketrail_views::json::node::in_shard;
use ticketrail_views::overview::tls_policy;

use crate::args::TlsChange;
use crate::failure::Result;
use crate::invocation::Context;
use crate::show::{self, tls};
use survey::{Member, Survey, TlsReport};

pub(super) async fn run(context: &Context, change: Option<TlsChange>) -> Result {
    match change {
        None | Some(TlsChange::Status) => context
            .in_each_shard(context.shard(), status)
            .await
            .map(drop),
        Some(TlsChange::Require {
            clients_only,
            force,
        }) => {
            let wanted = match clients_only {
                true => TlsPolicy::RequireForClients,
                false => TlsPolicy::Require,
            };
            policy::set(context, wanted, force).await
        }
        Some(TlsChange::AllowPlain) => policy::set(context, TlsPolicy::AllowPlain, false).await,
    }
}

async fn status(context: &Context) -> Result {
    let survey = Survey::make(context).await?;
    if context.show.is_json() {
        let shard = context.shard().unwrap_or_default();
        return Ok(context.show.json(&in_shard(object(&survey), shard))?);
    }
    let mut parts = Vec::from_iter(context.shard().map(|it| format!("shard `{it}`:")));
    parts.push(nodes(&survey));
    parts.extend(certificates(&survey));
    let clients = survey::table(&survey.plain_clients);
    parts.extend(clients.map(|table| format!("clients without TLS:\n{table}")));
    parts.extend(remarks(&survey));
    parts.push(survey.next_step().map_or_else(
        || "TLS is required; `ticketrail cluster tls allow-plain` takes that back".to_owned(),
        |step| format!("next: {step}"),
    ));
    Ok(context.show.line(&parts.join("\n\n"))?)
}

fn nodes(survey: &Survey) -> String {
    let mut table = show::table(&["#NODE", "POLICY", "TO NODES", "#PLAIN CLIENTS"]);
    for Member { id, said } in &survey.members {
        let [policy, to_nodes, clients] = match said {
            TlsReport::Tls(own) => [
                tls_policy(own.policy()).to_owned(),
                to_nodes(own),
                own.plain_client_count.to_string(),
            ],
            TlsReport::NoCertificate => ["no certificate", "plain", "-"].map(str::to_owned),
            TlsReport::Nothing(_) => ["no answer", "-", "-"].map(str::to_owned),
        };
        table.add_row([id.to_string(), policy, to_nodes, clients]);
    }
    show::lines(&table)
}

fn to_nodes(own: &NodeTls) -> String {
    let plain: Vec<String> = own
        .plain_peers
        .iter()
        .map(|peer| peer.node_id.to_string())
        .collect();
    match (own.between_nodes, plain.is_empty()) {
        (false, _) => "plain".to_owned(),
        (true, true) => "TLS".to_owned(),
        (true, false) => format!("plain to {}", plain.join(", ")),
    }
}

/// One row for each certificate of each node, with all its uses.
fn certificates(survey: &Survey) -> Option<String> {
    let mut table = show::table(&["#NODE", "USE", "EXPIRES", "#DAYS LEFT", "ISSUER", "NAMES"]);
    for (id, own) in survey.with_tls() {
        let all = own.certificates.chunk_by(|one, next| {
            (&one.issuer, &one.serial_number) == (&next.issuer, &next.serial_number)
        });
        for uses in all {
            let (one, end) = (&uses[0], tls::expires(&uses[0]));
            let left = end.and_then(|end| tls::days_left(end, survey.now));
            table.add_row([
                id.to_string(),
                uses.iter()
                    .map(tls::used_for)
                    .collect::<Vec<_>>()
                    .join(", "),
                end.map(time_text).unwrap_or_default(),
                left.map_or_else(|| "expired".to_owned(), |days| days.to_string()),
                one.issuer.clone(),
                one.names.join(", "),
            ]);
        }
    }
    (!table.is_empty()).then(|| show::lines(&table))
}

fn remarks(survey: &Survey) -> Vec<String> {
    let mut remarks: Vec<String> = survey.unanswered().collect();
    remarks.extend(tls::remarks(survey.with_tls(), survey.now));
    remarks.extend(survey.different_cas());
    remarks.extend(survey.different_policies());
    remarks
}

fn object(survey: &Survey) -> Value {
    let nodes = survey.members.iter().map(|member| {
        let error = match &member.said {
            TlsReport::Nothing(why) => Some(why),
            TlsReport::Tls(_) | TlsReport::NoCertificate => None,
        };
        json!({ "node_id": member.id, "tls": member.tls().map(tls::json), "error": error })
    });
    let clients = survey.plain_clients.iter().map(|(node, client)| {
        json!({
            "node_id": node,
            "host": client.host,
            "program": client.program,
            "connections": client.connections,
            "calls": client.calls,
            "last_call": client.last_call,
            "refused_calls": client.refused_calls,
            "gone_for_seconds": survey::gone_for(client).as_secs_f64(),
        })
    });
    json!({
        "nodes": nodes.collect::<Vec<_>>(),
        "plain_clients": clients.collect::<Vec<_>>(),
        "remarks": remarks(survey),
        "next_step": survey.next_step(),
    })
}
