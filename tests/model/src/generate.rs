//! Random entries, made with a look at the model so that the interesting happens often.
//!
//! Each episode draws its own habits (which commands, how often, how much is wrong), since what
//! is drawn evenly never goes far in any direction.

mod archive;
mod claims;
mod exchanges;
mod filters;
mod keys;
mod labels;
mod leases;
mod letters;
mod memberships;
mod messages;
mod names;
mod partitions;
mod policies;
mod producers;
mod queues;
mod rabbitmq;
mod redis;
pub(crate) mod run_options;
mod schedules;
mod service_bus;
mod shards;
mod sqs;
mod statuses;
mod streams;
mod tls;
mod transactional;
mod transactions;
mod users;
pub mod wild;
mod wild_kafka;
mod wild_keys;
mod wild_labels;
mod wild_letters;
mod wild_rabbitmq;
mod wild_redis;
mod wild_routing;
mod wild_statuses;
mod wild_streams;
mod wild_transactional;
mod wild_users;

use ticketrail_core::command::{
    Bootstrap, Command, CreateNamespace, DeleteNamespace, DeleteQueue, Entry, PurgeQueue,
    PurgeRest, SetVersion, Stamps,
};
use ticketrail_core::event::Event;
use ticketrail_core::outcome::Outcome;
use ticketrail_core::{
    Fence, LeaseTime, Offset, ProducerId, QueueId, STATE_VERSION, WallTime, limits,
};

use self::keys::KeyHabits;
use super::dice::Dice;
use super::state::{Model, Queue};

/// What can be drawn; the order is that of [`Habits::weights`].
const KINDS: usize = 22;
const WEIGHTS: [u64; KINDS] = [
    1, 1, 1, 12, 8, 3, 3, 4, 60, 30, 14, 5, 8, 70, 2, 2, 20, 5, 12, 3, 3, 1,
];

/// One in so many episodes has large batches and long queues, and is short.
const HEAVY_EVERY: u64 = 40;

/// One in so many episodes has streams.
const STREAMS_EVERY: u64 = 3;

/// Of five episodes, so many have keys, deduplication ids and transactions.
const KEYS_OF_FIVE: u64 = 2;

/// One in so many episodes has users, an audit log and quotas. None of them is heavy.
const USERS_EVERY: u64 = 8;

/// Of eleven episodes, so many have what clients of RabbitMQ need.
const RABBITMQ_OF_ELEVEN: u64 = 4;

/// Of thirteen episodes, so many have what clients of Redis need.
const REDIS_OF_THIRTEEN: u64 = 4;

/// Of seventeen episodes, so many have results, cancellations and schedules.
const STATUSES_OF_SEVENTEEN: u64 = 7;

/// Of nineteen episodes, so many have what clients of SQS need.
const SQS_OF_NINETEEN: u64 = 4;

/// Of twenty-three episodes with streams, so many have what clients of Kafka need.
const KAFKA_OF_TWENTY_THREE: u64 = 11;

/// Of twenty-nine of those, so many have transactional producers and compaction. Half of them have little else.
const GAPS_OF_TWENTY_NINE: u64 = 21;

/// One in so many episodes has policies.
const POLICIES_EVERY: u64 = 7;

/// What an episode is like.
#[derive(Clone, Debug)]
struct Habits {
    /// Chances of the kinds of commands.
    weights: [u64; KINDS],
    /// One in so many details is wrong on purpose.
    wrong: u64,
    /// Largest usual publish.
    batch: u64,
    /// Messages in all queues together beyond which publishing rests.
    backlog: usize,
    /// Most commands of an entry.
    commands: u64,
    /// How time goes: 0 slow, 1 from deadline to deadline, 2 as fast as an entry allows.
    pace: u64,
    /// Sessions, producers and names to choose from.
    names: u64,
    /// Consumers that never settle what they hold: the sessions up to this one.
    hung: u64,
    /// One in so many settles is of what the last entry granted, all of it acknowledged.
    at_once: u64,
    /// Priorities of messages, of which one in so many is another than the usual one.
    levels: u64,
    /// One in so many consumers has a priority, and one in so many a bound of bytes.
    choosy: u64,
    /// One in so many queues has a single active consumer.
    single: u64,
    /// One in so many queues and messages has a time.
    timed: u64,
    /// One in so many queues has a limit.
    limited: u64,
    /// One in so many queues sends its dead letters to an exchange.
    through: u64,
    /// One in so many consumers has a queue of its own.
    exclusive: u64,
    /// One in so many queues ends when nobody uses it.
    fleeting: u64,
    /// The newest version is in force from the beginning.
    newest: bool,
    /// Some queues are streams, which have groups.
    streams: bool,
    /// Sessions have modes, and most queues and exchanges follow RabbitMQ's rules.
    rabbitmq: bool,
    /// There are lists and named consumers.
    redis: bool,
    /// Most queues keep results, and there are cancellations and schedules.
    statuses: bool,
    /// Many queues delay their messages, or grant none alone.
    sqs: bool,
    /// Streams have partitions and record batches, and groups have members and positions.
    kafka: bool,
    /// With `kafka`: producers have transactions, and the leader removes messages from streams.
    gaps: bool,
    /// With `gaps`: little else happens, and mostly in one stream.
    mostly_gaps: bool,
    /// Policies give settings to queues.
    policies: bool,
    /// Messages have keys and deduplication ids, and there are transactions.
    keys: Option<KeyHabits>,
}

/// What may be left over of a purge of one of the first queues.
fn purge_rest(dice: &mut Dice) -> PurgeRest {
    PurgeRest {
        queue: QueueId(dice.below(6)),
        below: Offset(dice.below(60)),
    }
}

/// Makes the entries of one episode.
#[derive(Debug)]
pub struct Generator {
    dice: Dice,
    habits: Habits,
    /// Leases that were once granted, the last ones.
    history: Vec<(QueueId, Offset, Fence)>,
    /// How many of them the last entry granted.
    fresh: usize,
    /// Producer ids that were once offered.
    openers: Vec<ProducerId>,
    /// Ticks that are still to be slept.
    asleep: u32,
    attempts: u64,
    bootstrapped: bool,
    /// Labels have dice of their own, so that a seed draws all else as it did before there were any.
    label_dice: Dice,
    /// So have reasons, and what operators do to single messages.
    message_dice: Dice,
    /// So has the TLS policy.
    tls_dice: Dice,
    /// And the archive.
    archive_dice: Dice,
    /// And the shards.
    shard_dice: Dice,
    /// So have users, in the episodes that have any.
    user_dice: Option<Dice>,
}

impl Generator {
    /// The episode of a seed.
    pub fn new(seed: u64) -> Self {
        let mut dice = Dice::new(seed);
        let mut weights = WEIGHTS;
        for weight in &mut weights {
            *weight *= *dice.pick(&[0, 1, 1, 2, 4]);
        }
        // Without queues, messages and leases there is nothing to see.
        for needed in [3, 8, 13] {
            weights[needed] = weights[needed].max(WEIGHTS[needed]);
        }
        let heavy = seed.is_multiple_of(HEAVY_EVERY);
        if heavy {
            // Large receives that expire together, and producers that go far.
            (weights[7], weights[9], weights[10]) = (20, 60, 0);
        }
        let habits = Habits {
            weights,
            wrong: *dice.pick(if heavy { &[100] } else { &[8, 25, 25, 100] }),
            batch: *dice.pick(if heavy { &[200, 1_000] } else { &[2, 5, 5, 20] }),
            backlog: *dice.pick(if heavy {
                &[1_500, 3_000]
            } else {
                &[5, 20, 40, 80]
            }),
            commands: *dice.pick(&[1, 3, 8]),
            pace: if heavy { 2 } else { dice.below(3) },
            names: dice.between(2, 5),
            hung: *dice.pick(&[0, 0, 1, 2]),
            at_once: *dice.pick(&[4, 20, 100]),
            levels: *dice.pick(&[1, 2, 20, u64::MAX]),
            choosy: *dice.pick(&[1, 3, u64::MAX]),
            single: *dice.pick(&[2, 8, u64::MAX]),
            timed: *dice.pick(&[2, 5, 20, u64::MAX]),
            limited: *dice.pick(&[2, 5, u64::MAX]),
            through: *dice.pick(&[2, 8]),
            exclusive: *dice.pick(&[3, 12, u64::MAX]),
            fleeting: *dice.pick(&[3, 12, u64::MAX]),
            newest: !dice.one_in(4),
            streams: seed.is_multiple_of(STREAMS_EVERY),
            rabbitmq: seed % 11 < RABBITMQ_OF_ELEVEN,
            redis: seed % 13 < REDIS_OF_THIRTEEN,
            statuses: seed % 17 < STATUSES_OF_SEVENTEEN,
            sqs: seed % 19 < SQS_OF_NINETEEN,
            kafka: seed % 23 < KAFKA_OF_TWENTY_THREE,
            gaps: seed % 29 < GAPS_OF_TWENTY_NINE,
            mostly_gaps: seed % 29 < GAPS_OF_TWENTY_NINE / 2,
            policies: seed % POLICIES_EVERY == 3,
            // Heavy episodes differ in this, too.
            keys: ((seed + seed / HEAVY_EVERY) % 5 < KEYS_OF_FIVE)
                .then(|| KeyHabits::new(&mut dice)),
        };
        Self {
            dice,
            habits,
            history: Vec::new(),
            fresh: 0,
            openers: Vec::new(),
            asleep: 0,
            attempts: 0,
            bootstrapped: false,
            label_dice: Dice::new(!seed),
            message_dice: Dice::new(seed.rotate_left(32) ^ 1 << 63),
            shard_dice: Dice::new(seed.rotate_left(23) ^ 1 << 55),
            archive_dice: Dice::new(seed.rotate_left(21) ^ 1 << 57),
            tls_dice: Dice::new(seed.rotate_left(16) ^ 1 << 62),
            user_dice: (seed % USERS_EVERY == 1).then(|| Dice::new(seed.rotate_left(8) ^ 1 << 61)),
        }
    }

    /// The same episode with streams, or without any.
    #[must_use]
    pub fn having_streams(mut self, streams: bool) -> Self {
        self.habits.streams = streams;
        self
    }

    /// The same episode with keys, or without any.
    #[must_use]
    pub fn having_keys(mut self, keys: bool) -> Self {
        let habits = || {
            self.habits
                .keys
                .unwrap_or_else(|| KeyHabits::new(&mut self.dice))
        };
        self.habits.keys = keys.then(habits);
        self
    }

    /// Commands that make an episode; then everything starts anew with other habits.
    pub fn length(&self) -> u64 {
        if self.habits.batch > 100 { 600 } else { 1_500 }
    }

    /// How far the log's index moves to the next entry.
    pub fn index_gap(&mut self) -> u64 {
        if self.dice.one_in(10) {
            self.dice.between(1, 200)
        } else {
            1
        }
    }

    /// The next entry.
    pub fn entry(&mut self, model: &Model) -> Entry {
        let stamps = self.stamps(model);
        let stamps = self.near_a_cut(model, stamps);
        let mut commands = Vec::new();
        if self.asleep > 0 {
            self.asleep -= 1;
            return Entry {
                stamps,
                commands,
                acts: Vec::new(),
            };
        }
        if self.dice.one_in(400) {
            self.asleep = *self.dice.pick(&[10, 60, 320]);
        }
        if !self.bootstrapped && self.dice.one_in(2) {
            self.bootstrapped = true;
            commands.push(self.bootstrap(false));
            if self.habits.newest {
                let version = STATE_VERSION;
                commands.push(Command::SetVersion(SetVersion { version }));
            }
        }
        for _ in 0..self.dice.between(0, self.habits.commands) {
            let command = self.command(model);
            let command = self.with_reasons(command);
            for command in self.with_streams(model, command) {
                let command = self.with_keys(model, command);
                let command = self.with_newer_scalars(model, command);
                let command = self.with_sqs(model, command);
                for command in self.with_rabbitmq(model, command) {
                    commands.extend(self.with_labels(model, command));
                }
            }
            let operator = self.operator(model);
            commands.extend(operator.map(|command| self.with_keys(model, command)));
            commands.extend(self.redis(model));
            commands.extend(self.retime_or_reserve(model));
            commands.extend(self.service_bus(model));
        }
        self.add_statuses(model, &mut commands);
        commands.extend(self.tls_policy(model));
        commands.extend(self.archive(model));
        commands.extend(self.shards(model));
        commands.extend(self.policies(model));
        self.add_kafka(model, &mut commands);
        let acts = Vec::new();
        self.with_users(
            model,
            Entry {
                stamps,
                commands,
                acts,
            },
        )
    }

    /// Remembers what was leased, to be confused about it later.
    pub fn observe(&mut self, outcomes: &[Outcome], events: &[Event]) {
        let received = outcomes.iter().flat_map(|outcome| match outcome {
            Outcome::Received { grants } => grants.as_slice(),
            _ => &[],
        });
        let delivered = events.iter().filter_map(|event| match event {
            Event::Delivered { grant, .. } => Some(grant),
            _ => None,
        });
        self.fresh = 0;
        for grant in received.chain(delivered) {
            self.fresh += 1;
            let lease = (grant.queue, grant.first_offset, grant.first_fence);
            self.history.push(lease);
        }
        let too_many = self.history.len().saturating_sub(200);
        self.history.drain(..too_many);
    }

    fn wrong(&mut self) -> bool {
        self.dice.one_in(self.habits.wrong)
    }

    fn stamps(&mut self, model: &Model) -> Stamps {
        let now = model.lease_now.0;
        let next = model.next_deadline().map_or(now, |due| due.0);
        let lease = if self.asleep > 0 {
            now + limits::LEASE_STEP_MS_MAX
        } else {
            match (self.dice.below(20), self.habits.pace) {
                (0, _) => now.saturating_sub(self.dice.below(2_000)),
                (1, _) => u64::MAX,
                (2, _) => next.saturating_sub(1),
                (3..=8, 0) => now,
                (_, 0) => now + self.dice.below(40),
                (_, 1) => next,
                _ => now + limits::LEASE_STEP_MS_MAX,
            }
        };
        let wall = model.wall_now.0;
        let wall = match self.dice.below(300) {
            0 => wall + limits::PRODUCER_IDLE_MS,
            1 => wall + limits::PRODUCER_IDLE_MS - 1,
            2 => wall + 86_400_000,
            3..=12 => wall.saturating_sub(self.dice.below(10_000)),
            101..=130 => model.next_time().map_or(wall, |at| at.0),
            131..=140 => model.next_time().map_or(wall, |at| at.0.saturating_sub(1)),
            13..=100 => wall,
            _ => wall + self.dice.below(2_000),
        };
        Stamps {
            lease_now: LeaseTime(lease),
            wall_now: WallTime(wall),
        }
    }

    fn command(&mut self, model: &Model) -> Command {
        let total = self.habits.weights.iter().sum();
        let mut roll = self.dice.below(total);
        let mut kind = 0;
        while roll >= self.habits.weights[kind] {
            roll -= self.habits.weights[kind];
            kind += 1;
        }
        if model.version < 2 && [16, 19, 20, 21].contains(&kind) {
            // Nobody knows these commands yet.
            kind = 8;
        }
        match kind {
            0 => self.cluster(),
            1 => Command::CreateNamespace(CreateNamespace {
                namespace: self.namespace(),
            }),
            2 => Command::DeleteNamespace(DeleteNamespace {
                namespace: self.namespace(),
            }),
            3 => self.create_queue(model),
            4 => self.update_queue(model),
            5 => {
                let (namespace, queue) = self.some_queue(model);
                Command::DeleteQueue(DeleteQueue {
                    namespace,
                    queue,
                    if_empty: self.dice.one_in(2),
                    if_unused: false,
                    ignores_leased: false,
                })
            }
            6 => {
                let (namespace, queue) = self.some_queue(model);
                Command::PurgeQueue(PurgeQueue {
                    namespace,
                    queue,
                    include_delayed: self.dice.one_in(2),
                    include_parked: self.dice.one_in(4),
                    include_leased: false,
                    rest: self.dice.maybe(3, purge_rest),
                })
            }
            7 => self.open_producer(),
            8 if self.is_overfull(model) => self.thin_out(model),
            8 => self.publish(model),
            9 => self.receive(model),
            10 => self.attach(model),
            11 => self.set_prefetch(model),
            12 => self.detach(model),
            13 => self.settle(model),
            14 if self.dice.one_in(4) => self.known_node(),
            14 => self.node_booted(),
            15 => self.sessions_lost(model),
            16 => self.letters(model),
            17 => self.exchange(model),
            18 => self.binding(model),
            19 => self.cancel_delayed(model),
            20 => self.end_leases(model),
            _ => self.delete_producer(),
        }
    }

    fn is_overfull(&mut self, model: &Model) -> bool {
        let messages: usize = model.queues.values().map(Queue::size).sum();
        messages > self.habits.backlog && !self.dice.one_in(20)
    }

    fn thin_out(&mut self, model: &Model) -> Command {
        let longest = model.queues.values().max_by_key(|q| q.size());
        let longest = longest.expect("overfull");
        let (namespace, queue) = (longest.namespace.clone(), longest.name.clone());
        if self.dice.one_in(8) {
            return Command::DeleteQueue(DeleteQueue {
                namespace,
                queue,
                if_empty: false,
                if_unused: false,
                ignores_leased: false,
            });
        }
        if self.dice.one_in(2) {
            return self.settle(model);
        }
        Command::PurgeQueue(PurgeQueue {
            namespace,
            queue,
            include_delayed: true,
            include_parked: self.dice.one_in(2),
            include_leased: false,
            rest: None,
        })
    }

    fn bootstrap(&mut self, other: bool) -> Command {
        Command::Bootstrap(Bootstrap {
            cluster_id: 7 + u128::from(other),
            hash_seed: 11 + self.dice.below(2) * u64::from(other),
        })
    }

    fn cluster(&mut self) -> Command {
        if self.dice.one_in(2) {
            let other = self.dice.one_in(2);
            return self.bootstrap(other);
        }
        let version = self.dice.below(u64::from(STATE_VERSION) + 1) as u32;
        Command::SetVersion(SetVersion { version })
    }
}
