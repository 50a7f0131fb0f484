//! Order by key in the groups of a stream: rules 12 and 13 of `group/keys.rs`.

use std::string::String;
use std::vec;

use crate::command::*;
use crate::stories::groups::catch_up;
use crate::stories::keys::*;
use crate::stories::keys_prefetch::attach_several;
use crate::stories::script::*;
use crate::stories::streams::*;
use crate::*;

/// Creates the stream `s`, with one message per character of `keys`, and its group `g`. Also returns the group's internal queue name.
fn with_group(stream: QueueSettings, settings: QueueSettings, keys: &str) -> (Script, String) {
    let mut script = Script::with_stream(stream, &[]);
    script.run(group("g", StreamPosition::Earliest, settings));
    for first in (0..keys.len()).step_by(100) {
        script.run(keyed("s", &keys[first..keys.len().min(first + 100)]));
    }
    (script, of_s("g"))
}

/// Keys for a publish: `a` and `b` alternate for more messages than one entry can skip, followed by one `c`.
fn many() -> String {
    "ab".repeat(limits::SWEPT_PER_ENTRY_MAX as usize + 50) + "c"
}

#[test]
fn each_group_has_its_own_lines_of_what_its_position_has_passed() {
    let (mut script, g) = with_group(for_ever(), impatient(), "aab-bac");
    script.run(group("h", StreamPosition::Offset(Offset(1)), impatient()));
    assert_eq!(script.key_counts(&g), [0, 0, 0]);
    assert_eq!(script.take(&g, 3), [0, 2, 3]);
    assert_eq!(script.key_counts(&g), [2, 1, 0]);
    assert_eq!(script.take(&g, 9), [6]);
    assert!(!script.queue(&g).receivable);
    let view = script.queue(&g).group.unwrap();
    assert_eq!((view.next_offset, view.lag), (Offset(7), 7));
    assert_eq!(script.drain(&of_s("h")), [1, 2, 3, 4, 5, 6]);
    script.end(&g, 0, ACK);
    assert_eq!(script.events, ["q2 ready"]);
    assert_eq!(script.drain(&g), [1, 5]);
}

#[test]
fn a_receive_that_only_passes_over_may_ask_again_under_its_attempt() {
    let (mut script, g) = with_group(for_ever(), impatient(), "aa");
    script.take(&g, 1);
    assert_eq!(script.receive(&g, 1, "again"), []);
    script.end(&g, 0, ACK);
    assert_eq!(in_words(&script.receive(&g, 1, "again")), ["1@2 x1"]);
}

#[test]
fn a_stuck_key_is_passed_in_steps_and_holds_up_no_other() {
    let (mut script, g) = with_group(for_ever(), impatient(), &many());
    script.run(attach(&g, 1, 9));
    assert_eq!(script.events[0], "s1 gets 0-1@1 x1");
    script.restart();
    assert_eq!(catch_up(&mut script), 2);
    let waiting = many().len() as u64 - 3;
    assert_eq!(script.counts(&g), [waiting, 0, 3, 0]);
    assert_eq!(script.key_counts(&g), [3, waiting, 0]);
}

#[test]
fn who_asks_once_gets_each_key_in_order_however_much_waits() {
    let (mut script, g) = with_group(for_ever(), impatient(), &many());
    let last = many().len() as u64 - 1;
    let mut got = vec![];
    while script.queue(&g).receivable {
        got.extend(script.take(&g, 9));
    }
    assert_eq!(got, [0, 1, last]);
    script.end(&g, 1, ACK);
    assert!(script.drain(&g).into_iter().eq((3..last).step_by(2)));
    script.restart();
    script.end(&g, 0, ACK);
    assert!(script.drain(&g).into_iter().eq((2..last).step_by(2)));
}

#[test]
fn followers_come_from_the_tail_too() {
    let (mut script, g) = with_group(for_ever(), impatient(), "aabab");
    assert_eq!(script.take_several(&g, 9, 2), [0, 2, 1, 4]);
    script.run(attach_several(&g, 1, 9, 3));
    script.run(keyed("s", "cc"));
    assert_eq!(script.events[..2], ["s1 gets 5@5 x1", "s1 gets 6@6 x1"]);
    script.end(&g, 5, nack_for(500));
    assert_eq!(script.events, ["s1 loses 6"]);
}

#[test]
fn delayed_messages_and_dead_letters_keep_their_keys_in_a_stream() {
    let (mut script, g) = with_group(for_ever(), impatient(), "a");
    script.run(keyed_with("s", "a", |p| p.runs[0].timing.delay_ms = 500));
    script.run(create("q", dead_to("s", 1)));
    script.run(keyed("q", "a"));
    script.work("q", 1, REJECT, "");
    script.pass(500);
    assert_eq!(script.take(&g, 9), [0]);
    assert_eq!(script.key_counts(&g), [1, 2, 0]);
}

#[test]
fn what_waits_expires_when_it_is_next() {
    let (mut script, g) = with_group(for_ever(), impatient(), "a");
    script.run(keyed_with("s", "aa", |p| {
        p.runs[0].timing.ttl_ms = Some(500)
    }));
    script.run(keyed("s", "a"));
    assert_eq!(script.take(&g, 9), [0]);
    script.pass(500);
    script.end(&g, 0, ACK);
    assert_eq!(script.drain(&g), [3]);
    assert_eq!(script.queue(&g).counters.expired, 2);
}

#[test]
fn a_group_holds_and_a_dead_letter_that_comes_back_joins_its_line() {
    let (mut script, g) = with_group(for_ever(), holding(dead_to("dead", 9)), "aab");
    script.run(group("h", StreamPosition::Earliest, dead_to("dead", 9)));
    script.run(create("dead", impatient()));
    let h = of_s("h");
    for name in [&g, &h] {
        script.work(name, 1, REJECT, "");
    }
    assert_eq!(
        (script.drain(&g), script.key_counts(&g)),
        (vec![2], [1, 1, 1])
    );
    script.job(&g, redrive(None), 9);
    assert_eq!(script.drain(&g), [0, 1]);
    assert_eq!(script.take(&h, 1), [1]);
    assert_eq!(script.job("dead", redrive(None), 9), (1, 0));
    assert_eq!(script.drain(&h), [2]);
    script.end(&h, 1, ACK);
    assert_eq!(script.drain(&h), [0]);
}

/// A publish that replaces a group's dead letter at `offset` with a corrected message for that group.
fn correction(script: &Script, group: &str, offset: u64, key: &str) -> Command {
    let (queue, offset) = (script.queue(group).id, Offset(offset));
    let message = script.state.peek(queue, None, offset, 1)[0].message_id;
    let letter = MessageAt {
        queue,
        offset,
        message,
    };
    keyed_with(group, key, |p| p.takes = Some(Taken::Letter(letter)))
}

/// A stream with messages keyed `aab` and the groups `g` and `h`. Group `g` has parked the first message and received a correction for it.
fn with_correction(stream: QueueSettings) -> (Script, String) {
    let (mut script, g) = with_group(stream, holding(impatient()), "aab");
    script.run(group("h", StreamPosition::Earliest, impatient()));
    script.work(&g, 1, REJECT, "");
    assert_eq!(script.drain(&g), [2]);
    script.run(correction(&script, &g, 0, "a"));
    assert_eq!((script.live(), script.key_counts(&g)), (4, [1, 1, 0]));
    (script, g)
}

fn first_id(script: &mut Script, group: &str, attempt: &str) -> u64 {
    script.receive(group, 1, attempt)[0].first_message_id.0
}

#[test]
fn a_held_message_is_corrected_in_its_place_for_its_group_alone() {
    let (mut script, g) = with_correction(for_ever());
    script.restart();
    let grant = script.receive(&g, 9, "a").pop().unwrap();
    let told = (grant.first_offset.0, grant.first_message_id.0);
    assert_eq!((told, grant.delivery_count), ((0, 4), 1));
    assert_eq!(grant.deaths, []);
    assert_eq!(first_id(&mut script, &of_s("h"), "a"), 1);
    script.end(&g, 0, REJECT);
    script.run(correction(&script, &g, 0, "a"));
    assert_eq!((script.live(), first_id(&mut script, &g, "b")), (4, 5));
    script.end(&g, 0, ACK);
    assert_eq!((script.live(), script.drain(&g)), (3, vec![1]));
}

#[test]
fn a_correction_ends_with_a_seek_a_cut_or_its_group() {
    let (mut script, g) = with_correction(for_ever());
    script.run(seek("g", 0));
    assert_eq!((script.live(), first_id(&mut script, &g, "a")), (3, 1));

    let (mut script, g) = with_correction(keeping(None, Some(3), None));
    script.run(keyed("s", "c"));
    assert_eq!((script.live(), script.drain(&g)), (3, vec![1, 3]));

    let (mut script, g) = with_correction(for_ever());
    script.run(Command::DeleteQueue(DeleteQueue {
        namespace: "default".into(),
        queue: g,
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    }));
    assert_eq!(script.live(), 3);
}

#[test]
fn a_correction_in_a_group_changes_neither_key_nor_times() {
    let (mut script, g) = with_group(for_ever(), holding(impatient()), "aa");
    script.work(&g, 1, REJECT, "");
    let mut delayed = correction(&script, &g, 0, "a");
    if let Command::Publish(publish) = &mut delayed {
        publish.runs[0].timing.delay_ms = 5;
    }
    let other_key = correction(&script, &g, 0, "b");
    for (command, wrong) in [(other_key, "group_key"), (delayed, "keep_times")] {
        let refused = script.refused(command);
        assert!(matches!(refused, Rejection::InvalidField { field, .. } if field == wrong));
    }
    let waits = correction(&script, &g, 1, "a");
    assert_eq!(script.refused(waits), Rejection::DeadLetterNotFound);
    assert_eq!(script.key_counts(&g), [1, 0, 1]);
}

#[test]
fn a_cut_frees_a_key_but_not_while_its_message_is_leased() {
    let stream = keeping(None, Some(4), None);
    let (mut script, g) = with_group(stream, holding(impatient()), "abab");
    assert_eq!(script.take(&g, 9), [0, 1]);
    script.end(&g, 1, REJECT);
    script.run(keyed("s", "aaa"));
    assert_eq!(script.drain(&g), [3]);
    assert_eq!(script.key_counts(&g), [1, 3, 0]);
    script.end(&g, 0, NACK);
    assert_eq!(script.drain(&g), [4, 5, 6]);
    assert_eq!(
        (script.queue(&g).counters.cut, script.key_counts(&g)),
        (3, [0; 3])
    );
}

#[test]
fn many_that_wait_are_cut_in_steps() {
    let (mut script, g) = with_group(for_ever(), impatient(), &many());
    script.run(attach(&g, 1, 9));
    catch_up(&mut script);
    script.run(purge("s", false));
    assert!(catch_up(&mut script) >= 2);
    assert_eq!(
        (script.counts(&g), script.key_counts(&g)),
        ([0, 0, 3, 0], [3, 0, 0])
    );
    script.run(detach(1, true));
    assert_eq!(script.key_counts(&g), [0; 3]);
    assert_eq!(script.state.live_bodies(), []);
}

#[test]
fn a_seek_frees_all_keys_and_what_was_held_before_its_goal_goes_to_the_target() {
    let (mut script, g) = with_group(for_ever(), holding(dead_to("dead", 9)), "abcabcc");
    script.run(create("dead", impatient()));
    assert_eq!(script.take_several(&g, 9, 2), [0, 1, 2, 3, 4, 5]);
    script.end(&g, 0, REJECT);
    script.end(&g, 1, REJECT);
    script.run(seek("g", 1));
    assert_eq!(
        (script.counts(&g), script.key_counts(&g)),
        ([6, 0, 0, 0], [0; 3])
    );
    assert_eq!(script.queue("dead").ready, 1);
    assert_eq!(script.take(&g, 9), [1, 2, 3]);
}

#[test]
fn a_seek_in_steps_may_be_restored_in_between() {
    let (mut script, g) = with_group(for_ever(), impatient(), &many());
    script.run(attach_several(&g, 1, 1_000, 1_000));
    catch_up(&mut script);
    assert_eq!(script.queue(&g).in_flight, many().len() as u64);
    script.run(prefetch(1, 0));
    script.run(seek("g", 2));
    assert!(!script.queue(&g).receivable);
    script.restart();
    catch_up(&mut script);
    assert_eq!(script.key_counts(&g), [0; 3]);
    assert_eq!(script.take(&g, 2), [2, 3]);
}
