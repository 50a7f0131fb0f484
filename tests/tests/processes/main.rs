//! The product as it is shipped: three processes, real files, real sockets, real kills.
//!
//! Each file is one promise. Everything here runs in `cargo test` in a small size; the long forms:
//!
//! | variable | default | long form | what |
//! | --- | --- | --- | --- |
//! | `TICKETRAIL_REAL_INPUT` | `small` (3,000 stanzas) | `full` (all, about 60,000) | `real_input` |
//! | `TICKETRAIL_LEADER_KILLS` | `3` | `10` | leader kills of `dedup` and `failover` |
//! | `TICKETRAIL_AWAY_MIB` | `96` | `2048` | what a node misses in `away` |
//! | `TICKETRAIL_BACKLOG_MESSAGES` | 40,000 of one shape | `10000000` (all shapes, with their bounds; release) | `backlog` |
//! | `TICKETRAIL_BACKLOG_NODES` | `3` | `1` | nodes of `backlog` |
//! | `TICKETRAIL_COLD_MIB`, `TICKETRAIL_COLD_ROUNDS` | does not run | `3072`, `21` (`--ignored`; release) | the backlog that `backlog::cold` reads from the disk |
//! | `TICKETRAIL_SEARCH_MESSAGES`, `TICKETRAIL_SEARCH_ROUNDS` | does not run | `1000000`, `21` (release) | the messages that `search::long_form` reads from the disk |
//! | `TICKETRAIL_BACKUP_MIB` | `48` | `2048` (release) | bytes of the larger backup of `backup` |
//! | `TICKETRAIL_REDRIVE_MESSAGES` | `20000` | `100000` (release) | dead letters of `redrive` |
//! | `TICKETRAIL_DELAYED_MESSAGES` | `5000` | `1000000` (release; prints memory and CPU) | messages that wait for their time in `times` |
//! | `TICKETRAIL_CUT_OFF_SECONDS` | `20` | `60` | how long a node is away in `cut_off` |
//! | `TICKETRAIL_ROLLING_RESTARTS` | `1` | `5` | rounds of `rolling` |
//! | `TICKETRAIL_ROLLING_RATE` | `1000` | `10000` (release) | messages per second of `rolling` |
//! | `TICKETRAIL_OVERLOAD_SECONDS` | does not run | `300` (1,000 stuck consumers, 10,000 idle connections) | `overload` |
//! | `TICKETRAIL_SOAK_SECONDS` | 10, with short leases | `600` (a queue with default settings) | `soak` of `ordinary_use` |
//! | `TICKETRAIL_POWER_CUTS` | `15` | `200` | runs of the test `faults` in package `ticketrail-jepsen-like` |
//! | `TICKETRAIL_POWER_CUTS_SEED` | random, printed | a number | where the dice of `power_cuts` begin |
//! | `TICKETRAIL_KEEP_DATA` | | `1` | keeps the nodes' folders and prints where they are |
//! | `TICKETRAIL_BIN` | | path | tests this program instead of building one |
#![allow(clippy::unwrap_used, missing_docs)]

mod alerts;
mod away;
mod backlog;
mod backup;
mod bad_input;
mod bench;
mod compose;
mod console;
mod copied;
mod cut_off;
mod dead_letters;
mod dedup;
mod divergence;
mod docs;
mod examples;
mod exchanges;
mod failover;
mod full_disk;
mod handlers;
mod holds;
mod kubernetes;
mod leases;
mod limits;
mod lost_answers;
mod membership;
mod observability;
mod odd_ends;
mod old_disks;
mod open_files;
mod ordinary_use;
mod overload;
mod package;
mod partitions;
mod programs;
mod python;
mod real_input;
mod redrive;
mod released_data;
mod rolling;
mod search;
mod set_up_wrongly;
mod settings;
mod single_active_consumer;
mod standard_error;
mod stops;
mod systemd;
mod times;
mod top;
mod upgrade;
mod well;

use std::env;
use std::io::{self, Write as _};

/// Says that a test is skipped, on the standard error itself, which the test harness does not keep to itself.
///
/// # Panics
/// In CI: there it must not be skipped.
fn skipped(what: &str, why: &str) {
    assert!(env::var_os("CI").is_none(), "{what} cannot run: {why}");
    say_skipped(what, why);
}

/// The same for what the machine of CI need not have either.
fn say_skipped(what: &str, why: &str) {
    let _ = writeln!(io::stderr().lock(), "SKIPPED: {what}: {why}");
}

/// A number from the environment.
fn number(name: &str, otherwise: usize) -> usize {
    env::var(name)
        .ok()
        .map_or(otherwise, |text| text.parse().unwrap())
}

/// Leader kills of the tests that kill leaders.
fn leader_kills() -> usize {
    number("TICKETRAIL_LEADER_KILLS", 3)
}
