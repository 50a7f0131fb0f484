//! The time without service, and which fault is blamed for it.

use ticketrail_checker::availability::{Outages, Row, gaps};

use crate::story::history;

fn rows(runs: &[&str]) -> Vec<String> {
    let mut outages = Outages::default();
    runs.iter().for_each(|run| outages.add(&history(run)));
    let text = |row: Row| {
        format!(
            "{} {}/{}: median {}, max {}",
            row.faults, row.nemesis, row.target, row.median, row.max
        )
    };
    outages.rows().map(text).collect()
}

#[test]
fn only_a_confirm_ends_a_gap() {
    let story = "publish 1 late; publish 2; publish 3 info; publish 4 refused; recover; publish 5";
    assert_eq!(gaps(&history(story)), [25..65, 65..1000]);
}

#[test]
fn a_fault_is_blamed_for_no_gap_before_it_or_after_its_recovery() {
    let story = "publish 1 early end=0; recover; publish 2; fault; publish 3; recover; publish 4; publish 5 late";
    assert_eq!(rows(&[story]), ["1 kill/leader: median 20, max 20"]);
}

#[test]
fn runs_add_up_and_faults_that_overlap_count_as_one() {
    let runs = [
        "publish 1; fault; recover fail end=915",
        "publish 1; fault; publish 2; recover",
        "publish 1; fault; recover; publish 2",
        "publish 1; fault; fault nemesis=pause; recover; publish 2",
    ];
    assert_eq!(
        rows(&runs),
        [
            "1 combined/: median 40, max 40",
            "3 kill/leader: median 30, max 900"
        ]
    );
}

#[test]
fn an_interrupted_round_is_not_measured() {
    assert!(rows(&["", "publish 1; fault; fault nemesis=pause; publish 2"]).is_empty());
}

#[test]
fn the_time_after_a_fault_counts_from_its_end() {
    let mut outages = Outages::default();
    outages.add(&history("publish 1; fault; recover; publish 2"));
    let row = outages.rows().next().expect("one fault");
    assert_eq!((row.max, row.after_max), (30, 15));
}

#[test]
fn the_confirms_of_one_shard_hide_no_gap_of_another() {
    let story =
        "publish 1 shard=1; publish 2; fault; publish 3; recover; publish 4; publish 5 shard=1";
    assert_eq!(rows(&[story]), ["1 kill/leader: median 60, max 60"]);
}
