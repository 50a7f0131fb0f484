//! Each rule of each invariant has a history that breaks it, and a near miss that is legal.

use ticketrail_checker::{INVARIANTS, Verdict, check};

use crate::story::{history, lines, read, variants};

const LOST: &[&str] = &[
    "publish 1 {|info}; drained",
    "publish 1 {|late}; drained",
    "publish 1; cancel 1 {fail|info}; drained",
    "publish 1 info; {receive 1|}; drained",
    "publish 1; receive 1; ack 1 {fail|info}; drained",
    "publish 1; receive 1; ack 1 {refused|}; drained",
    "publish 1; receive 1; {nack|ack} 1; drained",
    "publish 1; receive 1; drained; ack 1 info {|early}",
    // The second delivery shows that the ack had no effect.
    "publish 1; receive 1 until=26; ack 1 info; {receive 1 count=2|}; drained",
    // Unless it is a subscription's, which may have got the message back unseen.
    "publish 1; receive 1 until={26|0}; ack 1 info; receive 1 count=2 client=2; drained",
    // Retention excuses only what it counts, and only in a stream.
    "declare queue=g stream=q; publish 1 2; drained queue=g trimmed={1|2}",
    "declare queue=g stream=q; publish 1; drained queue={q|g} trimmed=1",
    "declare queue=g stream=q; declare queue=h stream=q; publish 1;
     receive 1 queue=g; receive 1 queue=h; ack {h|g}:1; drained queue=g",
    // A partition is read back during its drain.
    "declare partition=true; publish 1; read 1; drained start={40|30}",
    "declare partition={false|true}; publish 1; read 1; drained start=30",
];

const PHANTOM: &[&str] = &[
    "{|publish 1 info}; receive 1",
    "{|publish 1 info}; read 1",
    "publish 1 {fail|info}; receive 1",
    "publish 1 {refused|}; receive 1",
    "publish {r:1|1}; receive 1",
    "receive 1 {|late}; publish 1",
    "publish 1 key=7; receive 1 key={8|7}",
    // Corrupt bodies break no other promise.
    "publish 1 2; {receive 0; ack 0; receive 0|receive 1; ack 1; receive 2}",
];

const DUPLICATED: &[&str] = &[
    "publish 1 id=1; publish 1 id={2|0}",
    "publish 1 id=1; receive 1 id={2|1}",
    "publish 1 id=1; publish 2 id={1|2}",
    "publish 1 2; receive 1; receive 2 offset={1|2}",
    "publish 1 info; publish 1; receive 1; receive 1 count=2 offset={2|1}",
    "declare max_deliveries=1; publish 1; receive 1; redrive {fail|info}; receive 1 offset=2 lease=2",
    "declare duplicates={false|true}; publish 1; read 1; read 1 from=2 offset=2 id=2",
];

const UNIQUE_JOB: &[&str] = &[
    "publish 1 job=7; publish 2 job=7 {|refused}",
    "publish 1 job=7; publish {2|r:2} job=7",
    "publish 1 job=7 info; publish 2 job=7; receive {1|2}",
    // A refusal needs an original.
    "publish 1 job=7 refused {|late}; publish 2 job=7",
    "publish 1 job=7 info; publish 2 job=7 refused {|late}; drained",
];

const REORDERED: &[&str] = &[
    "publish 2 {|late}; publish 1; receive 1 2",
    "publish 2 {|info}; publish 1; receive 1 2",
    "publish 1 {fail|info}; publish 2; publish 1; receive 1 2",
    "publish 2 info; receive 2 {|late}; publish 1; receive 1",
    "publish {2 1|1 2} info; receive 1 2",
    "declare max_deliveries=1; publish 2; publish 1; {|redrive}; receive 1 2",
    // They are stored in order, but not handed out so.
    "publish 1 2; receive 2 1 until=99 count={1|2}",
    "publish 1 2; receive 2 1 until={99|0}",
    "publish 1 {|key=7}; publish 2; receive 2 1 until=99",
    // A sender does not wait for its confirms.
    "publish 1 sender=7 late; publish 2 sender={7|8}; receive 1 offset=3; receive 2",
    "publish 1 2 sender=7; receive 2 hidden first; receive 1 hidden {first|}",
    "publish 1 2 sender=7; receive 2 hidden first; receive 1 hidden first client={1|2}",
    "publish 1 2 {sender=7|}; receive 2 1 hidden first",
];

const KEY_ORDER: &[&str] = &[
    "publish 1 key=7; publish 2 key={7|8}; receive 1 2",
    "publish 1 2 key=7; receive 1; receive 2 {|late}; ack 1",
    "publish 1 2 key=7; receive 1; ack 1 {fail|info}; receive 2",
    "publish 1 2 key=7; receive 1; ack 1 info; receive 2; {receive 1 count=2|}",
    "declare {|max_deliveries=1}; publish 1 2 key=7; receive 1; nack 1; receive 2",
    "declare key_batches={false|true}; publish 1 2 key=7; receive 1 2",
    "declare key_batches=true; publish 1 2 key=7; receive {2 1|1 2}",
    "declare key_batches=true; publish 1 2 key=7; receive 1 2; receive {2|1 2} count=2",
];

const TWO_HOLDERS: &[&str] = &[
    "publish 1; receive 1 until={36|35}; receive 1 count=2",
    "publish 1; receive 1 until=99; nack 1 {fail|info}; receive 1 count=2",
    "publish 1; receive 1 until=99; receive 1 count=2 {|late}; nack 1",
    // The second lease is newer by its count, newer by its start, or valid at the same time.
    "publish 1; receive 1 count=2 until=99; receive 1 early count={3|1}",
    "publish 1; receive 1 until=99; receive 1 lease=2 {|early}",
    "publish 1; receive 1 until=99; receive 1 lease=2 early until={26|25}",
    // Only its holder may get a receipt again.
    "publish 1; receive 1 until=99; receive 1 early until=99 client={2|1}",
];

const AFTER_ACK: &[&str] = &[
    "publish 1; receive 1; ack 1 {|info}; receive 1 count=2",
    "publish 1; receive 1; ack 1; receive 1 {|early}",
    "publish 1; receive 1 count=2; ack 1 lease=2; receive 1 early count={3|1}",
    // Outdated receipts. Receives of one client with the same start belong to one session.
    "publish 1; receive 1; receive 1 count=2 start=20 client={2|1}; ack 1",
    "publish 1; receive 1; receive 1 count=3 start=20; receive 1 early client=2 count={4|2}; ack 1",
    "publish 1; receive 1 lease=3; receive 1 lease=2 client=2; receive 1 start=20 end={27|45}; ack 1",
    "publish 1; receive 1; receive 1 count=2; ack 1 {|refused}",
    "publish 1; receive 1; receive 1 lease=2 {|early}; ack 1",
    "publish 1; receive 1; receive 1 lease=2 early; ack 1; ack 1 lease={2|1}",
    // Acks that name no lease.
    "publish 1; receive 1; receive 1 count=2; ack 1 lease=8; ack 1 lease=9 {|refused}",
    "publish 1; receive 1; ack 1 lease=8; receive 1 count=2 {|early}",
];

const UNMARKED: &[&str] = &[
    "publish 1; receive 1 first; receive 1 lease=2 early {first|}",
    "publish 1; receive 1 count=2; receive 1 first {|early}",
];

const DEAD_LETTER: &[&str] = &[
    "declare max_deliveries=2; publish 1; receive 1 count={3|2}",
    "declare max_deliveries=2; publish 1; receive 1; reject 1 {|info}; receive 1 count=2",
    "declare max_deliveries=2; publish 1; receive 1; receive 1 count=2; reject 1 {|refused}",
    "declare max_deliveries=2; publish 1; receive 1; reject 1; redrive; receive 1 lease=2 offset={1|2}",
];

const TORN: &[&str] = &[
    "publish 1 r:2 info; {receive 1|}; drained queue=r",
    "publish 1 r:2 info {|job=7}; receive 1; drained queue=r",
    // The whole batch may have arrived after the drain.
    "publish 1 r:2 info; receive 1 {|late}; drained queue=r",
    "declare queue=g stream=q; publish 1 2 info; receive 1 queue=g; ack g:1; drained queue=g trimmed={0|1}",
    // Results without their ack.
    "publish 1; receive 1; transact 1 r:2 info; receive 1 count=2; {receive 2 queue=r|}",
    "publish 1; receive 1; transact 1 r:2 info;
     receive 1 count=2; transact 1 r:3 lease=2; receive {2 3|3} queue=r",
    // An ack without its results.
    "publish 1; receive 1; transact 1 r:2 info; {|ack 1 info}; drained; drained queue=r",
    "publish 1; receive 1; transact 1 r:2 info; drained; drained queue=r {|early}",
    "publish 1; receive 1; transact 1 r:2 info {|job=7}; drained; drained queue=r",
    "declare stream=s; publish s:1; receive 1; transact 1 r:2 info; drained trimmed={0|1}; drained queue=r",
    // Work may be repeated, but not lost.
    "declare repeats_work={false|true}; publish 1; receive 1; transact 1 r:2 info; receive 1 count=2; receive 2 queue=r",
    "declare repeats_work=true; publish 1; receive 1; transact 1 r:2 info; drained; {|receive 2 queue=r hidden; ack r:2}; drained queue=r",
];

const STALE_COUNT: &[&str] = &[
    "declare scheduled={false|true}; count",
    "publish 1 {|late}; count published=0",
    "publish 1 {fail|info}; count published=1",
    "count published=1 {|late}; publish 1",
    "publish 1 info; publish 1; count published={2|1}",
    "publish 1 info; receive 1 {|late}; count published=0",
    "publish 1 info; count published=1 {|late}; count published=0",
    "publish 1; count published=0 {|info}",
    "publish 1; receive 1; ack 1 {|info}; count acknowledged=0",
    "publish 1; receive 1; ack 1 {refused|info}; count acknowledged=1",
    "publish 1; receive 1; ack 1 info; count acknowledged=1 {|late}; count acknowledged=0",
];

const STREAM: &[&str] = &[
    "publish 1 2 3; read 1 {3|2}",
    "publish 1 2; read 2 from={1|2}",
    // The stream ends at offset 100.
    "declare retains=10; read from=100 first={91|90}",
    "declare {|retains=99}; read first=1",
    "declare queue=g stream=q from={2|1}; publish 1; receive 1 queue=g",
    "declare queue=g stream=q from=1; publish 1; receive 1 queue=g; ack g:1 {fail|info}; drained queue=g before=2",
    "declare queue=g stream=q from=1; publish 1 2; drained queue=g before=3 trimmed={1|2}",
];

const POSITION: &[&str] = &[
    "commit 1; commit 2 {|info}; position 1",
    "commit 1; commit 2 {|late}; position 1",
    "commit {1|2} info; position 2",
    "position 1 {|late}; commit 1",
    "commit 1 fenced {|info}",
    "commit 1 info {fenced|}; position 1",
];

const STALE_END: &[&str] = &[
    "publish 1; end {1|2}; read 1",
    "publish 1 {|late}; end 1; read 1",
];

const EXACTLY_ONCE: &[&str] = &[
    // Two transactions have the same input, or a reader gets one output twice.
    "transform 1; transform 2 input={1|2}; observe 1 2",
    "transform 1 info; transform 2 input=1; observe {1 2|2} complete",
    "transform 1; observe 1; observe 1 reader={r|s}",
    "declare pipeline=true; publish 1 info; transform 1; transform 2 input={1|2}; observe 1 2",
    // An input has no output.
    "declare pipeline=true; publish 1 {|info}; observe complete",
    "declare pipeline=true; publish 1; transform 1 fail; observe {complete|}",
    // A group that leases is a reader, too. It may get one output again.
    "declare pipeline=true; declare queue=g stream=q; transform 1; transform 2 input={1|2};
     receive 1 2 queue=g; receive 1 queue=g count=2",
    "declare pipeline=true; declare queue=i pipeline=true; declare queue=g stream=q;
     publish i:1 {|info}; drained queue=g",
];

const ABORTED_READ: &[&str] = &[
    "transform 1 {fail|info}; observe 1",
    "transform 1 {fail|info}; observe 1 table",
    "{|transform 1}; observe 1",
    // It is not also a second output of its input.
    "transform 1 fail; transform 2 input=1; observe {1 2|2} complete",
    "declare pipeline=true; declare queue=g stream=q; transform 1 {fail|info}; receive 1 queue=g",
    "declare pipeline=true; declare queue=g stream=q; transform 1; receive {0|1} queue=g",
];

const TORN_TRANSACTION: &[&str] = &[
    "transform 1 2 info; observe {1|} complete",
    "transform 1 2; observe 1 {complete|}",
    "transform 1 {|info}; observe complete",
    // One topic or one reader has it, and another does not.
    "transform 1 info; observe {1|} table; observe complete",
    "declare pipeline=true; declare queue=g stream=q; transform 1 info; observe {1|}; drained queue=g",
    // Positions without their records.
    "declare pipeline=true; transform 1 {fail|info}; position 2",
    "declare pipeline=true; transform 1 info; position 2; observe {|1} complete",
    "declare pipeline=true; transform 1 2; position {2|3} early",
    // Records without their positions.
    "declare pipeline=true; transform 1 {|late}; position 0",
    "declare pipeline=true; transform 1 info; observe 1 {|late}; position 0",
    "declare pipeline=true; declare queue=p pipeline=true; transform 1 p:2; position 2; position {0|3} queue=p",
];

const LOST_LAST_VALUE: &[&str] = &[
    "transform 1; transform 2; observe {1|2} table complete",
    "transform 1 key=8; transform 2; observe 2 table complete; {|observe 1 table key=8}",
    "transform 1; transform 2 {|fail}; observe 1 table complete",
    "transform 1; observe table {complete|}",
    // The outputs show that a transaction without an answer was committed.
    "transform 1; transform 2 info; observe {1 2|1}; observe 1 table complete",
    // An older value is behind the last one.
    "transform 1 2; observe 1 table offset={3|1}; observe 2 table complete",
];

const STALE_TOPOLOGY: &[&str] = &[
    "enable {fail|info}; publish 1 needs=b",
    "publish 1 needs=b {|late}; enable",
    "enable; disable {|info}; publish 1 needs=b",
    "enable; disable grace={4|5}; publish 1 needs=b",
    "enable; disable; publish 1 needs=b info; {receive 1|}",
    // An unanswered call may take effect late, and a retry may get the first answer.
    "enable {fail|info}; enable; disable; publish 1 needs=b",
    "enable; {|publish 1 needs=b info}; disable; publish 1 needs=b",
    "enable {|info}; publish 1 needs=b refused",
    "enable {|late}; publish 1 needs=b refused fail",
    "enable; disable {fail|info}; publish 1 needs=b refused",
];

const STATUS: &[&str] = &[
    "publish 1 {|late}; inspect 1 state=missing",
    "publish 1; receive 1; ack 1 {fail|info}; inspect 1 state=done",
    "publish 1; cancel 1 {fail|info}; inspect 1 state=cancelled",
    "publish 1; receive 1; ack 1 {|late}; inspect 1 state=running",
    "publish 1; receive 1; ack 1; cancel 1 state={running|done}",
    // It goes back, on another node.
    "publish 1; receive 1; ack 1 info; inspect 1 state=done {|late}; inspect 1 state=waiting node=2",
    "publish 1; cancel 1 state=cancelled {|late}; inspect 1 state=waiting",
    // It has two ends, in whichever order.
    "publish 1; receive 1; cancel 1; ack 1 late {|info}; inspect 1 state=cancelled",
    "publish 1; receive 1; cancel 1; ack 1 info; inspect 1 state=done late; inspect 1 state={cancelled|done}",
];

const RESULT: &[&str] = &[
    "publish 1; receive 1; ack 1 result=7; inspect 1 state=done result={8|7}",
    "publish 1; receive 1; ack 1 result=7; {inspect|cancel} 1 state=done",
    "publish 1; receive 1; ack 1 result=7 info; inspect 1 state=done result={0|7}",
    "publish 1; receive 1; receive 1 count=2; ack 1 result=7 info; ack 1 lease=2 result=8;
     inspect 1 state=done result={7|8}",
    "publish 1; receive 1; receive 1 count=2; ack 1 result=7 info; ack 1 lease=2 result=8 info;
     inspect 1 state=done result=8; inspect 1 state=done result={7|8}",
];

const AFTER_CANCEL: &[&str] = &[
    "publish 1; cancel 1 state=cancelled {|info}; receive 1",
    "publish 1; cancel 1 state=cancelled; receive 1 {|early}",
    // The answer names the last attempt.
    "publish 1; receive 1; cancel 1 late attempt={1|2}; receive 1 count=2",
];

const OCCURRENCE: &[&str] = &[
    "schedule; arrive 1; arrive 1 id={2|1}",
    "schedule; arrive 1 published_at={99|100}",
    "schedule; arrive 2 due={150|100}",
    "schedule; arrive 1 due={0|100}",
    "{|schedule}; arrive 1",
    "schedule; arrive 1 id={3|1}; arrive 2",
];

const SCHEDULE_COUNT: &[&str] = &[
    // An occurrence is neither published nor skipped.
    "schedule; arrive 1; tally published=1 skipped={0|1} next=300",
    // It is counted as published, and never arrives.
    "schedule; tally published=2; arrive 1 {|2}; drained",
    "schedule; arrive 1; tally published=2 {|late}; drained",
    // It is counted as skipped, and arrives.
    "schedule; tally published=1 skipped=1; arrive 1 {2|3}",
    "schedule may_skip={false|true}; tally skipped=1",
    "schedule may_skip=false; fault nemesis={kill|full-quota}; tally skipped=1",
    "schedule; tally skipped=2 {|late}; tally skipped=1",
    "schedule; arrive 1 {|late}; tally",
];

const SECOND_OWNER: &[&str] = &[
    "declare namespace=n; publish 1 id=1; publish 2 id=2 shard={1|0}",
    "declare namespace=n; publish 1 id=1; place shard={1|0}",
    "declare namespace=n; publish 1 id=1; place shard=1 {|info}",
    "declare namespace=n; publish 1 id=1; place shard=1 {|early}",
    "declare namespace=n; publish 1 id=1; place shard=1 {|late}; receive 1; ack 1; drained",
    "declare namespace=n; publish 1 id=1; declare queue=r namespace={n|m}; publish r:2 id=2 shard=1",
    // After the drain, the namespace may be deleted and created elsewhere.
    "declare namespace=n; publish 1 id=1; receive 1; ack 1; {|drained};
     declare queue=r namespace=n; publish r:2 id=2 shard=1",
    // Only a message's id shows who has stored it.
    "declare namespace=n; publish 1 id=1; publish 2 id={2|0} shard=1",
];

const FORMER_OWNER: &[&str] = &[
    "declare namespace=n; publish 1 info error={NAMESPACE_NOT_FOUND|NO_LEADER}",
    "declare namespace=n; receive info error=QUEUE_NOT_FOUND {|early}",
    "declare namespace=n; {|drained}; count info error=NAMESPACE_NOT_FOUND",
    "declare namespace=n; publish 1; receive 1; ack 1 info error={NAMESPACE_NOT_FOUND|NO_LEADER}",
];

const SPLIT_BRAIN: &[&str] = &[
    "status leader=1; status leader=2 shard={0|1}",
    "status digest=1; status digest=2 shard={0|1}",
    "status leader=1; status leader=2 term={1|2}",
    "status leader=1; status leader={2|0}",
    "status digest=1; status digest=2 index={100|200}",
    "status digest=1; status digest=1 index=0; status digest=0 index={100|0}",
];

const CRASH: &[&str] = &["exit expected={false|true}"];

const CLIENT_ERROR: &[&str] = &[
    "{unexpected|receive} fail",
    "fault nemesis={kill|bit-flip}; unexpected fail error=DATA_LOSS",
    "fault nemesis=bit-flip; unexpected fail error={INTERNAL|DATA_LOSS}",
    "fault nemesis=bit-flip; unexpected fail error=DATA_LOSS node={2|1}",
    "unexpected fail error=DATA_LOSS; fault nemesis=bit-flip {|early}",
];

const NO_RECOVERY: &[&str] = &["fault; recover {fail|}", "drained {fail|}"];

const CASES: &[(&str, &[&str])] = &[
    ("lost", LOST),
    ("phantom", PHANTOM),
    ("duplicated", DUPLICATED),
    ("unique-job", UNIQUE_JOB),
    ("reordered", REORDERED),
    ("key-order", KEY_ORDER),
    ("two-holders", TWO_HOLDERS),
    ("after-ack", AFTER_ACK),
    ("unmarked", UNMARKED),
    ("dead-letter", DEAD_LETTER),
    ("torn", TORN),
    ("stale-count", STALE_COUNT),
    ("stream", STREAM),
    ("position", POSITION),
    ("stale-end", STALE_END),
    ("exactly-once", EXACTLY_ONCE),
    ("aborted-read", ABORTED_READ),
    ("torn-transaction", TORN_TRANSACTION),
    ("lost-last-value", LOST_LAST_VALUE),
    ("stale-topology", STALE_TOPOLOGY),
    ("status", STATUS),
    ("result", RESULT),
    ("after-cancel", AFTER_CANCEL),
    ("occurrence", OCCURRENCE),
    ("schedule-count", SCHEDULE_COUNT),
    ("second-owner", SECOND_OWNER),
    ("former-owner", FORMER_OWNER),
    ("split-brain", SPLIT_BRAIN),
    ("crash", CRASH),
    ("client-error", CLIENT_ERROR),
    ("no-recovery", NO_RECOVERY),
];

/// The invariants that a story breaks, which must not depend on the order of its lines.
fn broken(story: &str) -> Vec<&'static str> {
    let mut lines = lines(story);
    let [backwards, forwards] = [(); 2].map(|()| {
        lines.reverse();
        let violations = check(&read(&lines.join("\n"))).violations;
        Vec::from_iter(violations.iter().map(|violation| violation.invariant))
    });
    assert_eq!(forwards, backwards, "{story}");
    forwards
}

#[test]
fn each_invariant_has_cases() {
    let tested = CASES.iter().filter(|(_, stories)| !stories.is_empty());
    let tested: Vec<_> = tested.map(|(name, _)| *name).collect();
    let all: Vec<_> = INVARIANTS.iter().map(|one| one.name).collect();
    assert_eq!(tested, all);
}

#[test]
fn each_history_breaks_only_its_invariant_and_its_near_miss_breaks_none() {
    let mut misjudged = Vec::new();
    for (name, stories) in CASES {
        for story in *stories {
            let found = variants(story).map(|story| broken(&story));
            if found != [vec![*name], vec![]] {
                misjudged.push(format!("{name}: `{story}` breaks {found:?}"));
            }
        }
    }
    assert!(misjudged.is_empty(), "{misjudged:#?}");
}

#[test]
fn a_violation_names_its_lines_and_outweighs_a_void_run() {
    let analysis = check(&history("publish 1; status; receive 1; drained"));
    assert_eq!(analysis.violations[0].lines, [1, 3, 4]);
    assert!(!analysis.missing.is_empty());
    assert_eq!(analysis.verdict(), Verdict::Violated);
}

#[test]
fn the_largest_numbers_do_not_overflow() {
    let story = "enable; disable grace=MAX; publish 1 needs=b; read 1 from=MAX offset=MAX;
        declare queue=g stream=q from=MAX; drained queue=g before=MAX trimmed=MAX";
    assert!(broken(&story.replace("MAX", &u64::MAX.to_string())).is_empty());
}
