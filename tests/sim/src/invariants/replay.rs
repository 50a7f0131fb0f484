//! The committed log, replayed through the naive model: the same answers and events. So in committed
//! order a message has one holder, a stale token changes nothing, a retry is stored once, counts of
//! deliveries are exact, a dead letter is in one place, and a message is in each queue that its exchange leads to.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::limits::DEFAULT_NAMESPACE;
use ticketrail_core::{
    Command, Destination, Entry, Event, GivenUp, MessageId, Outcome, QueueId, Rejection,
};

use super::{DeadLetters, Violation};
use ticketrail_model::{Model, normal};

/// The model, as far as the log was seen.
#[derive(Default)]
pub struct Replay {
    model: Model,
    dead_letters: DeadLetters,
    places: BTreeMap<&'static str, u64>,
    gone: Gone,
}

/// What entries did that may remove messages which nobody settled. Dead letters count as in the queue that took them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Gone {
    /// Messages that are not there any more, and the queues that took them.
    pub removed: Vec<(MessageId, QueueId)>,
    /// Messages that were published by such an entry, and in how many queues they are after it.
    pub published: Vec<(MessageId, u32)>,
}

impl Replay {
    /// Nothing was seen. Messages move between these queues.
    #[must_use]
    pub fn new(dead_letters: DeadLetters) -> Self {
        Self {
            model: Model::new(),
            dead_letters,
            places: BTreeMap::new(),
            gone: Gone::default(),
        }
    }

    /// The next entry, and what a node made of it.
    ///
    /// # Errors
    /// The model makes something else of it.
    pub fn next(
        &mut self,
        index: u64,
        entry: &Entry,
        outcomes: &[Outcome],
        events: &[Event],
    ) -> Result<(), Violation> {
        let may_remove = entry.commands.iter().any(removes) || events.iter().any(is_dropped);
        let is_looked_into = may_remove || outcomes.iter().any(is_cycle);
        let before = is_looked_into.then(|| Before {
            model: self.model.clone(),
            index,
            entry,
        });
        let (model_outcomes, model_events) = self.model.apply(index, entry);
        if let Some(before) = before.as_ref().filter(|_| may_remove) {
            self.note_gone(&before.model, outcomes);
        }
        for (place, times) in self.model.take_places() {
            *self.places.entry(place).or_default() += times;
        }
        let one_form = |outcomes: &[Outcome]| -> Vec<Outcome> {
            outcomes.iter().map(normal::outcome).collect()
        };
        let (model, core) = (one_form(&model_outcomes), one_form(outcomes));
        for (place, (model, core)) in model.iter().zip(&core).enumerate() {
            let is_other_way = |before: &Before<'_>| before.is_other_way(place, model, core);
            let command = &entry.commands[place];
            // The model has no pages, which change no other answer.
            let is_page = matches!(command, Command::PageIndex(_));
            if model != core && !is_page && !before.as_ref().is_some_and(is_other_way) {
                return Err(format!(
                    "entry {index}, command {place} {command:?} is answered {core:?}, where the model says {model:?}"
                ));
            }
        }
        let (model, core) = (normal::events(&model_events), normal::events(events));
        if model != core {
            return Err(format!(
                "the events of entry {index} are {core:?}, where the model has {model:?}"
            ));
        }
        Ok(())
    }

    fn note_gone(&mut self, before: &Model, outcomes: &[Outcome]) {
        let (before, after) = (self.messages(before), self.messages(&self.model));
        self.gone.removed.extend(before.difference(&after));
        for id in outcomes.iter().flat_map(published) {
            let queues = after.range((id, QueueId(0))..=(id, QueueId(u64::MAX)));
            let queues = u32::try_from(queues.count()).unwrap_or(u32::MAX);
            self.gone.published.push((id, queues));
        }
    }

    /// The messages of all queues, each by the queue that took it.
    fn messages(&self, model: &Model) -> BTreeSet<(MessageId, QueueId)> {
        let queues = model.queues.values();
        let messages = queues.flat_map(|queue| {
            let taker = self.dead_letters.taker(queue.id);
            let messages = queue.messages.iter();
            messages.map(move |message| (message.id, taker))
        });
        messages.collect()
    }

    /// What is gone since this was last asked: a queue was purged or deleted, letters were deleted, delayed messages cancelled,
    /// something expired, or a full queue pushed it out. What a client settled meanwhile is among it.
    pub fn take_gone(&mut self) -> Gone {
        std::mem::take(&mut self.gone)
    }

    /// How often each noteworthy place was reached.
    #[must_use]
    pub fn reached(&self, place: &str) -> u64 {
        self.places.get(place).copied().unwrap_or_default()
    }
}

/// Whether an owner may remove messages by a command.
fn removes(command: &Command) -> bool {
    matches!(
        command,
        Command::PurgeQueue(_)
            | Command::DeleteQueue(_)
            | Command::CancelDelayed(_)
            | Command::AdvanceJob(_)
    )
}

fn is_dropped(event: &Event) -> bool {
    matches!(
        event,
        Event::GivenUp {
            fate: GivenUp::Dropped,
            ..
        }
    )
}

/// Messages that were stored.
fn published(outcome: &Outcome) -> impl Iterator<Item = MessageId> {
    let accepted = match outcome {
        Outcome::Published { accepted, .. } => accepted.as_slice(),
        _ => &[],
    };
    let new = accepted.iter().filter(|range| !range.duplicate);
    new.flat_map(|range| {
        let first = range.first_message_id.0;
        (first..first + u64::from(range.count)).map(MessageId)
    })
}

fn is_cycle(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Rejected(Rejection::RoutingCycle { .. }))
}

/// An entry and the model before it: what only a look between two of its commands can tell.
struct Before<'a> {
    model: Model,
    index: u64,
    entry: &'a Entry,
}

impl Before<'_> {
    /// The model with so many commands of the entry.
    fn with(&self, commands: usize) -> Model {
        let mut model = self.model.clone();
        let first = Entry {
            stamps: self.entry.stamps,
            commands: self.entry.commands[..commands].to_vec(),
            acts: Vec::new(),
        };
        model.apply(self.index, &first);
        model
    }

    /// Whether two refusals tell two ways on which messages would come round: where there are many, any may be told.
    fn is_other_way(&self, place: usize, model: &Outcome, core: &Outcome) -> bool {
        let (
            Outcome::Rejected(Rejection::RoutingCycle { through: known }),
            Outcome::Rejected(Rejection::RoutingCycle { through: told }),
        ) = (model, core)
        else {
            return false;
        };
        let model = self.with(place);
        let have_same_ends = known.first() == told.first() && known.last() == told.last();
        have_same_ends
            && told
                .windows(2)
                .all(|pair| leads(&model, &pair[0], &pair[1]))
    }
}

/// Whether one exchange leads to another one.
fn leads(model: &Model, from: &str, to: &str) -> bool {
    let Some(from) = model.exchange(DEFAULT_NAMESPACE, from) else {
        return false;
    };
    let is_alternate = from.settings.alternate_exchange.as_deref() == Some(to);
    let to = Destination::Exchange(to.to_owned());
    is_alternate || from.bindings.iter().any(|binding| binding.to == to)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use ticketrail_core::command::{
        Bootstrap, CreateBinding, CreateExchange, CreateQueue, DeleteQueue, Publish, PublishRun,
        SetVersion, Timing,
    };
    use ticketrail_core::limits::PRIORITY_DEFAULT;
    use ticketrail_core::{
        Binding, BindingRule, ExchangeSettings, ExchangeType, QueueSettings, STATE_VERSION, Stamps,
        State,
    };

    use super::*;

    /// The core and its replay.
    struct Replayed {
        core: State,
        replay: Replay,
    }

    impl Replayed {
        /// Both know these exchanges, all of them fanouts, and these ways between them.
        fn new(exchanges: &[&str], ways: &[(&str, &str)]) -> Self {
            let mut new = Self {
                core: State::new(),
                replay: Replay::new(DeadLetters::default()),
            };
            let bootstrap = Bootstrap {
                cluster_id: 1,
                hash_seed: 2,
            };
            let version = STATE_VERSION;
            let mut commands = vec![
                Command::Bootstrap(bootstrap),
                Command::SetVersion(SetVersion { version }),
            ];
            commands.extend(exchanges.iter().map(|name| exchange(name)));
            let to_exchange = |to: &str| Destination::Exchange(to.to_owned());
            commands.extend(ways.iter().map(|(from, to)| binding(from, to_exchange(to))));
            new.entry(commands);
            new
        }

        /// Both apply an entry and agree; the answer to its last command.
        fn entry(&mut self, commands: Vec<Command>) -> Outcome {
            let (index, entry) = self.next(commands);
            let applied = self.core.apply(index, &entry, &()).unwrap();
            let (outcomes, events) = (&applied.outcomes, &applied.events);
            self.replay.next(index, &entry, outcomes, events).unwrap();
            outcomes.last().unwrap().clone()
        }

        fn next(&self, commands: Vec<Command>) -> (u64, Entry) {
            let stamps = Stamps::default();
            (
                self.core.applied_index() + 1,
                Entry {
                    stamps,
                    commands,
                    acts: Vec::new(),
                },
            )
        }
    }

    fn exchange(name: &str) -> Command {
        Command::CreateExchange(CreateExchange {
            namespace: DEFAULT_NAMESPACE.to_owned(),
            exchange: name.to_owned(),
            settings: ExchangeSettings {
                kind: ExchangeType::Fanout,
                ..ExchangeSettings::default()
            },
        })
    }

    fn binding(exchange: &str, to: Destination) -> Command {
        Command::CreateBinding(CreateBinding {
            namespace: DEFAULT_NAMESPACE.to_owned(),
            binding: Binding {
                exchange: exchange.to_owned(),
                to,
                rule: BindingRule::default(),
            },
        })
    }

    #[test]
    fn what_an_entry_removes_is_told_for_its_queue_also_where_it_was_just_published() {
        let mut replayed = Replayed::new(&["all"], &[]);
        let queues = ["kept", "deleted"];
        let create = |name: &str| {
            Command::CreateQueue(CreateQueue {
                namespace: DEFAULT_NAMESPACE.to_owned(),
                queue: name.to_owned(),
                settings: QueueSettings::default(),
            })
        };
        let bind = |name: &str| binding("all", Destination::Queue(name.to_owned()));
        replayed.entry(queues.map(create).to_vec());
        replayed.entry(queues.map(bind).to_vec());
        let publish = Command::Publish(Publish {
            namespace: DEFAULT_NAMESPACE.to_owned(),
            producer: None,
            atomic: true,
            runs: vec![PublishRun {
                exchange: "all".to_owned(),
                routing_key: String::new(),
                priority: PRIORITY_DEFAULT,
                count: 1,
                bytes: 1,
                mandatory: true,
                timing: Timing::default(),
                options: Default::default(),
            }],
            takes: None,
            request: None,
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: ticketrail_core::UserId::ANONYMOUS,
        });
        let delete = Command::DeleteQueue(DeleteQueue {
            namespace: DEFAULT_NAMESPACE.to_owned(),
            queue: "deleted".to_owned(),
            if_empty: false,
            if_unused: false,
            ignores_leased: false,
        });
        replayed.entry(vec![publish.clone()]);
        assert_eq!(replayed.replay.take_gone(), Gone::default());
        replayed.entry(vec![publish, delete]);
        let gone = replayed.replay.take_gone();
        assert_eq!(gone.removed, [(MessageId(1), QueueId(2))]);
        assert_eq!(gone.published, [(MessageId(2), 1)]);
    }

    #[test]
    fn of_many_ways_round_any_may_be_told_and_nothing_else() {
        let ways = [("a", "b"), ("b", "d"), ("a", "c"), ("c", "d")];
        let mut replayed = Replayed::new(&["a", "b", "c", "d"], &ways);
        let back = binding("d", Destination::Exchange("a".to_owned()));
        let told = replayed.entry(vec![back.clone()]);
        assert!(is_cycle(&told), "{told:?}");
        let mut is_taken = |through: &[&str]| {
            let (index, entry) = replayed.next(vec![back.clone()]);
            let through = through.iter().map(|name| (*name).to_owned()).collect();
            let told = Outcome::Rejected(Rejection::RoutingCycle { through });
            replayed.replay.next(index, &entry, &[told], &[]).is_ok()
        };
        assert!(is_taken(&["a", "b", "d"]));
        assert!(is_taken(&["a", "c", "d"]));
        assert!(!is_taken(&["a", "d"]));
        assert!(!is_taken(&["a", "b"]));
    }
}
