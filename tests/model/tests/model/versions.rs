//! Nothing is proposed to a release that does not know it.
//!
//! The compiler asks for the version of each field and kind in `crates/broker/src/needed_version`, and cannot tell a wrong answer. The
//! schemas of the releases can: a command whose bytes use a field or a value that a release lacks must need a newer version than that has.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use prost::encoding::{DecodeContext, decode_key, decode_varint, skip_field};
use ticketrail_broker::needed_version;
use ticketrail_core::STATE_VERSION;
use ticketrail_model::compare::Life;
use ticketrail_model::dice::Dice;
use ticketrail_model::generate::wild;
use ticketrail_proto::checklist::commands_with_newer_scalars;
use ticketrail_proto::stored::{encode_command, encode_commands};
use ticketrail_tests::release::Release;

const STORE: &str = "ticketrail.store.v1.";

/// Fields that go to older nodes, which overlook them. That is safe only where the core overlooks them, too, until their version.
const OVERLOOKED: &[&str] = &[
    // Version 1 does not look at these.
    "AttachConsumer.client",
    "DetachConsumer.in_order",
    "ProducerSequence.former_digests",
    "PurgeQueue.include_parked",
    "Receive.client",
    "Settle.session",
    // No version looks at these.
    "AttachConsumer.consumer_name",
    "Receive.consumer_name",
    // Before version 3 only the trace has these.
    "Settle.reasons",
    "SettleRange.reason",
    // Before version 3 there is no audit log, and no producer has an owner.
    "Command.act",
    "OpenProducer.may_take_over",
    // Versions before 4 do not look at this, and the broker does not set it there.
    "Settle.owner",
    // Only status records have this, and versions before 4 have none.
    "Publish.publisher",
    // Versions before 5 do not look at this.
    "SeekGroup.keeps_pending",
    // The defaults of version 1 are written beside these.
    "QueueChanges.max_deliveries_open",
    "QueueSettings.max_deliveries_open",
    "QueueSettings.retry_backoff_open",
    "RetryBackoffChange.open",
    // A change to the default changes nothing. Any other value needs what it needs in `QueueSettings`.
    "QueueChanges.auto_delete",
    "QueueChanges.compact",
    "QueueChanges.deduplicate_until_done",
    "QueueChanges.deduplication_window_ms",
    "QueueChanges.delivery_delay_ms",
    "QueueChanges.drop_expired",
    "QueueChanges.hold_keys",
    "QueueChanges.idle_expiry_ms",
    "QueueChanges.ignore_keys",
    "QueueChanges.keep_results_ms",
    "QueueChanges.max_age_ms",
    "QueueChanges.max_bytes",
    "QueueChanges.max_compaction_lag_ms",
    "QueueChanges.max_messages",
    "QueueChanges.max_partition_bytes",
    "QueueChanges.max_priority",
    "QueueChanges.message_ttl_ms",
    "QueueChanges.min_compaction_lag_ms",
    "QueueChanges.no_isolation",
    "QueueChanges.overflow",
    "QueueChanges.park_rejected",
    "QueueChanges.partitions",
    "QueueChanges.priority_threshold",
    "QueueChanges.rabbitmq_rules",
    "QueueChanges.rate",
    "QueueChanges.single_active_consumer",
    "QueueChanges.tombstone_retention_ms",
];

/// A field of a message, or a value of an enum.
struct Part {
    name: String,
    /// The type of a field.
    kind: String,
}

/// The stored messages and enums, with their parts by number.
struct Schema(BTreeMap<String, BTreeMap<u64, Part>>);

impl Schema {
    fn read(file: &str) -> Self {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../crates/proto/fixtures");
        let text = fs::read_to_string(format!("{folder}/{file}.txt")).unwrap();
        let mut types = BTreeMap::<_, BTreeMap<_, _>>::new();
        for line in text.lines().filter(|line| line.contains(STORE)) {
            let line = line.replace(STORE, "");
            let (owner, number, kind, name) = match line.split(' ').collect::<Vec<_>>()[..] {
                ["field", owner, number, .., kind, name] => (owner, number, kind, name),
                ["enum", owner, number, name] => (owner, number, "", name),
                _ => continue,
            };
            let part = Part {
                name: format!("{owner}.{name}"),
                kind: kind.to_owned(),
            };
            let number = number.trim_end_matches(':').parse().unwrap();
            types
                .entry(owner.to_owned())
                .or_default()
                .insert(number, part);
        }
        Self(types)
    }

    fn of(release: Release) -> Self {
        Self::read(&format!("schema_of_release_{}", release.name))
    }

    /// All parts that a message of this type can have, at any depth.
    fn parts(&self, owner: &str) -> BTreeSet<&str> {
        let parts = self.0.get(owner).into_iter().flatten();
        // An enum's 0 is never written.
        let parts = parts.filter(|(number, _)| **number > 0);
        // Merged calls only wrap other commands. The test `golden` checks their version.
        let parts = parts.filter(|(_, part)| part.kind != "Calls");
        // The operands of a filter's expression are expressions again.
        let inner = |part: &Part| (part.kind != owner).then(|| self.parts(&part.kind));
        parts
            .flat_map(|(_, part)| inner(part).into_iter().flatten().chain([&*part.name]))
            .collect()
    }

    /// The parts that these bytes have, but for what lies in one that is overlooked.
    fn used<'a>(&'a self, owner: &str, mut bytes: &[u8], used: &mut BTreeSet<&'a str>) {
        while !bytes.is_empty() {
            let (number, wire_type) = decode_key(&mut bytes).unwrap();
            let field = &self.0[owner][&u64::from(number)];
            used.insert(&field.name);
            let inner = self
                .0
                .get(&field.kind)
                .filter(|_| !OVERLOOKED.contains(&&*field.name));
            let Some(inner) = inner else {
                skip_field(wire_type, number, &mut bytes, DecodeContext::default()).unwrap();
                continue;
            };
            let value = decode_varint(&mut bytes).unwrap();
            if inner.contains_key(&0) {
                used.extend((value > 0).then(|| &*inner[&value].name));
            } else {
                let (message, rest) = bytes.split_at(value as usize);
                self.used(&field.kind, message, used);
                bytes = rest;
            }
        }
    }
}

#[test]
fn a_command_needs_a_newer_version_than_each_release_that_lacks_a_part_of_it() {
    let today = Schema::read("schema");
    let schemas = Release::ALL.map(Schema::of);
    let known = schemas.each_ref().map(|schema| schema.parts("Command"));
    let mut dice = Dice::new(1);
    let wild = (0..5_000).map(|_| wild::entry(&mut dice, STATE_VERSION));
    let drawn = (1..=10).flat_map(|seed| crate::episode(seed, Life::Steady).1);
    let entries = wild.chain(drawn.map(|(_, entry)| entry));
    let (mut seen, mut wrong) = (BTreeSet::new(), BTreeSet::new());
    let commands = entries.flat_map(|entry| {
        let encoded: Vec<_> = crate::decisions::stored(&entry)
            .map(|one| encode_commands(vec![one?], 1).pop())
            .collect();
        entry.commands.into_iter().zip(encoded)
    });
    let scalars = commands_with_newer_scalars()
        .into_iter()
        .map(|(_, command)| {
            let bytes = encode_command(&command, None, &[]);
            (command, Some(bytes))
        });
    for (command, bytes) in commands.chain(scalars) {
        let mut used = BTreeSet::new();
        today.used("Command", &bytes.unwrap_or_default(), &mut used);
        seen.extend(used.iter().copied());
        used.retain(|part| !OVERLOOKED.contains(part));
        for (release, known) in Release::ALL.iter().zip(&known) {
            if needed_version(&command) <= release.state_version {
                let unknown = used.difference(known);
                wrong.extend(unknown.map(|part| format!("{part} goes to {}", release.name)));
            }
        }
    }
    assert!(
        wrong.is_empty(),
        "{wrong:#?}: add a field of `QueueChanges` to `OVERLOOKED` in tests/model/tests/model/versions.rs. \
         Every new field also needs a newer version in crates/broker/src/needed_version"
    );
    // Nodes of 0.2.0 may be in a cluster, too, so all that came since must have been looked at.
    let new = &today.parts("Command") - &known[1];
    let fields = today.0.values().flat_map(BTreeMap::values);
    let overlooked = fields.filter(|field| OVERLOOKED.contains(&&*field.name));
    // The wrapper of a change is never looked into. The values of an enum must be drawn elsewhere.
    let wrappers = overlooked
        .filter_map(|field| today.0.get(&field.kind))
        .filter(|parts| !parts.contains_key(&0));
    seen.extend(wrappers.flat_map(BTreeMap::values).map(|part| &*part.name));
    let unseen = &new - &seen;
    assert!(
        unseen.is_empty(),
        "tests/model/src/generate never draws {unseen:#?}"
    );
}

/// A message lies in its command as bytes. A node that overlooked a part of it would deliver it without that, or route it elsewhere.
#[test]
fn a_stored_message_has_no_part_that_the_newest_release_lacks() {
    let (today, released) = (Schema::read("schema"), Schema::of(Release::NEWEST));
    assert!(
        today
            .parts("StoredMessage")
            .iter()
            .any(|part| part.ends_with(".text")),
        "void"
    );
    let mut new = &today.parts("StoredMessage") - &released.parts("StoredMessage");
    // `AuthorizedBroker::check_extras` holds this back.
    new.remove("StoredExtraProperties.amqp1");
    assert!(
        new.is_empty(),
        "hold back messages with {new:?} in `Broker::understood` and `AuthorizedBroker::publish`, then except it here"
    );
}

#[test]
fn what_is_new_has_a_version_that_no_release_has() {
    for release in Release::ALL {
        assert!(release.state_version < STATE_VERSION, "{release:?}");
        assert_ne!(release.name, env!("CARGO_PKG_VERSION"));
    }
}
