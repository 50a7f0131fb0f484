//! Tests of the screen of `top`, rendered as text.

use std::time::Duration;

use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ticketrail_client::proto::Refusal;
use ticketrail_client::{Bytes, Error};
use ticketrail_views::overview::{NodeState, QueueRow};

use super::*;
use crate::verbs::top::text;

fn seen() -> Overview {
    let refused = Refusal {
        reason: "CONNECT_FAILED".to_owned(),
        ..Default::default()
    };
    let node = |node_id, role, state: NodeState| {
        let up = state.is_up();
        let mut node = NodeRow::default();
        node.node_id = node_id;
        node.role = role;
        node.client_address = format!("10.0.0.{node_id}:7400");
        node.server_version = if up { "0.1.0" } else { "" }.to_owned();
        node.applied_index = up.then_some(12_345);
        node.lag_entries = Some(if up { 0 } else { 77 });
        node.disk_taken_bytes = up.then_some(64 << 20);
        node.disk_free_bytes = up.then_some(3 << 30);
        node.state = state;
        node
    };
    let busy = |name: &str, ready: u64, paused| {
        let mut queue = queue(name);
        queue.ready = ready;
        queue.in_flight = 3;
        queue.published_per_second = Some(1_234.4);
        queue.acknowledged_per_second = Some(0.5);
        queue.oldest_ready_age = (ready > 0).then(|| Duration::from_secs(125));
        queue.consumers = 2;
        queue.paused = paused;
        queue
    };
    let mut seen = Overview::default();
    seen.looked = true;
    seen.cluster_id = Bytes::from_static(&[0x37, 0x09, 0x3a, 0xad, 0x64, 0x10]);
    seen.leader_node_id = Some(1);
    seen.term = 3;
    seen.nodes = vec![
        node(1, Some(NodeRole::Leader), NodeState::Up),
        node(2, None, NodeState::Down(Error::from(&refused))),
    ];
    seen.queues = vec![busy("orders", 0, false), busy("mail", 1_500, true)];
    (seen.queues[0].delayed, seen.queues[0].full) = (7, true);
    seen
}

fn queue(name: &str) -> QueueRow {
    let mut queue = QueueRow::default();
    queue.name = name.to_owned();
    queue
}

fn drawn(seen: &Overview, view: &mut View, width: u16, height: u16) -> String {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| all(frame, seen, view, true)).unwrap();
    text(terminal.backend().buffer())
}

fn view() -> View {
    View::new(SortBy::Depth, String::new())
}

#[test]
fn a_wide_terminal_shows_all_of_it() {
    let expected = "\
cluster 37093aad   node 1 leads   1 of 2 nodes up   term 3

NODE  ROLE    CLIENTS        VERSION  APPLIED  BEHIND      DISK     FREE  STATE
   1  leader  10.0.0.1:7400  0.1.0     12,345       0  64.0 MiB  3.0 GiB  up
   2  -       10.0.0.2:7400                 -      77         -        -  down (connect_failed)

QUEUE   READY*  IN FLIGHT  DELAYED  PUBLISHED/S  ACKED/S  OLDEST  CONSUMERS  STATE
mail     1,500          3        0        1,234      0.5   2m05s          2  paused
orders       0          3        7        1,234      0.5       -          2  full

q quit   ? help   / filter   d f p a o n sort   r reverse";
    assert_eq!(drawn(&seen(), &mut view(), 100, 11), expected);
}

#[test]
fn a_narrow_one_leaves_out_what_is_missed_least() {
    let expected = "\
cluster 37093aad   node 1 leads   1 of 2

NODE  ROLE    APPLIED  BEHIND  STATE
   1  leader   12,345       0  up
   2  -             -      77  down (co…

QUEUE   READY*  PUBLISHED/S  ACKED/S
mail     1,500        1,234      0.5
orders       0        1,234      0.5

q quit   ? help   / filter   d f p a o n";
    assert_eq!(drawn(&seen(), &mut view(), 40, 11), expected);
    // Drawing works at any size.
    for width in 1..60 {
        for height in 1..16 {
            let mut small = view();
            small.help = height % 2 == 0;
            drawn(&seen(), &mut small, width, height);
        }
    }
}

#[test]
fn what_is_wrong_is_told() {
    let mut seen = seen();
    seen.leader_node_id = None;
    seen.more_queues = true;
    let error = ticketrail_client::parse_endpoints("nonsense://").unwrap_err();
    seen.queues_error = Some(error);
    seen.queues_age = Duration::from_secs(12);
    let frame = drawn(&seen, &mut view(), 110, 20);
    assert!(frame.contains("no leader"), "{frame}");
    assert!(frame.contains("queues as of 12.0s ago: "), "{frame}");
    assert!(frame.contains("only the first 2 queues"), "{frame}");
    let nothing = drawn(&Overview::default(), &mut view(), 80, 10);
    assert!(nothing.starts_with("looking for the cluster"), "{nothing}");
}

#[test]
fn what_is_parked_is_shown_with_what_to_do() {
    let mut seen = seen();
    seen.queues[0].parked = 3;
    let frame = drawn(&seen, &mut view(), 110, 12);
    let remark = "3 messages parked in `orders`: ticketrail dead list orders";
    assert!(frame.contains(remark), "{frame}");
    assert!(frame.contains("IN FLIGHT  DELAYED  PARKED  PUB"), "{frame}");
}

#[test]
fn keys_change_the_frame() {
    let mut view = view();
    let press = |view: &mut View, key| {
        view.key(KeyEvent::new(KeyCode::Char(key), KeyModifiers::NONE));
    };
    press(&mut view, 'n');
    let frame = drawn(&seen(), &mut view, 80, 12);
    assert!(frame.contains("QUEUE*"), "{frame}");
    press(&mut view, 'r');
    let frame = drawn(&seen(), &mut view, 80, 12);
    assert!(frame.contains("QUEUE^"), "{frame}");
    assert!(frame.find("orders") < frame.find("mail"), "{frame}");
    for key in "/mai".chars() {
        press(&mut view, key);
    }
    let frame = drawn(&seen(), &mut view, 80, 12);
    assert!(
        frame.ends_with("filter: mai_") && !frame.contains("orders"),
        "{frame}"
    );
    view.key(KeyEvent::new(KeyCode::Enter, KeyModifiers::NONE));
    press(&mut view, '?');
    let frame = drawn(&seen(), &mut view, 80, 16);
    assert!(frame.contains("sort by messages in flight"), "{frame}");
}

#[test]
fn long_lists_move_and_end_at_their_end() {
    let mut seen = seen();
    seen.queues = (0..30).map(|n| queue(&format!("queue {n:02}"))).collect();
    let mut view = View::new(SortBy::Name, String::new());
    view.key(KeyEvent::new(KeyCode::End, KeyModifiers::NONE));
    let frame = drawn(&seen, &mut view, 80, 14);
    assert!(
        frame.contains("queue 29") && frame.contains("queue 24"),
        "{frame}"
    );
    assert!(!frame.contains("queue 23"), "{frame}");
    assert_eq!(view.first, 24);
    view.key(KeyEvent::new(KeyCode::Up, KeyModifiers::NONE));
    assert!(drawn(&seen, &mut view, 80, 14).contains("queue 23"));
}

#[test]
fn a_frame_as_text_shows_all_there_is() {
    let mut seen = seen();
    for (nodes, queues) in [(9, 0), (1, 2_000), (3, 3)] {
        seen.nodes = vec![seen.nodes[0].clone(); nodes];
        let names = (0..queues).map(|n| format!("queue {n:04}"));
        seen.queues = names.map(|name| queue(&name)).collect();
        let frame = crate::verbs::top::frame(&seen, &view(), 80);
        assert_eq!(frame.matches("leader").count(), nodes, "{frame}");
        assert_eq!(frame.matches("queue ").count(), queues, "{frame}");
    }
}

#[test]
fn wide_characters_take_two_cells() {
    let mut seen = seen();
    seen.queues[0].name = "注文".to_owned();
    let frame = drawn(&seen, &mut view(), 100, 12);
    assert!(frame.contains("注文 "), "{frame}");
}
