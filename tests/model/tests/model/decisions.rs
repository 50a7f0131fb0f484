//! What a released version decided, it decides for ever: replicas of that release and of this program must agree.
//!
//! `tests/fixtures/RELEASE/decisions.gz` holds entries, and the digest that the release had after each. The digest covers answers and events.
//! `rows` beside it has a checksum of the rows that each episode left on its way, and `limits` the constants that the release decided by.
//! `tests/make-fixtures.sh` lets these tests make them for the newest release, while the core is still that of the release.

use std::fs;
use std::process::Command as Process;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ticketrail_core::{Command, Entry, State, digest};
use ticketrail_model::compare::{Life, Script};
use ticketrail_model::coverage::Coverage;
use ticketrail_model::headers::DrawnHeaders;
use ticketrail_model::scenes::SCENES;
use ticketrail_proto::stored::{
    StoredCommand, decode_entry, encode_entry, encode_row, encode_row_key,
};
use ticketrail_tests::release::Release;

/// So many random episodes are kept, and then those that reach something new.
const EPISODES_MIN: u64 = 40;
/// The rows are looked at after so many entries.
const ROWS_EVERY: usize = 50;
const ADVICE: &str = "give the change a version in crates/core/src/data/version.rs, and decide as before until the state has it";

fn messages(command: &Command) -> usize {
    let runs = command.publish().into_iter().flat_map(|c| &c.runs);
    let others = usize::from(matches!(
        command,
        Command::SettleWithOutput(_) | Command::Produce(_) | Command::PageIndex(_)
    ));
    runs.map(|run| run.count as usize).sum::<usize>() + others
}

/// Each command as the log holds it, with its first act and empty bodies; none where it claims more messages than a log would hold.
pub(crate) fn stored(entry: &Entry) -> impl Iterator<Item = Option<StoredCommand>> {
    (0..).zip(&entry.commands).map(|(place, command)| {
        let act = entry.acts.iter().find(|(of, _)| *of == place);
        let (messages, act) = (messages(command), act.map(|(_, act)| act));
        (messages < 5_000).then(|| StoredCommand {
            messages: vec![Bytes::new(); messages],
            act: act.cloned().map(Box::new),
            ..command.clone().into()
        })
    })
}

/// Scenes and random episodes that together reach each command, rejection and rare place.
fn scripts() -> Vec<Script> {
    let (mut coverage, mut scripts) = (Coverage::default(), Vec::new());
    for (_, play) in SCENES {
        let (reached, script) = play().unwrap();
        coverage.join(reached);
        scripts.push(script);
    }
    for seed in 1..1_000 {
        let missing = coverage.missing().len();
        if missing == 0 && seed > EPISODES_MIN {
            return scripts;
        }
        let (reached, script) = crate::episode(seed, Life::Steady);
        coverage.join(reached);
        if seed <= EPISODES_MIN || coverage.missing().len() < missing {
            scripts.push(script);
        }
    }
    panic!("never reached: {:?}", coverage.missing());
}

/// Writes episodes one after the other; each begins with an index that is no higher than the last one before it.
fn record(release: Release) {
    let mut recorded = BytesMut::new();
    for script in scripts() {
        let mut state = State::new();
        for (index, mut entry) in script {
            for command in &mut entry.commands {
                if let Command::SetVersion(set) = command {
                    set.version = set.version.min(release.state_version);
                }
            }
            let payload = encode_entry(
                entry.stamps,
                stored(&entry).flatten().collect(),
                state.version(),
            );
            let entry = decode_entry(payload.clone()).unwrap().entry;
            state.apply(index, &entry, &DrawnHeaders).unwrap();
            recorded.put_u64(index);
            recorded.put_u64(state.digest());
            recorded.put_u32(payload.len() as u32);
            recorded.put(payload);
        }
    }
    let file = release.fixture("decisions");
    fs::write(&file, recorded).unwrap();
    assert!(
        Process::new("gzip")
            .arg("-9n")
            .arg(file)
            .status()
            .unwrap()
            .success()
    );
    fs::write(release.fixture("rows"), replay(release).join("\n") + "\n").unwrap();
}

/// Index, digest and entry, episode by episode.
fn read(release: Release) -> Vec<Vec<(u64, u64, Entry)>> {
    let file = release.fixture("decisions.gz");
    let unpacked = Process::new("gzip").arg("-dc").arg(file).output().unwrap();
    assert!(
        unpacked.status.success(),
        "no decisions of {}",
        release.name
    );
    let mut recorded = Bytes::from(unpacked.stdout);
    let (mut episodes, mut last) = (Vec::new(), u64::MAX);
    while recorded.has_remaining() {
        let (index, digest) = (recorded.get_u64(), recorded.get_u64());
        let length = recorded.get_u32() as usize;
        let entry = decode_entry(recorded.split_to(length)).unwrap().entry;
        if index <= last {
            episodes.push(Vec::new());
        }
        episodes.last_mut().unwrap().push((index, digest, entry));
        last = index;
    }
    episodes
}

/// Holds each entry to its digest; answers the checksum of the rows of each episode.
fn replay(release: Release) -> Vec<String> {
    let mut checksums = Vec::new();
    for (episode, entries) in read(release).iter().enumerate() {
        let (mut state, mut checksum) = (State::new(), 0);
        for some in entries.chunks(ROWS_EVERY) {
            for (index, digest, entry) in some {
                let effects = state.apply(*index, entry, &DrawnHeaders).unwrap();
                assert!(
                    state.digest() == *digest,
                    "{entry:?}\n{effects:?}\nrelease {} decided entry {index} of episode {episode} otherwise: {ADVICE}",
                    release.name
                );
            }
            for (key, row) in state.rows() {
                checksum = digest::bytes(checksum, &encode_row_key(&key));
                checksum = digest::bytes(checksum, &encode_row(&row));
            }
        }
        checksums.push(format!("episode {episode}: {checksum:016x}"));
    }
    checksums
}

#[test]
fn each_version_decides_as_its_release_did() {
    if Release::NEWEST.wants_fixture("decisions.gz") {
        record(Release::NEWEST);
    }
    for release in Release::ALL {
        let checksums = replay(release);
        assert!(checksums.len() >= 12, "void");
        // Release 0.1.0 left no checksums. Some episodes of 0.2.0 stay at its version.
        if release.state_version > 1 {
            let kept = fs::read_to_string(release.fixture("rows")).unwrap();
            assert_eq!(kept.lines().count(), checksums.len());
            for (now, then) in checksums.iter().zip(kept.lines()) {
                assert_eq!(
                    now, then,
                    "release {} left other rows: {ADVICE}",
                    release.name
                );
            }
        }
    }
}

/// The model shares these constants, and no episode has a million queues: nobody else would see one of them change.
#[test]
fn the_limits_of_the_core_are_those_of_the_release() {
    let source = include_str!("../../../../crates/core/src/data/limits.rs");
    let now: Vec<&str> = source
        .lines()
        .filter(|line| line.starts_with("pub const"))
        .collect();
    let release = Release::NEWEST;
    if release.wants_fixture("limits") {
        fs::write(release.fixture("limits"), now.join("\n") + "\n").unwrap();
    }
    // Release 0.1.0 left no list.
    for release in &Release::ALL[1..] {
        let released = fs::read_to_string(release.fixture("limits")).unwrap();
        // Names may change; the fixture of a release does not.
        for line in released.replace("ROUTE_STEPS_", "ROUTE_HOPS_").lines() {
            assert!(
                now.contains(&line),
                "release {} has `{line}`: {ADVICE}",
                release.name
            );
        }
    }
}
