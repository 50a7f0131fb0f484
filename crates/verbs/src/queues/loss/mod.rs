//! The messages that a command deletes: how many, and which groups have not finished them.

mod settings;

use serde_json::{Value, json};
use ticketrail_client::proto::{Group, Queue};
use ticketrail_client::{Error, QueueStats, Reason};
use ticketrail_views::advice::retention::{Count, Precision, unfinished};
use ticketrail_views::text::units::{count_of, plural, show_count};

use super::source::Source;
use crate::args::Consent;
use crate::failure::{Failure, Result};
use crate::invocation::{Context, consent};
use crate::show;

pub(crate) use settings::Change;

/// The maximum number of groups named in text output, largest loss first. JSON output lists all groups.
const GROUPS_NAMED_MAX: usize = 20;

/// A work queue, a stream or a group at one moment.
#[derive(Debug)]
pub(crate) struct Contents {
    source: Source,
    queue: Queue,
    pub(crate) stats: QueueStats,
    /// The groups of a stream that the user may watch.
    groups: Vec<Group>,
}

/// What one work queue, stream or group loses.
#[derive(Debug)]
pub(crate) struct Loss {
    source: Source,
    messages: Count,
    /// For each group, its name and how many of the deleted messages it has not finished.
    groups: Vec<(String, Count)>,
    /// The number of groups that the user has no right to watch.
    hidden_groups: usize,
    /// If set, the messages are deleted only once this holds, such as `it is unused for 1h`.
    condition: Option<String>,
    /// Whether the leader deletes the messages after the command has ended.
    is_later: bool,
}

/// Shows a dry run, or asks the person who typed the command. Returns whether to carry it out.
pub(crate) async fn confirm(context: &Context, consent: Consent, losses: &[Loss]) -> Result<bool> {
    if consent.dry_run {
        return dry_run(context, losses).map(|()| false);
    }
    if let Some(text) = forecast(losses)
        && needs_forecast(consent)
        && !consent::ask(context, format!("{text}\ncontinue?")).await?
    {
        return Err(Failure::Refused("nothing was changed".to_owned()));
    }
    Ok(true)
}

pub(crate) fn dry_run(context: &Context, losses: &[Loss]) -> Result {
    let text = forecast(losses).unwrap_or_else(|| "no message would be deleted".to_owned());
    let object = json!({ "dry_run": true, "losses": json(losses) });
    context.done(&format!("{text}\nnothing was changed"), &object)
}

/// Whether the losses must be computed in advance, for a dry run or a confirmation prompt.
pub(crate) fn needs_forecast(consent: Consent) -> bool {
    consent.dry_run || (!consent.yes && consent::is_typed())
}

/// What would be lost, if anything.
pub(crate) fn forecast(losses: &[Loss]) -> Option<String> {
    let texts = not_empty(losses).map(|loss| loss.in_words(false));
    texts.reduce(|one, other| format!("{one}\n{other}"))
}

/// Says what was lost as a side effect.
pub(crate) fn tell(context: &Context, losses: &[Loss]) {
    for loss in not_empty(losses).filter(|_| !context.show.is_json()) {
        show::remark(&loss.in_words(true));
    }
}

/// Prints only the losses per group, for callers that have already printed the total number of messages.
pub(crate) fn tell_groups(context: &Context, losses: &[Loss]) {
    for loss in not_empty(losses).filter(|_| !context.show.is_json()) {
        for line in loss.group_lines(true) {
            show::remark(&line);
        }
    }
}

pub(crate) fn json(losses: &[Loss]) -> Value {
    not_empty(losses).map(Loss::json).collect()
}

fn not_empty(losses: &[Loss]) -> impl Iterator<Item = &Loss> {
    losses.iter().filter(|loss| loss.messages.0 > 0)
}

impl Contents {
    /// Reads the contents before a command changes them. `None` if that is not allowed: the command's own refusal then names the missing right.
    pub(crate) async fn before(
        context: &Context,
        source: &Source,
        consent: Consent,
    ) -> Result<Option<Self>> {
        match Self::of(context, source).await {
            Ok(contents) => Ok(Some(contents)),
            Err(error) if error.is(Reason::NotAllowed) && !consent.dry_run => Ok(None),
            Err(error) => Err(Failure::before_change(error)),
        }
    }

    async fn of(context: &Context, source: &Source) -> Result<Self, Error> {
        let client = &context.client;
        if !source.group.is_empty() {
            return Ok(Self::from(&source.calls(client).get().await?));
        }
        let queue = client.get_queue(&source.queue).await?;
        let groups = match queue.stream {
            Some(_) => client.list_groups(&source.queue).await?,
            None => Vec::new(),
        };
        let stats = client.queue_stats(&source.queue).await?;
        Ok(Self {
            source: source.clone(),
            queue,
            stats,
            groups,
        })
    }

    /// The loss if the queue, stream or group is deleted.
    pub(crate) fn deleted(&self) -> Loss {
        self.with_all_kept(self.stats.kept + self.stats.held_back + unfinished(&self.stats))
    }

    /// The loss if the queue or stream is purged.
    pub(crate) fn purged(&self, include_delayed: bool) -> Loss {
        let delayed = if include_delayed {
            self.stats.delayed
        } else {
            0
        };
        self.with_all_kept(self.stats.kept + self.stats.ready + delayed)
    }

    /// The loss if `found` delayed messages are cancelled, plus up to `unchecked` more. No group has received them yet.
    pub(crate) fn cancelled(&self, found: u64, unchecked: u64) -> Loss {
        let count = match unchecked.min(self.stats.delayed.saturating_sub(found)) {
            0 => Count::exact(found),
            more => Count(found + more, Precision::AtMost),
        };
        self.loss(count, std::iter::repeat(count))
    }

    /// The loss of `messages` messages, including all that a stream keeps. Any others are delayed, so no group has got them yet.
    pub(crate) fn with_all_kept(&self, messages: u64) -> Loss {
        let kept = self.stats.kept;
        let groups = self.groups.iter().map(|group| {
            let finished = kept.saturating_sub(unfinished(&group.stats.unwrap_or_default()));
            Count::exact(messages.saturating_sub(finished))
        });
        self.loss(Count::exact(messages), groups)
    }

    /// `unfinished` has a count for each of `self.groups`.
    fn loss(&self, messages: Count, unfinished: impl IntoIterator<Item = Count>) -> Loss {
        let names = self.groups.iter().map(|group| group.name.clone());
        let mut groups: Vec<(String, Count)> = names.zip(unfinished).collect();
        groups.sort_by_key(|(_, count)| std::cmp::Reverse(count.0));
        let all = self.queue.stream.as_ref().map_or(0, |stream| stream.groups);
        Loss {
            source: self.source.clone(),
            messages,
            hidden_groups: (all as usize).saturating_sub(groups.len()),
            groups,
            condition: None,
            is_later: false,
        }
    }
}

impl From<&Group> for Contents {
    fn from(group: &Group) -> Self {
        let stats = group.stats.unwrap_or_default();
        Self {
            source: group.into(),
            queue: show::group::as_queue(group),
            stats,
            groups: Vec::new(),
        }
    }
}

impl Loss {
    /// The loss of messages that the user has chosen.
    pub(crate) fn chosen(source: &Source, messages: u64) -> Self {
        Self {
            source: source.clone(),
            messages: Count::exact(messages),
            groups: Vec::new(),
            hidden_groups: 0,
            condition: None,
            is_later: false,
        }
    }

    fn in_words(&self, is_done: bool) -> String {
        let (source, count) = (&self.source, self.messages);
        let kind = if source.group.is_empty() {
            ""
        } else {
            "unfinished "
        };
        let messages = format!("{} {kind}message{}", shown(count), plural(count.0));
        let mut lines = vec![match (&self.condition, is_done) {
            (Some(condition), _) => format!(
                "{source} {} be deleted with its {messages} once {condition}",
                if is_done { "will" } else { "would" },
            ),
            (None, true) if self.is_later => format!("{messages} will be deleted from {source}"),
            (None, true) => format!("{messages} deleted from {source}"),
            (None, false) => format!("{messages} would be deleted from {source}"),
        }];
        lines.extend(self.group_lines(is_done));
        lines.join("\n")
    }

    fn group_lines(&self, is_done: bool) -> Vec<String> {
        let has = if is_done && !self.is_later {
            "had"
        } else {
            "has"
        };
        let named = self.groups.iter().take(GROUPS_NAMED_MAX);
        let named = named.map(|(name, count)| match (show::name(name), count.0) {
            (name, 0) => {
                format!("  group `{name}` {has} none of them left to do, but loses their replay")
            }
            (name, _) => format!(
                "  group `{name}` {has} not finished {} of them",
                shown(*count)
            ),
        });
        let others = [
            (
                self.groups.len().saturating_sub(GROUPS_NAMED_MAX),
                "--output json lists",
            ),
            (self.hidden_groups, "you may not watch"),
        ];
        let others = others.into_iter().filter(|(count, _)| *count > 0);
        let others = others.map(|(count, why)| {
            let count = count as u64;
            format!("  and {} that {why}", count_of(count, "group"))
        });
        named.chain(others).collect()
    }

    fn json(&self) -> Value {
        let groups = self.groups.iter().map(|(name, count)| {
            json!({ "group": name, "unfinished": count.0, "exact": count.1 == Precision::Exact })
        });
        json!({
            "queue": self.source.queue,
            "group": Some(&self.source.group).filter(|group| !group.is_empty()),
            "messages": self.messages.0,
            "exact": self.messages.1 == Precision::Exact,
            "groups": groups.collect::<Value>(),
            "hidden_groups": self.hidden_groups,
            "when_unused": self.condition.is_some(),
        })
    }
}

fn shown(Count(count, precision): Count) -> String {
    let prefix = match precision {
        Precision::Exact => "",
        Precision::About => "about ",
        Precision::AtMost => "up to ",
    };
    format!("{prefix}{}", show_count(count))
}

/// Prints how many messages the groups missed because of retention or a purge (their `cut` count), if any.
pub(crate) fn tell_cut(groups: &[Group]) {
    let cut = |group: &Group| group.stats.map_or(0, |stats| stats.cut);
    let losing: Vec<&Group> = groups.iter().filter(|group| cut(group) > 0).collect();
    let (who, count) = match losing[..] {
        [] => return,
        [group] => (Source::from(group).to_string(), cut(group)),
        _ => (
            format!("{} groups", show_count(losing.len() as u64)),
            losing.iter().copied().map(cut).sum(),
        ),
    };
    show::remark(&format!(
        "{who} missed {}, which retention or a purge deleted first",
        count_of(count, "message")
    ));
}
