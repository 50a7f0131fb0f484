//! Labels, on each thing that has some.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::LabelsOf;
use ticketrail_core::*;

use super::routing::rule;
use super::settings;

fn labels() -> Labels {
    Labels::from_iter([("team", "grün"), ("empty", "")])
}

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let namespace = || "shop".to_owned();
    let queue = Creation::Queue(CreateQueue {
        namespace: namespace(),
        queue: "orders".to_owned(),
        settings: settings(),
    });
    let exchange = Creation::Exchange(CreateExchange {
        namespace: namespace(),
        exchange: "events".to_owned(),
        settings: ExchangeSettings::default(),
    });
    let binding = Creation::Binding(CreateBinding {
        namespace: namespace(),
        binding: Binding {
            exchange: "events".to_owned(),
            to: Destination::Queue("orders".to_owned()),
            rule: rule(),
        },
    });
    let all = [
        (
            "create_labelled",
            "update_labels",
            Creation::Namespace(CreateNamespace {
                namespace: namespace(),
            }),
        ),
        ("create_labelled_queue", "update_labels_queue", queue),
        (
            "create_labelled_exchange",
            "update_labels_exchange",
            exchange,
        ),
        ("create_labelled_binding", "update_labels_binding", binding),
    ];
    let both = |(created, updated, creation): (_, _, Creation)| {
        let update = UpdateLabels {
            namespace: namespace(),
            subject: creation.subject().1,
            set: labels(),
            remove: vec!["old".to_owned()],
        };
        let create = CreateLabelled {
            creation,
            labels: labels(),
        };
        [
            (created, Command::CreateLabelled(create), Vec::new()),
            (updated, Command::UpdateLabels(update), Vec::new()),
        ]
    };
    all.into_iter().flat_map(both).collect()
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let all = [
        ("labels", LabelsOf::Namespace("grün".to_owned())),
        ("labels_of_queue", LabelsOf::Queue(QueueId(9))),
        ("labels_of_exchange", LabelsOf::Exchange(ExchangeId(3))),
        ("labels_of_binding", LabelsOf::Binding(ExchangeId(3), 7)),
    ];
    all.map(|(name, of)| (name, RowKey::Labels(of), Row::Labels(labels())))
        .into()
}
