//! Random commands from a seed: mostly sensible, sometimes wild.

mod gaps;
mod kafka;
mod labels;
mod letters;
mod policies;
mod programs;
mod rabbitmq;
mod redis;
pub(crate) mod routing;
mod statuses;
mod streams;
mod transactions;
mod users;

use std::collections::BTreeMap;

use ticketrail_core::command::*;
use ticketrail_core::limits;
use ticketrail_core::settings::Setting;
use ticketrail_core::*;

/// xorshift64*, so that a printed seed reproduces the run.
pub(crate) struct Random(u64);

impl Random {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1)
    }

    pub(crate) fn next(&mut self) -> u64 {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        self.0.wrapping_mul(0x2545_F491_4F6C_DD1D)
    }

    pub(crate) fn below(&mut self, end: u64) -> u64 {
        (self.next() >> 11) % end
    }

    pub(crate) fn one_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(items.len() as u64) as usize].clone()
    }
}

/// Makes entries; remembers grants, so that settles often hit.
pub(crate) struct Generator {
    pub(crate) random: Random,
    /// Whether to generate values at and beyond every bound, and clocks that jump.
    wild: bool,
    /// Whether to generate streams and their groups.
    has_streams: bool,
    /// Whether to generate users, acts and quotas, once the state has their version.
    has_users: bool,
    /// Whether to generate what clients of RabbitMQ need, once the state has its version.
    has_rabbitmq: bool,
    /// The same for clients of Redis.
    has_redis: bool,
    /// The same for clients of Kafka.
    has_kafka: bool,
    /// The same for compaction and Kafka's transactions.
    has_gaps: bool,
    /// The same for results, progress, cancellations and schedules.
    has_statuses: bool,
    /// The same for policies.
    has_policies: bool,
    grants: Vec<Grant>,
    /// How many batches each transactional producer has sent in an epoch to a partition.
    batches_sent: BTreeMap<(u64, u32, (QueueId, u32)), u32>,
    fresh: u128,
}

const QUEUES: [&str; 4] = ["a", "b", "c", "dead"];

impl Generator {
    pub(crate) fn new(seed: u64, wild: bool) -> Self {
        Self {
            random: Random::new(seed),
            wild,
            has_streams: false,
            has_users: seed % 10 == 4,
            has_rabbitmq: seed % 7 < 3,
            has_redis: seed % 11 < 4,
            has_kafka: false,
            has_gaps: false,
            has_statuses: seed % 13 < 6,
            has_policies: seed >= 60 && seed.is_multiple_of(2),
            grants: Vec::new(),
            batches_sent: BTreeMap::new(),
            fresh: 100,
        }
    }

    /// Learns what an entry granted.
    pub(crate) fn learn(&mut self, applied: &EntryEffects) {
        let mut new: Vec<Grant> = Vec::new();
        for event in &applied.events {
            if let Event::Delivered { grant, .. } = event {
                new.push(grant.clone());
            }
        }
        for outcome in &applied.outcomes {
            match outcome {
                Outcome::Received { grants } => new.extend(grants.iter().cloned()),
                Outcome::Attached { held, .. } => new.extend(held.iter().cloned()),
                _ => {}
            }
        }
        self.grants.append(&mut new);
        let surplus = self.grants.len().saturating_sub(200);
        self.grants.drain(..surplus);
    }

    pub(crate) fn entry(&mut self, state: &State) -> Entry {
        let commands = (0..self.random.below(4)).map(|_| self.command(state));
        let commands = commands.collect();
        let mut entry = Entry {
            stamps: self.stamps(state),
            commands,
            acts: Vec::new(),
        };
        if self.has_rabbitmq && state.version() >= version::RABBITMQ_RULES {
            self.add_rabbitmq(state, &mut entry);
        }
        if self.has_redis && state.version() >= version::LISTS_AND_NAMES {
            entry.commands.push(self.redis(state));
        }
        if self.has_kafka && state.version() >= version::PARTITIONS {
            entry.commands.push(self.kafka(state));
        }
        if self.has_gaps && state.version() >= version::COMPACTION {
            entry.commands.push(self.gaps(state));
        }
        if self.has_statuses && state.version() >= version::STATUSES {
            self.add_statuses(state, &mut entry);
        }
        if self.has_policies && state.version() >= version::POLICIES && self.random.one_in(8) {
            entry.commands.push(self.policies());
        }
        if self.has_users && state.version() >= version::USERS {
            self.add_users(&mut entry);
        }
        entry
    }

    fn stamps(&mut self, state: &State) -> Stamps {
        let lease = state.lease_now().0;
        let wall = state.wall_now().0;
        if self.wild && self.random.one_in(10) {
            let jump = [0, u64::MAX, lease, wall, lease.wrapping_sub(1)];
            let wall_jump = [0, wall.saturating_add(limits::PRODUCER_IDLE_MS / 3), wall];
            return Stamps {
                lease_now: LeaseTime(self.random.pick(&jump)),
                wall_now: WallTime(self.random.pick(&wall_jump)),
            };
        }
        let step = self.random.pick(&[0, 1, 50, 700, 1_000, 2_000]);
        Stamps {
            lease_now: LeaseTime(lease.saturating_add(step)),
            wall_now: WallTime(wall.saturating_add(step)),
        }
    }

    fn namespace(&mut self) -> String {
        if self.random.one_in(8) {
            return self.random.pick(&["n", "n", "n", "none", ""]).into();
        }
        "default".into()
    }

    fn queue(&mut self) -> String {
        if self.random.one_in(30) {
            return self.random.pick(&["none", "", "tr.x", "\u{7}"]).into();
        }
        if self.has_streams {
            return self.any_queue();
        }
        self.random.pick(&QUEUES).into()
    }

    /// Mostly below `usual`, when wild sometimes anything.
    fn number(&mut self, usual: u64) -> u64 {
        if self.wild && self.random.one_in(8) {
            let shift = self.random.below(64);
            let extremes = [0, 1, u64::MAX, u64::MAX - 1, u64::from(u32::MAX)];
            let any = self.random.next() >> shift;
            return if self.random.one_in(2) {
                self.random.pick(&extremes)
            } else {
                any
            };
        }
        self.random.below(usual)
    }

    fn number32(&mut self, usual: u64) -> u32 {
        u32::try_from(self.number(usual)).unwrap_or(u32::MAX)
    }

    fn from(&mut self, least: u64, usual: u64) -> u64 {
        self.number(usual).saturating_add(least)
    }

    fn from32(&mut self, least: u32, usual: u64) -> u32 {
        self.number32(usual).saturating_add(least)
    }

    fn session(&mut self) -> SessionId {
        SessionId(u128::from(self.random.below(5)))
    }

    fn owner(&mut self) -> Owner {
        Owner {
            node: NodeId(1 + self.random.below(2)),
            boot: BootId(1 + self.random.below(2)),
            connection: self.random.below(2),
        }
    }

    pub(crate) fn command(&mut self, state: &State) -> Command {
        if self.has_streams && self.random.one_in(3) {
            return self.streams(state);
        }
        match self.random.below(140) {
            0..=24 => self.publish(state),
            25..=34 => self.receive(),
            35..=64 => self.settle(),
            65..=72 => self.attach(),
            73..=75 => self.set_prefetch(),
            76..=80 => self.detach(),
            81..=82 => self.node(),
            83..=86 => self.producer(),
            87..=89 => Command::CreateQueue(CreateQueue {
                namespace: self.namespace(),
                queue: self.queue(),
                settings: self.settings(),
            }),
            90 if self.random.one_in(3) => Command::NoteDeclaration(CreateQueue {
                namespace: self.namespace(),
                queue: self.queue(),
                settings: self.settings(),
            }),
            90..=93 => self.update_queue(),
            94 => Command::DeleteQueue(DeleteQueue {
                namespace: self.namespace(),
                queue: self.queue(),
                if_empty: !self.random.one_in(3),
                if_unused: false,
                ignores_leased: false,
            }),
            95 => Command::PurgeQueue(PurgeQueue {
                namespace: self.namespace(),
                queue: self.queue(),
                include_delayed: self.random.one_in(2),
                include_parked: self.random.one_in(3),
                include_leased: self.random.one_in(3),
                rest: self.random.one_in(3).then(|| PurgeRest {
                    queue: QueueId(self.number(6)),
                    below: Offset(self.number(60)),
                }),
            }),
            96..=97 => Command::CreateNamespace(CreateNamespace {
                namespace: self.random.pick(&["n", "n", "default", ""]).into(),
            }),
            98 => Command::DeleteNamespace(DeleteNamespace {
                namespace: self.random.pick(&["n", "n", "default", "none"]).into(),
            }),
            99 => self.rare(),
            100..=111 => self.routing(),
            112..=114 => self.labels(),
            115..=117 => self.single_messages(state),
            118..=127 => self.transact(state),
            _ => self.letters(state),
        }
    }

    fn rare(&mut self) -> Command {
        // The test `pages` makes the valid ones.
        if self.random.one_in(10) {
            return Command::PageIndex(PageIndex {
                stream: QueueId(self.number(6)),
                end: self.number(40),
                ..PageIndex::default()
            });
        }
        if self.random.one_in(5) {
            let url = "file:///a".into();
            let step = match self.random.one_in(2) {
                true => ArchiveStep::Enable(archive::ArchiveSettings {
                    url,
                    ..Default::default()
                }),
                false => ArchiveStep::Disable(()),
            };
            if self.random.one_in(3) {
                let new = shard::Shard {
                    name: "events".into(),
                    ..Default::default()
                };
                return Command::ChangeCatalog(ChangeCatalog::Add(new).into());
            }
            let id = archive::ArchiveId(1);
            return Command::ChangeArchive(ChangeArchive { id, step }.into());
        }
        if self.random.one_in(3) {
            use TlsPolicy::{AllowPlain, Require, RequireForClients};
            return Command::SetTlsPolicy(SetTlsPolicy {
                cluster_id: u128::from(self.random.below(2)),
                policy: self.random.pick(&[AllowPlain, RequireForClients, Require]),
            });
        }
        if self.random.one_in(2) {
            let version = self.random.below(3) as u32;
            return Command::SetVersion(SetVersion { version });
        }
        Command::Bootstrap(Bootstrap {
            cluster_id: u128::from(self.random.below(2)),
            hash_seed: 5,
        })
    }

    fn settings(&mut self) -> QueueSettings {
        let backoff = RetryBackoff {
            base_ms: self.from(1, 2_000),
            factor_percent: self.from32(100, 200),
            max_ms: self.from(2_000, 5_000),
            jitter_percent: self.number32(101),
            first_at_once: self.random.one_in(2),
        };
        let no_wait = self.random.one_in(6).then_some(RetryBackoff::NO_WAIT);
        let until_done = self.random.one_in(3);
        let has_window = self.random.one_in(if until_done { 20 } else { 2 });
        let mut settings = QueueSettings {
            lease_ms: self.from(1, 8_000),
            max_deliveries: (!self.random.one_in(4)).then(|| self.number32(4)),
            retry_backoff: no_wait.or_else(|| self.random.one_in(3).then_some(backoff)),
            dead_letter: self.random.one_in(2).then(|| self.target()),
            message_ttl_ms: self.random.one_in(4).then(|| self.from(1, 4_000)),
            max_messages: self.random.one_in(4).then(|| self.from(1, 60)),
            max_bytes: self.random.one_in(6).then(|| self.from(1, 20_000)),
            overflow: self.random.pick(&[
                Overflow::RejectPublish,
                Overflow::DropHead,
                Overflow::DeadLetterHead,
            ]),
            rate: self.random.one_in(6).then(|| Rate(self.from(1, 50_000))),
            on_reject: self.random.pick(&[OnReject::Drop, OnReject::Park]),
            single_active_consumer: self.random.one_in(4),
            idle_expiry_ms: self.random.one_in(5).then(|| self.from(1_000, 4_000)),
            paused: self.random.one_in(10),
            on_key_failure: self.random.pick(&[OnKeyFailure::GoOn, OnKeyFailure::Hold]),
            deduplication: match until_done {
                true => Deduplication::UntilDone,
                false => Deduplication::Window,
            },
            deduplication_window_ms: has_window.then(|| self.from(20_000, 40_000)),
            ..QueueSettings::default()
        };
        for (setting, bounds) in Setting::scalars_after(version::RELEASE_0_3_0) {
            let usual = self.random.pick(&[5, 5_000]);
            let number = self.random.one_in(24).then(|| self.from(bounds.min, usual));
            settings.set_number(setting, number);
        }
        // By chance alone, few queues would ever make a dead letter for their limit.
        if settings.overflow == Overflow::DeadLetterHead && self.random.one_in(2) {
            settings.dead_letter = Some(DeadLetter::queue("dead"));
            settings.max_messages = Some(self.from(1, 20));
        }
        settings
    }

    fn update_queue(&mut self) -> Command {
        let settings = self.settings();
        let deduplicates = self.random.one_in(4);
        let mut changes = QueueChanges {
            lease_ms: self.random.one_in(3).then_some(settings.lease_ms),
            max_deliveries: self.random.one_in(3).then_some(settings.max_deliveries),
            retry_backoff: self.random.one_in(3).then_some(settings.retry_backoff),
            dead_letter: self.random.one_in(2).then(|| settings.dead_letter.clone()),
            on_reject: self.random.one_in(4).then_some(settings.on_reject),
            message_ttl_ms: self.random.one_in(3).then_some(settings.message_ttl_ms),
            max_messages: self.random.one_in(3).then_some(settings.max_messages),
            max_bytes: self.random.one_in(3).then_some(settings.max_bytes),
            overflow: self.random.one_in(3).then_some(settings.overflow),
            rate: self.random.one_in(3).then_some(settings.rate),
            single_active_consumer: self
                .random
                .one_in(4)
                .then_some(settings.single_active_consumer),
            idle_expiry_ms: self.random.one_in(3).then_some(settings.idle_expiry_ms),
            paused: self.random.one_in(2).then_some(settings.paused),
            on_key_failure: self.random.one_in(3).then_some(settings.on_key_failure),
            deduplication: deduplicates.then_some(settings.deduplication),
            deduplication_window_ms: deduplicates.then_some(settings.deduplication_window_ms),
            ..QueueChanges::default()
        };
        for (setting, _) in Setting::scalars_after(version::RELEASE_0_3_0) {
            if self.random.one_in(3) {
                changes.insert(setting, &settings);
            }
        }
        Command::UpdateQueue(UpdateQueue {
            namespace: self.namespace(),
            queue: self.queue(),
            changes,
            revision: self.random.one_in(5).then(|| self.random.below(5)),
        })
    }

    fn publish(&mut self, state: &State) -> Command {
        let runs: Vec<PublishRun> = (0..1 + self.random.below(3))
            .map(|_| {
                let (exchange, routing_key) = match self.random.one_in(2) {
                    true => (self.exchange(), self.routing_key()),
                    false => (String::new(), self.queue()),
                };
                PublishRun {
                    exchange,
                    routing_key,
                    priority: self.priority(),
                    count: self.from32(1, 30),
                    bytes: self.number(10_000),
                    mandatory: self.random.one_in(3),
                    timing: self.timing(),
                    options: Default::default(),
                }
            })
            .collect();
        let count: u64 = runs.iter().map(|run| u64::from(run.count)).sum();
        let is_claimed = self.random.one_in(3);
        let producer = is_claimed.then(|| self.claim(state, count.min(2_000)));
        let atomic = self.random.one_in(2);
        let may_ask = atomic && producer.is_none();
        let publish = Publish {
            namespace: self.namespace(),
            producer,
            atomic,
            runs,
            takes: None,
            request: may_ask.then(|| self.request()).flatten(),
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: UserId::ANONYMOUS,
        };
        Command::Publish(self.marked(publish))
    }

    fn priority(&mut self) -> u8 {
        let usual = limits::PRIORITY_DEFAULT;
        let priorities = [usual, usual, usual, 0, 9, limits::PRIORITY_MAX];
        match self.wild && self.random.one_in(20) {
            true => limits::PRIORITY_MAX + 1,
            false => self.random.pick(&priorities),
        }
    }

    fn prefetch_bytes(&mut self) -> Option<u64> {
        self.random.one_in(4).then(|| self.from(1, 5_000))
    }

    /// Continues, repeats, reuses or skips a producer's sequence.
    fn claim(&mut self, state: &State, count: u64) -> ProducerSequence {
        let id = ProducerId(u128::from(self.random.below(4)));
        let known = state.producer("default", id);
        let next = known.map_or(1, |known| known.last_sequence.saturating_add(1));
        let first_sequence = match self.random.below(8) {
            0 => self.number(next.saturating_add(3)),
            1 => next.saturating_sub(count),
            2 => 1,
            _ => next,
        };
        let epoch = match self.random.one_in(8) {
            true => self.from32(1, 2),
            false => known.map_or(1, |known| known.epoch),
        };
        let salt = u64::from(self.random.one_in(4));
        let digests = (0..count).map(|k| first_sequence.wrapping_add(k) ^ salt << 63);
        let digests: Vec<u64> = digests.collect();
        let former = digests.iter().map(|digest| digest ^ 1 << 63);
        let former_digests = match self.random.one_in(6) {
            true => former.collect(),
            false => Vec::new(),
        };
        ProducerSequence {
            id,
            epoch,
            first_sequence,
            digests,
            former_digests,
            user: UserId::ANONYMOUS,
        }
    }

    fn receive(&mut self) -> Command {
        Command::Receive(Receive {
            namespace: self.namespace(),
            queue: self.queue(),
            max_messages: self.from32(1, 40),
            lease_ms: self.random.one_in(3).then(|| self.number(5_000)),
            attempt: vec![0; self.number(20).min(200) as usize],
            client: self.client(),
            consumer_name: String::new(),
            key_prefetch: self.key_prefetch(),
            offsets: Vec::new(),
        })
    }

    fn attach(&mut self) -> Command {
        let too_high = limits::CONSUMER_PRIORITY_MAX + 1;
        let priorities = [0, 0, 0, 0, 0, 1, 1, 1, -1, -1, -1, too_high, -too_high];
        let exclusive = self.random.one_in(6);
        let queue = match exclusive {
            true => self.exclusive_queue(),
            false if self.has_streams => self.group(),
            false => self.random.pick(&["a", "b"]).into(),
        };
        Command::AttachConsumer(AttachConsumer {
            namespace: self.namespace(),
            queue,
            session: self.session(),
            owner: self.owner(),
            prefetch: self.from32(1, 60),
            prefetch_bytes: self.prefetch_bytes(),
            lease_ms: self.random.one_in(3).then(|| self.from(1, 2_000)),
            priority: self.random.pick(&priorities),
            client: self.client(),
            exclusive,
            user: UserId::ANONYMOUS,
            mode: SessionMode::default(),
            declaration: None,
            queue_owner: None,
            consumer_name: String::new(),
            key_prefetch: self.key_prefetch(),
        })
    }

    fn set_prefetch(&mut self) -> Command {
        Command::SetPrefetch(SetPrefetch {
            session: self.session(),
            owner: self.owner(),
            prefetch: self.number32(60),
            prefetch_bytes: self.prefetch_bytes(),
            passive: false,
        })
    }

    fn detach(&mut self) -> Command {
        Command::DetachConsumer(DetachConsumer {
            session: self.session(),
            owner: self.owner(),
            release: self.random.one_in(2),
            in_order: self.random.one_in(2),
        })
    }

    fn node(&mut self) -> Command {
        let Owner { node, boot, .. } = self.owner();
        match self.random.below(8) {
            0 => {
                let (node, disk) = (NodeId(self.number(5)), DiskId(self.number(2).into()));
                return Command::AdmitNode(AdmitNode { node, disk });
            }
            1 => {
                let node = NodeId(self.number(9));
                return Command::RetireNode(RetireNode { node });
            }
            2..=4 => return Command::NodeBooted(NodeBooted { node, boot }),
            _ => {}
        }
        Command::SessionsLost(SessionsLost { node, boot })
    }

    fn settle(&mut self) -> Command {
        let ranges = (0..self.random.below(4)).map(|_| self.range());
        let ranges = ranges.collect();
        let session = self.random.one_in(2).then(|| self.session());
        let reasons = (0..self.random.below(3)).map(|_| self.reason()).collect();
        let settle = Settle {
            session,
            owner: None,
            ranges,
            reasons,
        };
        match self.random.one_in(6) {
            true => Command::Reserve(settle),
            false => Command::Settle(settle),
        }
    }

    /// One of a few reasons, of which some are empty and some too long.
    fn reason(&mut self) -> String {
        "€".repeat(self.random.pick(&[0, 1, 2, 3, 100]))
    }

    /// Part of a known grant, or a little beside it, or anything.
    fn range(&mut self) -> SettleRange {
        let kind = match self.random.below(10) {
            0..=3 => SettleKind::Ack,
            4 | 5 => SettleKind::Nack {
                delay_ms: self.random.one_in(2).then(|| self.number(3_000)),
            },
            6 => SettleKind::Reject,
            7 => SettleKind::Release {
                delay_ms: match self.random.one_in(2) {
                    true => self.number(3_000),
                    false => 0,
                },
            },
            _ => SettleKind::Extend {
                lease_ms: self.number(9_000),
            },
        };
        let reason = self
            .random
            .pick(&[None, Some(0), Some(0), Some(1), Some(u16::MAX)]);
        if self.grants.is_empty() || (self.wild && self.random.one_in(10)) {
            return SettleRange {
                queue: QueueId(self.number(5)),
                first_offset: Offset(self.number(300)),
                count: self.number32(100),
                first_fence: Fence(self.number(300)),
                kind,
                reason,
            };
        }
        let place = self.random.below(self.grants.len() as u64) as usize;
        let grant = &self.grants[place];
        let (queue, offset, fence) = (grant.queue, grant.first_offset.0, grant.first_fence.0);
        let count = u64::from(grant.count);
        let skip = self.random.below(count);
        let beside = u64::from(self.random.one_in(12));
        SettleRange {
            queue,
            first_offset: Offset(offset + skip),
            count: self.from32(1, count - skip + 1),
            first_fence: Fence(fence + skip + beside),
            kind,
            reason,
        }
    }
}
