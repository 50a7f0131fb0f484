//! The product as it is shipped: three processes, real files, real sockets, real kills.
//!
//! Each file is one promise. `.ci/suites.toml` says which of them the gate runs, in a small size. Variables give the long forms:
//!
//! | variable | default | long form | what |
//! | --- | --- | --- | --- |
//! | `TICKETRAIL_REAL_INPUT` | `small` (3,000 stanzas) | `full` (all, about 60,000) | `real_input` |
//! | `TICKETRAIL_LEADER_KILLS` | `3` | `10` | kills of `dedup`, `failover`, `keys` and `transactions` |
//! | `TICKETRAIL_KEYS`, `TICKETRAIL_KEY_WORKERS` | `80`, `6` | `1000`, `50` | the keys of `keys`, and the workers of each of its queues and groups |
//! | `TICKETRAIL_TRANSFORM_ORDERS` | `2000` | `100000` | orders of `transactions::pipeline` |
//! | `TICKETRAIL_OFF_SECONDS` | `0` | `360` | how long all nodes are really off in `transactions::outage`; their clocks skip the rest of six minutes |
//! | `TICKETRAIL_AWAY_MIB` | `96` | `2048` | what a node misses in `catch_up` |
//! | `TICKETRAIL_BACKLOG_MESSAGES` | 40,000; five of the six shapes with `--ignored` | `10000000` (all shapes, with their bounds; release) | `backlog` |
//! | `TICKETRAIL_BACKLOG_NODES` | `3` | `1` | nodes of `backlog` |
//! | `TICKETRAIL_COLD_MIB` | `3072` (`--ignored`; release) | | the backlogs of `backlog::cold` |
//! | `TICKETRAIL_SEARCH_MESSAGES`, `TICKETRAIL_SEARCH_ROUNDS` | `1000000`, `21` (`--ignored`; release) | | the messages that `search::long_form` reads from the disk |
//! | `TICKETRAIL_STREAM_MIB` | `72` | `3072` (release) | the stream beside which a node joins in `streams::joining` |
//! | `TICKETRAIL_KEPT_MESSAGES` | `1000000` (`--ignored`; release) | | the messages whose memory `streams::figures` measures |
//! | `TICKETRAIL_BACKUP_MIB` | `48` | `2048` (release) | bytes of the larger backup of `backup` |
//! | `TICKETRAIL_REDRIVE_MESSAGES` | `20000` | `100000` (release) | dead letters of `redrive` |
//! | `TICKETRAIL_DELAYED_MESSAGES` | `5000` | `1000000` (release; prints memory and CPU) | messages that wait for their time in `times` |
//! | `TICKETRAIL_CONSOLE_QUEUES` | `2000` | `9000` | the queues of the story `thousands` of `console` |
//! | `TICKETRAIL_CUT_OFF_SECONDS` | `20` | `60` | how long a node is away in `isolated_nodes` |
//! | `TICKETRAIL_ROLLING_RESTARTS` | `1` | `5` | rounds of `rolling` |
//! | `TICKETRAIL_ROLLING_RATE` | `1000` | `10000` (release) | messages per second of `rolling` |
//! | `TICKETRAIL_TLS_CLIENTS` | `300` | `10000` (release; prints the time) | clients that connect again at once in `tls::reconnect_storm` |
//! | `TICKETRAIL_OVERLOAD_SECONDS` | `20` (`--ignored`; release) | `300` (1,000 stuck consumers, 10,000 idle connections) | `overload` |
//! | `TICKETRAIL_SOAK_SECONDS` | 10, with short leases | `600` (a queue with default settings) | `soak` of `ordinary_use` |
//! | `TICKETRAIL_SHOP_AWAY_SECONDS`, `TICKETRAIL_SHOP_ORDERS` | `2`, `60` | `120`, `3510` | the outage and the orders of `handlers::shop` |
//! | `TICKETRAIL_POWER_CUTS` | `8` | `200` | runs of the test `faults` in package `ticketrail-jepsen-like` |
//! | `TICKETRAIL_TEST_SEED` | fixed, printed | a number | the seed of `keys`, `transactions` and `power_cuts` |
//! | `TICKETRAIL_KEEP_DATA` | | `1` | keeps the nodes' folders and prints where they are |
//! | `TICKETRAIL_BIN` | | path | tests this program instead of building one |
#![allow(clippy::unwrap_used, clippy::result_large_err, missing_docs)]

mod alerts;
mod archive;
mod bad_input;
mod bench;
mod console;
mod dead_letters;
mod dedup;
mod divergence;
mod docs;
mod examples;
mod examples_copied;
mod exchanges;
mod full_disk;
mod go;
mod handler_exits;
mod handlers;
mod keys;
mod kubernetes;
mod leases;
mod limits;
mod lock_times;
mod lost_answers;
mod membership;
mod misconfiguration;
mod observability;
mod old_disks;
mod open_files;
mod ordinary_use;
mod overload;
mod package;
mod partitions;
mod python;
mod readiness;
mod real_input;
mod redrive;
mod released_data;
mod released_programs;
mod schedulers;
mod search;
mod settings;
mod shards;
mod standard_error;
mod streams;
mod systemd;
mod tls;
mod top;
mod transactions;
mod users;

/// The files with a test that runs `alone`. Such a test waits for those beside it to end, and meanwhile nothing else begins. Tests
/// begin in the order of their names, so these come last and together, and no long test keeps them waiting.
#[path = "."]
mod without_neighbours {
    pub(crate) mod backlog;
    pub(crate) mod backup;
    mod catch_up;
    mod compose;
    mod failover;
    mod isolated_nodes;
    mod programs;
    pub(crate) mod rolling;
    mod single_active_consumer;
    mod stops;
    mod times;
    pub(crate) mod upgrade;
}

use std::env;

use without_neighbours::{backlog, backup, rolling, upgrade};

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
