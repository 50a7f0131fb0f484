//! Clusters with an archive, while their bucket fails, too.

use std::time::Duration;

use super::{caught_with, clean, number, options, tried};
use crate::counts::Counts;
use crate::faults::Fault;
use crate::planted::Planted;
use crate::run::Options;

/// Restarts empty the caches, and nodes that were away take snapshots.
const FAULTS: &[Fault] = &[
    Fault::BucketFails,
    Fault::BucketFails,
    Fault::BucketSlow,
    Fault::BucketDamages,
    Fault::LatePack,
    Fault::NodeCrashes,
    Fault::ProcessKilled,
    Fault::Transfer,
    Fault::Isolated,
    Fault::Paused,
    Fault::DiskLost,
];

/// These strike in the middle of freeing, and of fetching back.
const DISK_FAULTS: &[Fault] = &[
    Fault::BucketFails,
    Fault::BucketDamages,
    Fault::SnapshotKills,
    Fault::DiskStops,
    Fault::DiskError,
    Fault::DiskFull,
    Fault::SlowDisk,
    Fault::AllCrash,
    Fault::WallClock,
    Fault::Members,
];

/// What a run must reach, each from so many seeds on.
const REACHED: [(&str, u64); 18] = [
    ("pages", 2),
    ("new packs", 2),
    ("rewritten packs", 2),
    ("deleted packs", 2),
    ("restore points", 2),
    ("deleted restore points", 2),
    ("bodies found only in a pack", 2),
    ("reads for clients", 2),
    ("snapshots without archived bodies", 2),
    ("archives that ended", 2),
    ("refused requests", 2),
    ("lost answers", 2),
    ("damaged transfers", 2),
    ("refused packs", 8),
    ("refused reads", 8),
    ("requests that hung", 8),
    ("requests that took effect late", 8),
    ("dead packs", 16),
];

fn with_archive(seed: u64) -> Options {
    Options {
        // The odd seeds spend their time on Kafka's clients.
        clients: if seed.is_multiple_of(2) { 3 } else { 0 },
        has_archive: true,
        has_redis: seed % 4 == 2,
        trouble: Duration::from_secs(number("TICKETRAIL_SIM_SECONDS", 30)),
        only: if seed % 6 < 3 { FAULTS } else { DISK_FAULTS },
        ..options(seed)
    }
}

#[test]
fn the_archive_loses_nothing_whatever_happens() {
    let (first, seeds) = (
        number("TICKETRAIL_SIM_FIRST", 0),
        number("TICKETRAIL_SIM_SEEDS", 2),
    );
    let (mut done, mut failed) = (Counts::default(), Vec::new());
    for seed in first..first + seeds {
        match tried(with_archive(seed)) {
            Ok(counts) => {
                println!(
                    "seed {seed}: {} entries, {:?}",
                    counts.entries, counts.archive
                );
                done.add(&counts);
            }
            Err(why) => {
                println!("{why}");
                failed.push(seed);
            }
        }
    }
    println!("{:#?}", done.archive);
    assert!(failed.is_empty(), "the seeds {failed:?} failed");
    for (what, seeds_min) in REACHED {
        assert!(
            seeds < seeds_min || done.archive.contains_key(what),
            "void: no {what}"
        );
    }
}

/// The cluster's time stands still once a majority of clocks has been ahead, and comes back.
#[test]
fn restore_points_go_on_while_time_stands_still() {
    let counts = clean(Options {
        only: &[Fault::ClocksLeap],
        trouble: Duration::from_secs(6),
        clients: 0,
        ..with_archive(4)
    });
    assert!(counts.faults.contains_key("ClocksLeap"), "void");
}

fn caught(planted: Planted, only: &'static [Fault], sign: &str) {
    caught_with(planted, 10, &[sign], |seed| Options {
        clients: 0,
        has_archive: true,
        only,
        trouble: Duration::from_secs(10),
        ..Options::new(seed)
    });
}

#[test]
fn bodies_that_are_freed_before_the_checkpoint_are_caught() {
    let sign = "of `streams/events`, which its checkpoint needs";
    caught(Planted::FreedBeforeCheckpoint, &[Fault::BucketFails], sign);
}

#[test]
fn the_deletion_of_a_named_pack_is_caught() {
    let sign = "which the restore point";
    caught(Planted::NamedPackDeleted, &[Fault::BucketSlow], sign);
}

#[test]
fn a_pack_that_is_accepted_from_a_deposed_leader_is_caught() {
    let sign = "accepted after it was given up";
    caught(Planted::LatePackAccepted, &[Fault::LatePack], sign);
}
