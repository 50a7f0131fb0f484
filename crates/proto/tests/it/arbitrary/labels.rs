//! Any labels, and the commands that have some.

use proptest::collection::vec;
use proptest::prelude::*;
use ticketrail_core::command::*;
use ticketrail_core::*;

use super::settings::settings;
use super::{binding, exchange_settings, name};

pub(super) fn labels() -> impl Strategy<Value = Labels> {
    vec((name(), name()), 0..4)
        .prop_map(|all| all.iter().map(|(key, text)| (&**key, &**text)).collect())
}

fn creation() -> BoxedStrategy<Creation> {
    let queue = |(namespace, queue, settings)| {
        Creation::Queue(CreateQueue {
            namespace,
            queue,
            settings,
        })
    };
    let exchange = |(namespace, exchange, settings)| {
        Creation::Exchange(CreateExchange {
            namespace,
            exchange,
            settings,
        })
    };
    let bound = |(namespace, binding)| Creation::Binding(CreateBinding { namespace, binding });
    prop_oneof![
        name().prop_map(|namespace| Creation::Namespace(CreateNamespace { namespace })),
        (name(), name(), settings()).prop_map(queue).boxed(),
        (name(), name(), exchange_settings()).prop_map(exchange),
        (name(), binding()).prop_map(bound).boxed(),
    ]
    .boxed()
}

pub(super) fn command() -> impl Strategy<Value = Command> {
    let create = |(creation, labels)| Command::CreateLabelled(CreateLabelled { creation, labels });
    let declare = |(creation, labels)| Command::Declare(Declare { creation, labels });
    let update = |(of, set, remove): (Creation, _, _)| {
        let (namespace, subject) = of.subject();
        let namespace = namespace.to_owned();
        Command::UpdateLabels(UpdateLabels {
            namespace,
            subject,
            set,
            remove,
        })
    };
    prop_oneof![
        (creation(), labels()).prop_map(create),
        (creation(), labels()).prop_map(declare),
        (creation(), labels(), vec(name(), 0..3)).prop_map(update),
    ]
}
