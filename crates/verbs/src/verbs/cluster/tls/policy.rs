//! `cluster tls require` and `allow-plain`. The cluster checks that no node is locked out; this checks the same for clients.

use std::time::{Duration, Instant};

use serde_json::json;
use ticketrail_client::Code;
use ticketrail_client::proto::TlsPolicy;
use ticketrail_views::overview::tls_policy;

use super::super::status;
use super::survey::{self, Member, RECENT, Survey, TlsReport};
use crate::failure::{Failure, Result};
use crate::invocation::{Context, consent};
use crate::show;

const LOOK_EVERY: Duration = Duration::from_millis(200);

pub(super) async fn set(context: &Context, wanted: TlsPolicy, force: bool) -> Result {
    if wanted != TlsPolicy::AllowPlain && !force {
        context.in_each_shard(None, check).await?;
    }
    let set = context.client.set_tls_policy(wanted).await?;
    let enforced = async |it: &Context| until_enforced(it, wanted).await;
    let members = context.in_each_shard(None, enforced).await?;
    let members = Vec::from_iter(members.into_iter().flatten());
    let state = match wanted {
        TlsPolicy::Require => "TLS is required of clients and between nodes",
        TlsPolicy::RequireForClients => "TLS is required of clients",
        TlsPolicy::AllowPlain | TlsPolicy::Unspecified => "connections without TLS are allowed",
    };
    let sentence = match set.unchanged {
        true => format!("{state}, as before"),
        false => state.to_owned(),
    };
    let unanswered = || members.iter().filter(|member| member.policy().is_none());
    let object = json!({
        "policy": tls_policy(wanted),
        "unchanged": set.unchanged,
        "unanswered_node_ids": unanswered().map(|member| member.id).collect::<Vec<_>>(),
    });
    context.done(&sentence, &object)?;
    if let Some(nodes) = survey::named(unanswered()) {
        show::remark(&format!(
            "no answer from {nodes}: a node follows as soon as it has caught up"
        ));
    }
    Ok(())
}

/// Fails if requiring TLS would lock out clients, unless the user confirms at a terminal.
async fn check(context: &Context) -> Result {
    let survey = Survey::make(context).await?;
    if let Some(nodes) = survey.named(|member| matches!(member.said, TlsReport::NoCertificate)) {
        return Err(not_ready(format!("there is no certificate on {nodes}")));
    }
    let Some((sentence, lines)) = objection(&survey) else {
        return Ok(());
    };
    if consent::can_ask() {
        show::remark(&format!("{sentence}:\n  {}", lines.join("\n  ")));
        return match consent::ask(context, "require TLS anyway?".to_owned()).await? {
            true => Ok(()),
            false => Err(Failure::Refused("the policy was not changed".to_owned())),
        };
    }
    let way_out = match context.client.is_encrypted() {
        true => "to require TLS anyway, add --force",
        false => {
            "this command does not use TLS either: add --ca FILE; to require TLS anyway, add --force"
        }
    };
    Err(not_ready(sentence).hints(lines).hint(way_out))
}

/// The reason against requiring TLS now, with one line per detail.
fn objection(survey: &Survey) -> Option<(String, Vec<String>)> {
    if survey.refuses_plain_clients() {
        return None;
    }
    let mut lines: Vec<String> = survey.unanswered().collect();
    let sentence = match survey::table(&survey.recent_clients()) {
        Some(table) => {
            lines.extend(table.lines().map(str::to_owned));
            let minutes = RECENT.as_secs() / 60;
            format!(
                "clients connected without TLS in the last {minutes} minutes, and would be refused"
            )
        }
        None if lines.is_empty() => return None,
        None => "not every node can tell whether it has clients without TLS".to_owned(),
    };
    Some((sentence, lines))
}

fn not_ready(sentence: String) -> Failure {
    Failure::of_reason(Code::FailedPrecondition, "TLS_NOT_READY", sentence)
}

/// Waits until each member that answers enforces the policy.
async fn until_enforced(context: &Context, wanted: TlsPolicy) -> Result<Vec<Member>> {
    let began = Instant::now();
    loop {
        let members = Member::all(&status::ask_members(context).await);
        let lags = |member: &&Member| member.policy().is_some_and(|policy| policy != wanted);
        let lagging = match survey::named(members.iter().filter(lags)) {
            Some(nodes) => nodes,
            None if members.is_empty() => "any node that answers".to_owned(),
            None => return Ok(members),
        };
        if began.elapsed() >= context.global.timeout {
            return Err(Failure::Unwell(format!(
                "the policy `{}` is stored, but not in force yet on {lagging}: see `ticketrail cluster tls`",
                tls_policy(wanted)
            )));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::super::survey::tests::{survey, with};
    use super::*;

    #[test]
    fn only_clients_that_would_lose_something_are_an_objection() {
        let both = |policy| [(); 2].map(|()| with(policy, true));
        let (_, lines) = objection(&survey(both(TlsPolicy::AllowPlain), 9)).unwrap();
        assert!(lines[1].contains("10.0.0.9") && lines[1].ends_with("9m00s ago"));
        assert!(objection(&survey(both(TlsPolicy::AllowPlain), 11)).is_none());
        assert!(objection(&survey(both(TlsPolicy::RequireForClients), 0)).is_none());
        let unknown = [
            with(TlsPolicy::AllowPlain, true),
            TlsReport::Nothing("down".into()),
        ];
        let (_, lines) = objection(&survey(unknown, 11)).unwrap();
        assert_eq!(lines, ["node 2 does not answer: down"]);
    }
}
