//! `ticketrail lease ...`: who holds messages, and how they are taken back.

use std::cmp::Reverse;

use serde_json::json;
use ticketrail_client::proto::LeaseHolder;
use ticketrail_client::{Error, LeasesOf, Reason};
use ticketrail_views::text::units::{count_of, show_count};

use super::queue;
use crate::args::{Lease, Whose};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::queues::source::Source;
use crate::show::{self, lease, quoted};

pub(super) async fn run(context: &Context, verb: Lease) -> Result {
    match verb {
        Lease::List { queue, in_group } => {
            let source = queue.map(|queue| Source::given(&queue, &in_group));
            list(context, source.as_ref()).await
        }
        Lease::End {
            queue,
            in_group,
            whose,
        } => end(context, &Source::given(&queue, &in_group), &whose).await,
    }
}

/// A lease holder, with the queue or group of its messages.
type Held = (Source, LeaseHolder);

async fn list(context: &Context, queue: Option<&Source>) -> Result {
    let (held, others) = match queue {
        // A stream has no leases of its own, so list those of its groups.
        Some(source) if source.get(&context.client).await?.stream.is_some() => {
            all_held(context, groups_with_leases(context, &source.queue).await?).await?
        }
        Some(source) => held(context, source).await?,
        None => all_held(context, all_with_leases(context).await?).await?,
    };
    if context.show.is_json() {
        for (of, holder) in &held {
            let mut object = lease::json(&of.queue, holder);
            object["group"] = Some(of.group.as_str())
                .filter(|group| !group.is_empty())
                .into();
            context.show.json(&object)?;
        }
        return Ok(());
    }
    if !held.is_empty() {
        let rows = held.iter().map(|(of, holder)| match queue == Some(of) {
            true => lease::row("", "", holder),
            false => lease::row(&of.queue, &of.group, holder),
        });
        context
            .show
            .line(&lease::table(&rows.collect::<Vec<_>>()))?;
    }
    super::namespace::warn_of_quota(context).await;
    let text = in_words(&held, others, queue);
    context.remark(&text);
    Ok(())
}

/// A queue's lease holders, longest-holding first, and the number of holders not listed.
async fn held(context: &Context, source: &Source) -> Result<(Vec<Held>, u64), Error> {
    let found = source.calls(&context.client).lease_holders().await?;
    let others = u64::from(found.holder_count).saturating_sub(found.holders.len() as u64);
    let holders = found.holders.into_iter();
    let mut held: Vec<Held> = holders.map(|holder| (source.clone(), holder)).collect();
    held.sort_by_key(held_for);
    Ok((held, others))
}

/// The queues and groups that have messages in flight.
async fn all_with_leases(context: &Context) -> Result<Vec<Source>> {
    let queues = queue::counted(context).await?;
    let busy = queues.iter().filter(|(_, stats)| stats.in_flight > 0);
    let mut sources: Vec<Source> = busy.map(|(queue, _)| queue.name.as_str().into()).collect();
    if queues.iter().any(|(queue, _)| queue.stream.is_some()) {
        sources.extend(groups_with_leases(context, "").await?);
    }
    Ok(sources)
}

/// The groups of a stream, or of all streams, that have messages in flight.
async fn groups_with_leases(context: &Context, stream: &str) -> Result<Vec<Source>> {
    let groups = context.client.list_groups(stream).await?;
    let busy = groups
        .iter()
        .filter(|group| group.stats.is_some_and(|stats| stats.in_flight > 0));
    Ok(busy.map(Source::from).collect())
}

/// Like [`held`], for several queues or groups.
async fn all_held(context: &Context, sources: Vec<Source>) -> Result<(Vec<Held>, u64)> {
    let (mut all, mut others) = (Vec::new(), 0);
    for source in sources {
        match held(context, &source).await {
            Ok((held, more)) => {
                all.extend(held);
                others += more;
            }
            // The queue or group was deleted after it was listed.
            Err(error) if error.is(Reason::QueueNotFound) || error.is(Reason::GroupNotFound) => {}
            Err(error) => return Err(error.into()),
        }
    }
    all.sort_by_key(held_for);
    Ok((all, others))
}

/// The sort key: the longest holding time first, unrecorded times last.
fn held_for((_, holder): &Held) -> Reverse<Option<(i64, i32)>> {
    Reverse(holder.held_for.map(|time| (time.seconds, time.nanos)))
}

/// Summarises the leases, and says how to end them. `queue` is the queue that the user named, if any.
fn in_words(held: &[Held], others: u64, queue: Option<&Source>) -> String {
    let messages: u64 = held.iter().map(|(_, holder)| holder.messages).sum();
    let mut name = queue.map_or_else(|| "QUEUE".to_owned(), Source::typed);
    if held
        .iter()
        .all(|(of, _)| !of.group.is_empty() && queue != Some(of))
    {
        name.push_str(" --group GROUP");
    }
    let how = match held {
        [] => {
            let queue = queue.map_or_else(|| "any queue".to_owned(), Source::to_string);
            return format!("nobody holds messages of {queue}");
        }
        [(queue, holder)] if others == 0 => {
            let whose = match lease::id(holder) {
                Some(id) => format!("--holder {}", quoted(&id)),
                None => "--all".to_owned(),
            };
            format!(
                "end the leases of a holder that will not settle them: ticketrail lease end {} {whose}",
                queue.typed()
            )
        }
        _ => format!(
            "end the leases of one holder that will not settle them: ticketrail lease end {name} --holder HOLDER"
        ),
    };
    let others = match others {
        0 => String::new(),
        others => format!(", and {} others hold some", show_count(others)),
    };
    format!("{} held{others}; to {how}", count_of(messages, "message"))
}

async fn end(context: &Context, source: &Source, whose: &Whose) -> Result {
    let calls = source.calls(&context.client);
    let (of, from) = match &whose.holder {
        None => (LeasesOf::Everybody(true), String::new()),
        Some(wanted) => {
            let found = calls.lease_holders().await?;
            let (id, of) = holder(&found.holders, wanted, source)?;
            (of, format!(" from {id}"))
        }
    };
    let ended = calls.end_leases(of).await?;
    let sentence = format!(
        "{} taken back{from}, and ready again in {source}",
        count_of(ended, "message")
    );
    let object = json!({ "queue": source.queue, "ended": ended });
    context.done(&sentence, &object)
}

/// Finds the holder with the id `wanted`. A unique prefix is accepted only for random ids: if `worker-1` has just settled its messages,
/// that name must not select `worker-10`.
fn holder(holders: &[LeaseHolder], wanted: &str, source: &Source) -> Result<(String, LeasesOf)> {
    let named = holders
        .iter()
        .filter_map(|holder| Some((lease::id(holder)?, holder)));
    let mut fitting: Vec<_> = named.filter(|(id, _)| id.starts_with(wanted)).collect();
    if fitting.iter().any(|(id, _)| id == wanted) {
        fitting.retain(|(id, _)| id == wanted);
    }
    let (id, holder) = match &fitting[..] {
        [found] if found.0 == wanted || has_random_id(found.1) => found,
        [] => {
            return Err(Failure::Refused(format!(
                "no consumer with that id holds messages of {source}\n  see who does: ticketrail lease list {}",
                source.typed()
            )));
        }
        others => {
            let listed = others.iter().map(|(id, holder)| {
                let (who, messages) = (lease::who(holder), show_count(holder.messages));
                format!("\n  {}: {who}, holds {messages}", show::name(id))
            });
            let listed: String = listed.collect();
            let text = format!("`{wanted}` is only a prefix of an id: give the full id{listed}");
            return Err(Failure::Usage(text));
        }
    };
    let of = match holder.session_id.is_empty() {
        true => LeasesOf::ReceiveAttemptId(holder.receive_attempt_id.clone()),
        false => LeasesOf::SessionId(holder.session_id.clone()),
    };
    Ok((id.clone(), of))
}

/// Whether the holder's id looks random: it is a session id, or a `Receive` attempt id that resembles a UUID.
fn has_random_id(holder: &LeaseHolder) -> bool {
    let id = lease::id(holder).unwrap_or_default();
    let is_like_uuid = id.len() >= 32 && id.chars().all(|c| c.is_ascii_hexdigit() || c == '-');
    is_like_uuid || !holder.session_id.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holders() -> Vec<LeaseHolder> {
        let consumer = |session: [u8; 2]| LeaseHolder {
            session_id: session.to_vec().into(),
            messages: 2,
            ..Default::default()
        };
        let received = LeaseHolder {
            receive_attempt_id: "import".into(),
            messages: 1,
            ..Default::default()
        };
        vec![
            consumer([0x5f, 0x0c]),
            consumer([0x5f, 0x1c]),
            received,
            LeaseHolder::default(),
        ]
    }

    #[test]
    fn the_beginning_of_a_random_id_is_enough() {
        let found = |wanted| holder(&holders(), wanted, &"late".into());
        let (id, of) = found("5f0").unwrap();
        assert_eq!(id, "5f0c");
        assert_eq!(of, LeasesOf::SessionId(vec![0x5f, 0x0c].into()));
        let (_, of) = found("import").unwrap();
        assert_eq!(of, LeasesOf::ReceiveAttemptId("import".into()));
        assert_eq!(found("5f").unwrap_err().exit_code(), 2);
        assert_eq!(found("imp").unwrap_err().exit_code(), 2);
        assert_eq!(found("6").unwrap_err().exit_code(), 1);
    }

    #[test]
    fn it_says_how_many_are_held_and_what_to_do() {
        let held = |holders: Vec<LeaseHolder>| -> Vec<Held> {
            let holders = holders.into_iter();
            holders.map(|holder| ("late".into(), holder)).collect()
        };
        let all = held(holders());
        let text = in_words(&all, 0, Some(&"late".into()));
        assert!(text.starts_with("5 messages held; "), "{text}");
        // With several holders the suggested command has a placeholder, since the first holder may be a healthy one.
        let command = "ticketrail lease end late --holder HOLDER";
        assert!(text.ends_with(command), "{text}");
        let text = in_words(&all[..1], 0, None);
        let command = "ticketrail lease end late --holder 5f0c";
        assert!(text.ends_with(command), "{text}");
        let text = in_words(&all[..1], 3, None);
        assert!(text.starts_with("2 messages held, and 3 others"), "{text}");
        assert!(text.ends_with("lease end QUEUE --holder HOLDER"), "{text}");
        let nobody = in_words(&[], 0, Some(&"late".into()));
        assert_eq!(nobody, "nobody holds messages of `late`");
    }

    #[test]
    fn who_has_held_messages_for_long_comes_first() {
        let for_seconds = |seconds: Option<i64>| {
            let held_for = seconds.map(|seconds| prost_types::Duration { seconds, nanos: 0 });
            let holder = LeaseHolder {
                held_for,
                ..Default::default()
            };
            (Source::from(""), holder)
        };
        let mut held: Vec<Held> = [Some(5), None, Some(725)].map(for_seconds).into();
        held.sort_by_key(held_for);
        let order = held.iter().map(|(_, holder)| holder.held_for);
        let order: Vec<_> = order.map(|time| time.map(|time| time.seconds)).collect();
        assert_eq!(order, [Some(725), Some(5), None]);
    }
}
