//! Tests of plans: the changes that a declaration leads to, or the field that is wrong.

use ticketrail_core::{
    Binding, BindingRule, DeadLetter, Destination, ExchangeSettings, ExchangeType, Overflow,
    QueueSettings,
};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1::ChangeKind;

use crate::topology::changes::Changed;
use crate::topology::declared::DeclaredTopology;
use crate::topology::dry_run;
use crate::topology::known::{Known, KnownQueue};
use crate::topology::plan::plan;
use crate::topology::planned_change::PlannedChange;
use crate::topology::undeclared::check_empty;

use ExchangeType::{Direct, Fanout, Topic};

fn queue(name: &str) -> (String, QueueSettings) {
    (name.to_owned(), QueueSettings::default())
}

fn exchange(name: &str, kind: ExchangeType, alternate: Option<&str>) -> (String, ExchangeSettings) {
    let settings = ExchangeSettings {
        kind,
        alternate_exchange: alternate.map(str::to_owned),
        ..ExchangeSettings::default()
    };
    (name.to_owned(), settings)
}

fn binding(exchange: &str, to: Destination, key: &str) -> Binding {
    Binding {
        exchange: exchange.to_owned(),
        to,
        rule: BindingRule {
            key: key.to_owned(),
            ..BindingRule::default()
        },
    }
}

fn to_queue(exchange: &str, queue: &str, key: &str) -> Binding {
    binding(exchange, Destination::Queue(queue.to_owned()), key)
}

fn to_exchange(exchange: &str, other: &str) -> Binding {
    binding(exchange, Destination::Exchange(other.to_owned()), "")
}

/// Builds the existing state from the topology `there`, with `messages` messages in each queue.
fn known(there: &DeclaredTopology, messages: u64) -> Known {
    let queues = there.queues.iter().cloned();
    let queues = queues.map(|(name, settings)| {
        let bytes = 100 * messages;
        let there = KnownQueue {
            settings,
            expires_by_policy: false,
            messages,
            bytes,
            exclusive: false,
        };
        (name, there)
    });
    Known {
        queues: queues.collect(),
        exchanges: there.exchanges.iter().cloned().collect(),
        bindings: there.bindings.clone(),
        labels: there.labels.clone(),
        ..Known::default()
    }
}

fn tried_plan(
    declared: &DeclaredTopology,
    known: &Known,
    delete_others: bool,
) -> Result<Vec<PlannedChange>, Problem> {
    let changes = plan("shop", declared, known, delete_others)?;
    dry_run::check("shop", known, &changes)?;
    Ok(changes)
}

/// Formats changes like `+queue a` (create), `~exchange b` (update) and `-binding b c` (delete).
fn told(changes: &[PlannedChange]) -> Vec<String> {
    let one = |planned: &PlannedChange| {
        let sign = match planned.change.kind {
            ChangeKind::Unspecified => panic!("a planned change has a kind"),
            ChangeKind::Create => '+',
            ChangeKind::Update => '~',
            ChangeKind::Delete => '-',
        };
        match &planned.change.subject {
            Changed::Namespace => format!("{sign}namespace"),
            Changed::Queue(name) => format!("{sign}queue {name}"),
            Changed::Exchange(name) => format!("{sign}exchange {name}"),
            Changed::Schedule(name) => format!("{sign}schedule {name}"),
            Changed::Policy(name) => format!("{sign}policy {name}"),
            Changed::Binding(binding) => match &binding.to {
                Destination::Queue(to) | Destination::Exchange(to) => {
                    format!("{sign}binding {} {to}", binding.exchange)
                }
            },
        }
    };
    changes.iter().map(one).collect()
}

fn logs() -> DeclaredTopology {
    DeclaredTopology {
        queues: vec![queue("errors"), queue("all")],
        exchanges: vec![
            exchange("logs", Topic, Some("rest")),
            exchange("rest", Fanout, None),
        ],
        bindings: vec![
            to_queue("logs", "errors", "*.error"),
            to_queue("rest", "all", ""),
        ],
        ..Default::default()
    }
}

#[test]
fn each_change_finds_what_it_needs() {
    let nothing = Known::default();
    let made = tried_plan(&logs(), &nothing, false).unwrap();
    let expected = [
        "+queue errors",
        "+queue all",
        "+exchange rest",
        "+exchange logs",
        "+binding logs errors",
        "+binding rest all",
    ];
    assert_eq!(told(&made), expected);
    let there = known(&logs(), 7);
    assert_eq!(told(&tried_plan(&logs(), &there, true).unwrap()), [""; 0]);
}

#[test]
fn a_queue_that_a_consumer_has_for_itself_stays() {
    let own = "tr.exclusive.1";
    let there = DeclaredTopology {
        queues: vec![queue(own)],
        exchanges: vec![
            exchange("news", Fanout, None),
            exchange("old", Fanout, None),
        ],
        bindings: vec![to_queue("news", own, ""), to_queue("old", own, "")],
        ..Default::default()
    };
    let mut there = known(&there, 7);
    there.queues.get_mut(own).unwrap().exclusive = true;
    let declared = DeclaredTopology {
        exchanges: vec![exchange("news", Fanout, None)],
        ..DeclaredTopology::default()
    };
    let made = tried_plan(&declared, &there, true).unwrap();
    let expected = [format!("-binding old {own}"), "-exchange old".to_owned()];
    assert_eq!(told(&made), expected);
    assert!(check_empty(&made).is_ok(), "its messages hinder nobody");
}

#[test]
fn what_differs_is_changed_and_what_is_not_declared_goes_last() {
    let there = DeclaredTopology {
        exchanges: vec![
            exchange("logs", Topic, Some("old")),
            exchange("old", Fanout, Some("older")),
            exchange("older", Fanout, None),
        ],
        bindings: vec![to_queue("logs", "errors", "#.error")],
        queues: vec![queue("errors"), queue("unused")],
        ..Default::default()
    };
    let mut wanted = logs();
    wanted.queues[0].1.lease_ms = 60_000;
    let changed = tried_plan(&wanted, &known(&there, 0), true).unwrap();
    let expected = [
        "~queue errors",
        "+queue all",
        "+exchange rest",
        "~exchange logs",
        "+binding logs errors",
        "+binding rest all",
        "-binding logs errors",
        "-exchange old",
        "-exchange older",
        "-queue unused",
    ];
    assert_eq!(told(&changed), expected);
    let lease = &changed[0].change.settings[0];
    assert_eq!((lease.before.as_str(), lease.after.as_str()), ("30s", "1m"));
    assert!(check_empty(&changed).is_ok());
    // The plan still lists the deletion of a non-empty queue, so that users see all such queues, but `check_empty` refuses it.
    let full = tried_plan(&wanted, &known(&there, 7), true).unwrap();
    assert_eq!(told(&full), expected);
    assert_eq!(full.last().unwrap().change.messages, 7);
    let problem = check_empty(&full).unwrap_err();
    assert_eq!(problem.reason(), Reason::QueueNotEmpty);
    assert!(problem.message().contains("`unused`"), "{problem}");
}

#[test]
fn whatever_is_wrong_is_named_before_anything_is_done() {
    type Change = fn(&mut DeclaredTopology);
    let table: &[(Change, &str)] = &[
        (|t| t.queues.push(queue("all")), "topology.queues[2].name"),
        (
            |t| t.exchanges.push(exchange("logs", Direct, None)),
            "topology.exchanges[2].name",
        ),
        (
            |t| t.bindings.push(t.bindings[0].clone()),
            "topology.bindings[2]",
        ),
        (
            |t| t.queues[1].1.lease_ms = 0,
            "topology.queues[1].settings.lease_duration",
        ),
        (
            |t| t.exchanges[0].1.alternate_exchange = Some("nowhere".to_owned()),
            "topology.exchanges[0].settings.alternate_exchange",
        ),
        (
            |t| t.bindings[0].rule.key = "err*".to_owned(),
            "topology.bindings[0].routing_key",
        ),
        (
            |t| t.bindings[1].exchange = "nowhere".to_owned(),
            "topology.bindings[1].exchange",
        ),
        (
            |t| t.bindings.push(to_queue("rest", "nowhere", "")),
            "topology.bindings[2].queue",
        ),
        (
            |t| t.bindings.push(to_exchange("rest", "nowhere")),
            "topology.bindings[2].to_exchange",
        ),
    ];
    for (change, field) in table {
        let mut declared = logs();
        change(&mut declared);
        let problem = tried_plan(&declared, &Known::default(), false).unwrap_err();
        assert_eq!(problem.reason(), Reason::InvalidField, "{field}");
        let named = format!("`{field}` must");
        assert!(problem.message().starts_with(&named), "{field}: {problem}");
    }
}

#[test]
fn circles_are_found_among_what_is_declared_and_what_is_there() {
    let mut alternates = logs();
    alternates.exchanges[1].1.alternate_exchange = Some("logs".to_owned());
    let mut bindings = logs();
    bindings.bindings.push(to_exchange("rest", "logs"));
    let there = DeclaredTopology {
        exchanges: vec![
            exchange("rest", Fanout, None),
            exchange("far", Fanout, None),
        ],
        bindings: vec![to_exchange("rest", "far")],
        ..DeclaredTopology::default()
    };
    let mut through_others = logs();
    through_others.bindings.push(to_exchange("far", "logs"));
    for (declared, known) in [
        (alternates, Known::default()),
        (bindings, Known::default()),
        (through_others, known(&there, 0)),
    ] {
        let problem = tried_plan(&declared, &known, false).unwrap_err();
        assert_eq!(problem.reason(), Reason::RoutingCycle, "{problem}");
        assert!(problem.message().contains("`logs` -> "), "{problem}");
    }
}

#[test]
fn another_type_is_refused_with_the_way_out() {
    let there = DeclaredTopology {
        exchanges: vec![exchange("logs", Direct, None)],
        ..DeclaredTopology::default()
    };
    let problem = tried_plan(&logs(), &known(&there, 0), false).unwrap_err();
    let message = problem.message();
    assert!(message.starts_with("`topology.exchanges[0].settings.type` must be DIRECT"));
    assert!(message.contains("delete the exchange"), "{problem}");
}

#[test]
fn a_plain_file_keeps_what_amqp_set_and_cannot_add_it_to_an_exchange() {
    let mut by_amqp = logs();
    by_amqp.queues[0].1.auto_delete = true;
    by_amqp.queues[0].1.rabbitmq_rules = true;
    by_amqp.exchanges[0].1.rabbitmq_rules = true;
    assert!(
        tried_plan(&logs(), &known(&by_amqp, 0), true)
            .unwrap()
            .is_empty()
    );
    let problem = tried_plan(&by_amqp, &known(&logs(), 0), false).unwrap_err();
    let named = "`topology.exchanges[0].settings.rabbitmq_rules` must be false";
    assert!(problem.message().starts_with(named), "{problem}");
}

#[test]
fn what_would_be_deleted_must_not_be_needed() {
    let mut declared = logs();
    declared.queues.truncate(1);
    let there = known(&logs(), 0);
    assert_eq!(
        told(&tried_plan(&declared, &there, false).unwrap()),
        [""; 0]
    );
    let problem = tried_plan(&declared, &there, true).unwrap_err();
    let named = "`topology.bindings[1].queue` must be declared, too";
    assert!(problem.message().starts_with(named), "{problem}");
}

#[test]
fn where_dead_letters_go_is_needed() {
    let there = DeclaredTopology {
        queues: vec![queue("dead")],
        exchanges: vec![exchange("late", Fanout, None)],
        ..DeclaredTopology::default()
    };
    let to_exchange = DeadLetter {
        exchange: "late".to_owned(),
        routing_key: None,
    };
    for target in [DeadLetter::queue("dead"), to_exchange] {
        let mut errors = queue("errors");
        errors.1.dead_letter = Some(target);
        let declared = DeclaredTopology {
            queues: vec![errors],
            ..DeclaredTopology::default()
        };
        // A dead-letter target that does not exist is accepted, since it may be created later.
        assert!(tried_plan(&declared, &Known::default(), true).is_ok());
        let problem = tried_plan(&declared, &known(&there, 0), true).unwrap_err();
        let named = "`topology.queues[0].settings.dead_letter` must be declared, too";
        assert!(problem.message().starts_with(named), "{problem}");
    }
}

#[test]
fn a_limit_is_not_below_what_is_there() {
    let there = known(&logs(), 7);
    let with_limit = |max_messages| {
        let mut declared = logs();
        declared.queues[0].1.max_messages = Some(max_messages);
        tried_plan(&declared, &there, false)
    };
    assert_eq!(told(&with_limit(7).unwrap()), ["~queue errors"]);
    let problem = with_limit(6).unwrap_err();
    assert!(problem.message().contains("max_messages"), "{problem}");
    assert!(problem.message().contains('7'), "{problem}");
}

#[test]
fn what_changes_is_tried_on_the_settings_that_there_are() {
    let mut before = logs();
    before.queues[0].1.dead_letter = Some(DeadLetter::queue("dead"));
    let mut wanted = before.clone();
    // This overflow mode is valid only for a queue with a dead-letter target.
    wanted.queues[0].1.overflow = Overflow::DeadLetterHead;
    let changed = tried_plan(&wanted, &known(&before, 0), false).unwrap();
    assert_eq!(told(&changed), ["~queue errors"]);
}
