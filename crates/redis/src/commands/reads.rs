//! `XREAD` and `XREADGROUP`, which read several streams and may block.

use std::time::Duration;

use ticketrail_broker::{Action, Answer, GroupAction, Operation, READ_MESSAGES_MAX, Wanted};
use ticketrail_core::TimedOffset;
use ticketrail_core::command::ConsumerAction;

use super::arguments::{Arguments, timeout};
use super::groups::Group;
use super::plan::{Parsed, Plan, Step, Wait, on};
use super::{ids, streams};
use crate::error::Error;
use crate::limits::ELEMENTS_MAX;
use crate::reply::{Form, Reply};

const IN_XREADGROUP: &str = " in XREADGROUP with GROUP option";

/// A stream, and the place from which it is read. `None` stands for `$` or `>`: what is new.
type Source = (String, Option<TimedOffset>);

#[derive(Default)]
struct Options {
    count: Option<u64>,
    blocks: bool,
    timeout: Option<Duration>,
    /// The names of the group and the consumer.
    member: Option<(String, String)>,
    acknowledge: bool,
}

impl Options {
    /// The entries to read of each stream. A reader goes on behind the last that it got, so it loses nothing by a shorter reply.
    fn count_for(&self, sources: &[Source]) -> u64 {
        let count_max = READ_MESSAGES_MAX / sources.len() as u64;
        self.count.unwrap_or(count_max).min(count_max)
    }
}

pub(super) fn read(arguments: &mut Arguments<'_>, in_group: bool) -> Parsed {
    let mut options = options(arguments, in_group)?;
    if !arguments.rest.len().is_multiple_of(2) {
        return Err(Error::invalid(
            "Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.",
        ));
    }
    if in_group && options.member.is_none() {
        return Err(Error::invalid("Missing GROUP option for XREADGROUP"));
    }
    let names = arguments.names(arguments.rest.len() / 2)?;
    let sources = names.into_iter().zip(arguments.rest);
    let sources = sources.map(|(name, id)| Ok((name, place(id, in_group)?)));
    let sources = sources.collect::<Result<Vec<Source>, Error>>()?;
    match options.member.take() {
        Some(member) => read_as(member, sources, options, arguments.is_queued),
        None if options.blocks && sources.iter().any(|(_, from)| from.is_none()) => {
            read_from_the_end(sources, options)
        }
        None => read_alone(sources, &options),
    }
}

/// Reads the options, up to the word `STREAMS`.
fn options(arguments: &mut Arguments<'_>, in_group: bool) -> Result<Options, Error> {
    let only_in_group = |option: &str| match in_group {
        true => Ok(()),
        false => Err(Error::invalid(format_args!(
            "The {option} option is only supported by XREADGROUP. You called XREAD instead."
        ))),
    };
    let mut options = Options::default();
    while !arguments.option("streams", 1) {
        if arguments.option("count", 1) {
            let count = arguments.integer()?;
            options.count = (count > 0).then_some(count as u64);
        } else if arguments.option("block", 1) {
            let ms = arguments.at_least(i64::MIN, "timeout is not an integer or out of range")?;
            (options.blocks, options.timeout) = (!arguments.is_queued, timeout(ms)?);
        } else if arguments.option("group", 2) {
            only_in_group("GROUP")?;
            options.member = Some((arguments.name()?, arguments.name()?));
        } else if arguments.flag("noack") {
            only_in_group("NOACK")?;
            options.acknowledge = true;
        } else {
            return Err(Error::SYNTAX);
        }
    }
    Ok(options)
}

fn place(id: &[u8], in_group: bool) -> Result<Option<TimedOffset>, Error> {
    match (id, in_group) {
        (b"$", false) | (b">", true) => Ok(None),
        (b"$", true) => Err(Error::invalid(
            "The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, \
             or use the > ID to get new messages. The $ ID would just return an empty result set.",
        )),
        (b">", false) => Err(Error::invalid(
            "The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.",
        )),
        _ => Ok(Some(ids::after(ids::exact(id)?))),
    }
}

/// Finds out where the streams end now, and waits for what comes behind that.
fn read_from_the_end(mut sources: Vec<Source>, options: Options) -> Parsed {
    let open = sources.iter().filter(|(_, from)| from.is_none());
    let summaries = open.map(|(name, _)| on(name, Action::Summarize)).collect();
    Ok(Plan::After(
        summaries,
        Box::new(move |answers| {
            for (_, from) in sources.iter_mut().filter(|(_, from)| from.is_none()) {
                let last = answers.summary()?.and_then(|it| it.stream?.last);
                *from = Some(last.map_or(ids::FIRST, ids::after));
            }
            read_alone(sources, &options)
        }),
    ))
}

fn read_alone(sources: Vec<Source>, options: &Options) -> Parsed {
    let count = options.count_for(&sources);
    let (mut reads, mut wanted) = (Vec::new(), Vec::new());
    for (stream, from) in sources.iter().cloned() {
        let (from, last) = (from.unwrap_or(TimedOffset::MAX), TimedOffset::MAX);
        reads.push(streams::read(&stream, from..=last, false, Some(count)));
        wanted.push(Wanted::Message { stream, from });
    }
    let attempt = Step::new(reads, move |answers| {
        let mut found = Vec::new();
        for (name, _) in &sources {
            if let entries @ Some(_) = answers.messages()?.filter(|it| !it.located().is_empty()) {
                found.push((Reply::text(name.clone()), Reply::all(entries, Form::Entry)));
            }
        }
        Ok(by_stream(found))
    });
    Ok(match options.blocks {
        true => Plan::Wait(Box::new(Wait {
            attempt,
            probe: None,
            wanted,
            timeout: options.timeout,
        })),
        false => Plan::Step(attempt),
    })
}

fn read_as(
    (name, consumer): (String, String),
    sources: Vec<Source>,
    options: Options,
    is_queued: bool,
) -> Parsed {
    let count = options.count_for(&sources).min(ELEMENTS_MAX.into()) as u32;
    let (mut groups, mut actions) = (Vec::new(), Vec::new());
    for (stream, from) in sources {
        let (name, acknowledge) = (name.clone(), options.acknowledge);
        groups.push(Group { stream, name });
        actions.push(match from {
            Some(from) => ConsumerAction::Reread { from, count },
            None => ConsumerAction::Read { count, acknowledge },
        });
    }
    let is_history: Vec<_> = actions.iter().map(is_reread).collect();
    let blocks = options.blocks && !is_history.contains(&true);
    let reads = groups.iter().zip(actions);
    let reads = reads.map(|(group, action)| group.acting(&consumer, action));
    let attempt = deliver(reads.collect(), groups.clone(), is_history);
    let plan = match blocks {
        true => wait_in(&groups, &consumer, attempt, options.timeout),
        false => Plan::Step(attempt),
    };
    Ok(match groups.len() == 1 || is_queued {
        true => plan,
        false => if_all_exist(groups, plan),
    })
}

fn is_reread(action: &ConsumerAction) -> bool {
    matches!(action, ConsumerAction::Reread { .. })
}

/// A stream whose history is read is in the reply even without entries.
fn deliver(reads: Vec<Operation>, groups: Vec<Group>, is_history: Vec<bool>) -> Step {
    Step::new(reads, move |answers| {
        let (mut found, mut has_entries, mut failure) = (Vec::new(), false, None);
        for (group, is_history) in groups.iter().zip(&is_history) {
            match group.answer(answers, IN_XREADGROUP) {
                Ok(Answer::Held { messages, .. }) => {
                    let is_empty = messages.located().is_empty();
                    has_entries |= !is_empty;
                    if *is_history || !is_empty {
                        let entries = Reply::all(Some(messages), Form::PendingEntry);
                        found.push((Reply::text(group.stream.clone()), entries));
                    }
                }
                other => _ = failure.get_or_insert(other.err().unwrap_or(Error::WRONG_ANSWER)),
            }
        }
        // What one stream has delivered must reach the client. The next call reports the error of the other.
        match failure {
            Some(error) if !has_entries => Err(error),
            _ => Ok(by_stream(found)),
        }
    })
}

fn wait_in(groups: &[Group], consumer: &str, attempt: Step, timeout: Option<Duration>) -> Plan {
    // This finds no entry and creates no consumer, but records that a known one is there.
    let nothing = ConsumerAction::Reread {
        from: TimedOffset::MAX,
        count: 1,
    };
    let probes = groups.iter().map(|it| it.acting(consumer, nothing.clone()));
    let probe = deliver(probes.collect(), groups.into(), vec![false; groups.len()]);
    let wanted = groups.iter().cloned().map(|group| Wanted::Delivery {
        stream: group.stream,
        group: group.name,
    });
    Plan::Wait(Box::new(Wait {
        attempt,
        probe: Some(probe),
        wanted: wanted.collect(),
        timeout,
    }))
}

/// Redis takes from no stream if one lacks the group.
fn if_all_exist(groups: Vec<Group>, plan: Plan) -> Plan {
    let nothing = GroupAction::ListPending {
        range: ids::NONE,
        consumer: None,
        idle_min: Duration::ZERO,
        count: 1,
    };
    Plan::After(
        groups.iter().map(|it| it.on(nothing.clone())).collect(),
        Box::new(move |answers| {
            for group in &groups {
                match group.answer(answers, IN_XREADGROUP) {
                    Err(error) if !error.is_denial() => return Err(error),
                    _ => {}
                }
            }
            Ok(plan)
        }),
    )
}

fn by_stream(found: Vec<(Reply, Reply)>) -> Reply {
    match found.is_empty() {
        true => Reply::NullArray,
        false => Reply::Pairs(found),
    }
}
