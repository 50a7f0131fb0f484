//! The deterministic simulation. `TICKETRAIL_SIM_SEEDS=1000` runs so many seeds instead of a few,
//! `TICKETRAIL_SIM_HOURS=24` seeds until so much virtual time has passed, `TICKETRAIL_SIM_FIRST` says
//! from which on, `TICKETRAIL_SIM_SECONDS` how long each has trouble; `TICKETRAIL_SIM_KILLS=100`
//! kills so many nodes in the middle of snapshots; `TICKETRAIL_SIM_LOG=debug` prints what the nodes
//! log. Two more seeds begin at `TICKETRAIL_TEST_SEED`.
#![allow(clippy::unwrap_used)]

mod archive;
mod rights;
mod succession;

use std::env;
use std::panic::{catch_unwind, resume_unwind};
use std::sync::{Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use crate::counts::Counts;
use crate::faults::Fault;
use crate::planted::Planted;
use crate::run::{Options, Report, run};
use ticketrail_tests::seed;

fn number(variable: &str, default: u64) -> u64 {
    env::var(variable).map_or(default, |value| value.parse().unwrap())
}

fn options(seed: u64) -> Options {
    if let Ok(filter) = env::var("TICKETRAIL_SIM_LOG") {
        // An error: it is set already.
        let _ = tracing_subscriber::fmt()
            .with_env_filter(filter)
            .without_time()
            .with_ansi(false)
            .try_init();
    }
    Options {
        trouble: Duration::from_secs(number("TICKETRAIL_SIM_SECONDS", 10)),
        traced: false,
        ..Options::new(seed)
    }
}

/// A run that takes longer, in real time, does not come to its end: it spins.
const RUN_MAX: Duration = Duration::from_secs(120);

/// Runs a simulation, and fails where it does not end.
fn run_in_time(options: Options) -> Report {
    let (seed, planted) = (options.seed, options.planted);
    // Simulating a second of faults can take several real seconds.
    let limit = RUN_MAX + options.trouble * 10;
    let (done, ended) = mpsc::channel();
    let began = Instant::now();
    let running = thread::spawn(move || drop(done.send(run(options))));
    match ended.recv_timeout(limit) {
        Ok(report) => report,
        Err(mpsc::RecvTimeoutError::Timeout) => panic!(
            "seed {seed} with {planted:?} does not end: it runs for {:.0?}",
            began.elapsed()
        ),
        Err(mpsc::RecvTimeoutError::Disconnected) => match running.join() {
            Err(panic) => resume_unwind(panic),
            Ok(_) => panic!("seed {seed} gave no report"),
        },
    }
}

/// Runs a seed that must show no violation.
fn clean(options: Options) -> Counts {
    tried(options).unwrap_or_else(|failed| panic!("{failed}"))
}

/// Runs a seed; one that shows a violation once more, for its trace.
fn tried(options: Options) -> Result<Counts, String> {
    let seed = options.seed;
    let report = run_in_time(options.clone());
    if report.violations.is_empty() {
        return Ok(report.counts);
    }
    let traced = run_in_time(Options {
        traced: true,
        ..options
    });
    let path = env::temp_dir().join(format!("ticketrail-sim-{seed}.trace"));
    std::fs::write(&path, &traced.trace).unwrap();
    Err(format!(
        "seed {seed}: {:#?}\ntrace: {}",
        report.violations,
        path.display()
    ))
}

/// Runs a seed with all kinds of faults. However it fails, it tells the command that repeats it.
fn tried_seed(seed: u64) -> Result<Counts, String> {
    // The odd seeds have Kafka's clients.
    let has_redis = seed.is_multiple_of(2);
    let ended = catch_unwind(|| {
        tried(Options {
            has_redis,
            // These begin with the newest version anyway.
            has_archive: seed % 8 == 1,
            ..options(seed)
        })
    });
    let ended = ended.unwrap_or_else(|_| Err(format!("seed {seed} panicked, see above")));
    let seconds = options(seed).trouble.as_secs();
    ended.map_err(|failed| {
        format!(
            "{failed}\nto repeat it: TICKETRAIL_SIM_FIRST={seed} TICKETRAIL_SIM_SEEDS=1 TICKETRAIL_SIM_SECONDS={seconds} \
             cargo test --workspace --test sim -- --nocapture confirmed"
        )
    })
}

/// What is still to be run.
struct Plan {
    next_seed: u64,
    seeds: u64,
    virtual_ms: u64,
    done: Counts,
    /// What the seeds with violations say: the others go on, up to a point.
    failed: Vec<String>,
}

/// So many seeds with violations are enough to look at.
const FAILED_MAX: usize = 10;

impl Plan {
    fn next(&mut self) -> Option<u64> {
        let done = match self.virtual_ms {
            0 => self.seeds == 0,
            enough => self.done.virtual_ms >= enough,
        } || self.failed.len() >= FAILED_MAX;
        (!done).then(|| {
            self.seeds = self.seeds.saturating_sub(1);
            self.next_seed += 1;
            self.next_seed - 1
        })
    }
}

#[test]
fn a_seed_gives_the_same_trace_twice() {
    let options = Options {
        has_archive: true,
        trouble: Duration::from_secs(8),
        ..Options::new(1)
    };
    let (first, second) = (run_in_time(options.clone()), run_in_time(options));
    // First of all: what is broken may differ from run to run, too.
    assert!(
        first.violations.is_empty(),
        "seed 1: {:#?}",
        first.violations
    );
    assert!(
        first.trace == second.trace,
        "one seed gave two different traces"
    );
    assert_eq!(first, second);
    assert!(
        first.trace.lines().count() > 300,
        "too little happened to compare"
    );
    assert!(
        first.counts.archive.contains_key("new packs"),
        "void: no pack"
    );
}

#[test]
fn confirmed_messages_survive_whatever_happens() {
    let first = number("TICKETRAIL_SIM_FIRST", 2);
    let plan = Mutex::new(Plan {
        next_seed: first,
        seeds: number("TICKETRAIL_SIM_SEEDS", 4),
        virtual_ms: number("TICKETRAIL_SIM_HOURS", 0) * 3_600_000,
        done: Counts::default(),
        failed: Vec::new(),
    });
    let began = Instant::now();
    let work = || {
        loop {
            let Some(seed) = plan.lock().unwrap().next() else {
                return;
            };
            let tried = tried_seed(seed);
            let mut plan = plan.lock().unwrap();
            match tried {
                Ok(counts) => {
                    println!("seed {seed}: {} entries", counts.entries);
                    plan.done.add(&counts);
                }
                Err(failed) => {
                    println!("{failed}");
                    plan.failed.push(failed);
                }
            }
        }
    };
    thread::scope(|scope| {
        let workers = thread::available_parallelism().map_or(1, |n| n.get());
        let running: Vec<_> = (0..workers).map(|_| scope.spawn(work)).collect();
        for worker in running {
            worker.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
    });
    let Plan {
        next_seed,
        done,
        failed,
        ..
    } = plan.into_inner().unwrap();
    println!("{done:#?}");
    println!(
        "seeds {first} to {}: {:.2} virtual hours in {:.0?}",
        next_seed - 1,
        done.virtual_ms as f64 / 3_600_000.0,
        began.elapsed()
    );
    assert!(
        failed.is_empty(),
        "{} seeds failed:\n{}",
        failed.len(),
        failed.join("\n")
    );
    not_void(&done, next_seed - first);
}

/// At least one of the two upgrades its cluster. How much they reach is left to chance: the fixed seeds answer for that.
#[test]
fn the_seeds_of_this_run_show_no_violation() {
    let first = seed();
    let failed: Vec<String> = (first..first + 2)
        .filter_map(|seed| tried_seed(seed).err())
        .collect();
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}

/// Seeds that may pass without a kill.
const SEEDS_SPARE: u64 = 4;

/// Kills in the middle of snapshots while members come and go: in every role, and never a body lost or
/// exchanged, nor a membership forgotten.
#[test]
#[ignore = "long: `.ci/full` runs it"]
fn a_snapshot_survives_the_death_of_all_who_take_part() {
    let (first, kills) = (
        number("TICKETRAIL_SIM_FIRST", 1),
        number("TICKETRAIL_SIM_KILLS", 100),
    );
    let mut done = Counts::default();
    let mut seed = first;
    let killed =
        |done: &Counts| done.senders_killed + done.receivers_killed + done.installers_killed;
    while killed(&done) < kills {
        assert!(
            seed - first < kills + SEEDS_SPARE,
            "void: {} kills in {} seeds",
            killed(&done),
            seed - first
        );
        let counts = clean(Options {
            only: &[Fault::SnapshotKills, Fault::SnapshotKills, Fault::Members],
            trouble: Duration::from_secs(number("TICKETRAIL_SIM_SECONDS", 60)),
            ..options(seed)
        });
        done.add(&counts);
        seed += 1;
    }
    println!("{done:#?}");
    println!("seeds {first} to {}: {} kills", seed - 1, killed(&done));
    let at_least = (kills / 10).max(1);
    for (what, times) in [
        ("senders", done.senders_killed),
        ("receivers", done.receivers_killed),
        ("installers", done.installers_killed),
        ("installs", done.installs),
        ("bodies in snapshots", done.bodies_sent),
        ("changes of the members", done.members_changed),
    ] {
        assert!(times >= at_least, "void: of {what} only {times}");
    }
}

/// A node that stops for it is a violation. Those that were away take snapshots, and new releases, meanwhile.
#[test]
fn too_few_open_files_stop_no_node() {
    for seed in 1..=number("TICKETRAIL_SIM_SEEDS", 2) {
        let counts = clean(Options {
            only: &[
                Fault::TooFewFiles,
                Fault::TooFewFiles,
                Fault::ProcessKilled,
                Fault::Isolated,
            ],
            ..options(seed)
        });
        assert!(counts.faults.contains_key("TooFewFiles"), "void: {seed}");
    }
}

/// An even seed's cluster may know lists only after its faults. These begin with them, in turn at the newest version and at that of 0.4.0.
#[test]
fn redis_clients_lose_nothing_under_faults() {
    let mut done = Counts::default();
    for nth in 0..number("TICKETRAIL_SIM_SEEDS", 2) {
        done.add(&clean(Options {
            clients: 3,
            has_redis: true,
            only: &[
                Fault::LeaderBlinks,
                Fault::ProcessKilled,
                Fault::Isolated,
                Fault::BadWeather,
                Fault::LateMessages,
                Fault::Transfer,
            ],
            ..options(1 + 4 * nth)
        }));
    }
    assert!(done.found_in_trouble >= 5, "void: {done:#?}");
}

/// Seeds that showed a bug of the product, with the seconds of trouble that it took. A change of the simulator makes other runs
/// of them; what the bugs were is worth to be known all the same.
///
/// * 20006: a follower whose disk was full said that it has a snapshot's entries, which it had applied
///   and never synced; the leader panicked when it heard otherwise.
/// * 60101: a compaction that ended while a peer fetched a snapshot took bodies from it that had died
///   since the snapshot was made.
/// * 71008: bodies that came with a snapshot were read before its state had taken its place; those that
///   the old state still referred to were not in them.
/// * 101031: an entry that had gathered behind an outage was larger than a segment of the log, and the
///   leader stopped.
const FAILED_ONCE: &[(u64, u64)] = &[(20_006, 5), (60_101, 27), (71_008, 26), (101_031, 32)];

#[test]
#[ignore = "long: `.ci/full` runs it"]
fn seeds_that_failed_once_do_not_fail_again() {
    for (seed, seconds) in FAILED_ONCE {
        clean(Options {
            trouble: Duration::from_secs(*seconds),
            ..options(*seed)
        });
    }
}

/// Enough of everything happened, per seed.
fn not_void(done: &Counts, seeds: u64) {
    let reached = [
        ("entries", done.entries, 100),
        ("acks", done.acked, 50),
        ("deliveries", done.delivered, 50),
        ("consumers", done.consumers, 2),
        ("leases that ended", done.expired, 2),
        ("redeliveries", done.redelivered, 2),
        ("dead letters", done.dead_lettered, 1),
        ("repeated publishes", done.duplicates, 1),
        ("renewals", done.renewals, 1),
        ("messages granted alone", done.alone, 1),
        ("messages in many queues", done.fanouts, 1),
        ("messages with a priority", done.prioritized, 1),
        ("rounds in a second namespace", done.neighbour_rounds, 1),
        ("entries while two jobs ran", done.jobs_at_once, 1),
        ("deliveries in groups", done.delivered_in_groups, 20),
        ("messages read from a stream", done.read_from_stream, 5),
        ("messages cut for their age", done.cut_by_age, 1),
        ("messages cut for a stream's size", done.cut_by_size, 1),
        ("transactions", done.transactions, 3),
        ("messages that waited for their key", done.waited_for_key, 3),
        ("orders that came again", done.deduplicated, 1),
        ("frames without a producer", done.chained, 5),
        ("redeliveries to bound sessions", done.delivered_before, 1),
        ("results", done.results, 2),
        ("results that were read", done.results_read, 2),
        ("results read from disks", done.results_on_disk, 6),
        (
            "cancelled messages",
            done.cancelled_waiting + done.cancelled_in_flight,
            1,
        ),
        ("published occurrences", done.occurrences, 1),
        ("skipped occurrences", done.occurrences_skipped, 1),
        ("record batches", done.batches, 3),
        ("fetched records", done.records_fetched, 5),
        ("leased records", done.records_leased, 5),
        ("loaded keys", done.keys_loaded, 3),
        ("assignments of partitions", done.assignments, 1),
        ("commits of positions", done.commits, 1),
        ("pushes at the exit of a list", done.put_back, 1),
        ("popped elements", done.elements_popped, 1),
        ("moved elements", done.elements_moved, 1),
        ("MULTIs", done.multis, 1),
        ("claimed entries", done.claims, 1),
        ("turns of blocked clients", done.turns, 1),
        ("leaders", done.leaders, 2),
        ("crashes", done.crashes, 1),
    ];
    for (what, times, at_least) in reached {
        assert!(
            // One seed alone may have drawn nothing but faults that do not lead there.
            seeds < 4 || times >= at_least * seeds,
            "void: of {what} only {times} in {seeds} seeds"
        );
    }
    for (release, times, one_in) in [
        ("0.1.0", done.upgraded_from_0_1_0, 4),
        ("0.2.0", done.upgraded_from_0_2_0, 4),
        ("0.3.0", done.upgraded_from_0_3_0, 4),
        ("0.4.0", done.upgraded_from_0_4_0, 8),
    ] {
        // One in so many seeds begins with it, unless a node with the new program is the first to lead.
        assert!(
            times >= seeds / (2 * one_in),
            "void: only {times} upgrades from {release} in {seeds} seeds"
        );
    }
    // Not every seed draws what leads to these.
    let reached_by_some = [
        ("changes of the members", done.members_changed),
        ("killed processes", done.killed),
        ("snapshots installed", done.installs),
        ("compactions", done.compactions),
        ("kills of senders", done.senders_killed),
        ("kills of receivers", done.receivers_killed),
        ("kills of installers", done.installers_killed),
        ("lost disks", done.disks_lost),
        ("late acks", done.late_acks),
        ("parked messages", done.parked),
        ("jobs on dead letters", done.jobs),
        ("jobs that changed their leader", done.jobs_taken_over),
        ("dead letters sent back", done.redriven),
        ("of these, taken back", done.taken_back),
        ("dead letters through an exchange", done.through_exchange),
        ("messages whose time came", done.time_came),
        ("messages cancelled before that", done.cancelled),
        ("messages that expired", done.out_of_time),
        ("messages that a full queue pushed out", done.pushed_out),
        ("publishes to a full queue", done.held_up),
        ("leases ended by an operator", done.leases_ended),
        ("messages removed by their owner", done.removed),
        ("messages without receipts", done.at_once),
        ("consumers that broke", done.broken),
        ("refusals during an upgrade", done.not_yet),
        ("changes of exchanges and bindings", done.routing_changed),
        ("questions about exchanges", done.explained),
        ("bindings gone with their queue", done.unbound),
        ("single active consumers", done.single_active),
        ("messages cut before a group read them", done.cut_unread),
        ("messages cut while they were leased", done.cut_leased),
        ("seeks that replay", done.replays),
        ("seeks that skip", done.skips),
        ("dead letters back in their group", done.back_in_group),
        ("transactions that came again", done.transactions_repeated),
        ("transactions that were refused", done.transactions_refused),
        ("leases recalled with an earlier one", done.recalled),
        ("keys that were held", done.held_keys),
        ("fetches", done.fetches),
        ("cancelled consumers", done.consumers_cancelled),
        ("exclusive queues", done.exclusive_queues),
        ("auto-delete queues", done.auto_delete_queues),
        ("attempts with an earlier progress", done.resumed),
        (
            "messages cancelled while they waited",
            done.cancelled_waiting,
        ),
        ("messages cancelled in flight", done.cancelled_in_flight),
        ("plain batches stored again", done.batches_stored_again),
        ("idempotent batches that came again", done.batches_repeated),
        ("batches in snapshots", done.batches_sent),
        ("batches read after a compaction", done.batches_compacted),
        ("cuts by a trim of partitions", done.cut_by_trim),
        ("fetches of trimmed offsets", done.fetches_of_trimmed),
        ("commits of older generations", done.stale_commits),
        ("commits from old connections", done.late_commits),
        ("expired members of a group", done.group_members_expired),
        ("rebalances that timed out", done.group_members_late),
        ("commits of Kafka's transactions", done.kafka_commits),
        ("aborted records", done.records_aborted),
        ("late requests of transactions", done.late_requests),
        ("compacted records", done.records_compacted),
        ("records fetched at read_committed", done.committed_fetched),
        ("Redis's answers during the faults", done.found_in_trouble),
    ];
    for (what, times) in reached_by_some {
        assert!(
            times * 10 >= seeds || seeds < MANY_SEEDS,
            "void: of {what} only {times} in {seeds} seeds"
        );
    }
}

/// From so many on, chance is no excuse.
const MANY_SEEDS: u64 = 50;

/// Whether one of so many seeds shows a planted bug by a violation that says so, where only these
/// faults happen.
fn caught(planted: Planted, only: &'static [Fault], seeds: u64, signs: &[&str]) {
    caught_with(planted, seeds, signs, |seed| Options {
        only,
        ..Options::new(seed)
    });
}

fn caught_with(planted: Planted, seeds: u64, signs: &[&str], of_seed: impl Fn(u64) -> Options) {
    let found = (1..=seeds).find_map(|seed| {
        let options = Options {
            planted: Some(planted),
            traced: false,
            ..of_seed(seed)
        };
        let violations = run_in_time(options).violations;
        let shown = violations
            .into_iter()
            .find(|violation| signs.iter().any(|sign| violation.contains(sign)));
        shown.map(|violation| (seed, violation))
    });
    println!("{planted:?} caught: {found:?}");
    assert!(found.is_some(), "no seed of {seeds} caught {planted:?}");
}

#[test]
fn a_node_that_hears_its_leader_and_cannot_reach_it_says_so() {
    let only = &[Fault::LeaderUnreachable];
    for seed in 1..=number("TICKETRAIL_SIM_SEEDS", 2) {
        clean(Options {
            only,
            traced: false,
            ..Options::new(seed)
        });
    }
    caught(Planted::WayUntried, only, 2, &["cannot reach its leader"]);
}

#[test]
fn a_vote_that_is_answered_before_it_is_on_the_disk_is_caught() {
    let signs = ["both lead term", "with digest", "does not start"];
    caught(
        Planted::VoteUnsynced,
        &[Fault::NodeCrashes, Fault::AllCrash],
        50,
        &signs,
    );
}

/// Mostly the follower itself notices first: after a crash it lacks an entry that it has confirmed.
#[test]
fn a_follower_that_answers_before_its_sync_is_caught() {
    let signs = ["OLD_DISK", "with digest", "are lost", "the log has"];
    let only = &[Fault::FollowersForget];
    caught(Planted::AckBeforeSync, only, 20, &signs);
}

#[test]
fn a_log_whose_syncs_do_nothing_is_caught() {
    let signs = ["with digest", "are lost", "does not start"];
    caught(
        Planted::LogUnsynced,
        &[Fault::NodeCrashes, Fault::AllCrash],
        50,
        &signs,
    );
}

#[test]
fn a_forward_that_is_taken_twice_is_caught() {
    let signs = ["stored twice", "was answered"];
    caught(Planted::ForwardTwice, &[Fault::Transfer], 20, &signs);
}

#[test]
fn a_node_that_applies_half_an_entry_is_caught() {
    caught(Planted::HalfEntry, &[Fault::Transfer], 20, &["with digest"]);
}

#[test]
fn reads_without_a_read_index_are_caught() {
    let only = &[Fault::Isolated, Fault::OneWay];
    caught(Planted::StaleReads, only, 20, &["a read on n"]);
}

fn with_old_disks(seed: u64) -> Options {
    use Fault::*;
    Options {
        nodes: if seed.is_multiple_of(3) { 5 } else { 3 },
        clients: 3,
        only: &[
            DisksGoBack,
            DisksGoBack,
            DisksGoBack,
            AllCrash,
            NodeCrashes,
            ProcessKilled,
            Isolated,
            Paused,
            LateMessages,
            Members,
        ],
        ..options(seed)
    }
}

#[test]
fn disks_that_go_back_in_time_lose_nothing() {
    let first = number("TICKETRAIL_SIM_FIRST", 1);
    let mut done = Counts::default();
    for seed in first..first + number("TICKETRAIL_SIM_SEEDS", 2) {
        done.add(&clean(with_old_disks(seed)));
    }
    println!("{:?}", done.faults);
    for what in ["1 put back", "2 put back", "OldDiskRefused"] {
        assert!(done.faults.contains_key(what), "void: never {what}");
    }
}

#[test]
fn nodes_that_trust_old_disks_are_caught() {
    let planted = Some(Planted::OldDisksTrusted);
    let mut found = (1..=20).flat_map(|seed| {
        run_in_time(Options {
            planted,
            ..with_old_disks(seed)
        })
        .violations
    });
    assert!(
        found.any(|violation| violation.contains("elsewhere of term")),
        "no committed entry was lost"
    );
}
