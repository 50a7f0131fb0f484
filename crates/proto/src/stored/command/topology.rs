//! The commands that make, change and delete namespaces, queues, exchanges and bindings, and those that label them.

use ticketrail_core::command::{
    CreateBinding, CreateExchange, CreateLabelled, CreateNamespace, CreateQueue, Creation, Declare,
    DeleteBinding, DeleteExchange, DeleteNamespace, DeleteQueue, PurgeQueue, PurgeRest,
    ReplaceBindings, UpdateExchange, UpdateLabels, UpdateQueue,
};
use ticketrail_core::{ExchangeSettings, Labelled};

use crate::store::{self, update_labels::Subject};
use crate::stored::field::{Decoded, Field, convert};

convert! {
    struct CreateNamespace => store::CreateNamespace { namespace }
    struct DeleteNamespace => store::DeleteNamespace { namespace }

    struct CreateQueue => store::CreateQueue { namespace, queue, settings }
    struct UpdateQueue => store::UpdateQueue { namespace, queue, changes, revision }
    struct DeleteQueue => store::DeleteQueue {
        namespace, queue, if_empty, if_unused, ignores_leased,
    }
    struct PurgeQueue => store::PurgeQueue {
        namespace, queue, include_delayed, include_parked, include_leased, rest,
    }
    struct PurgeRest => store::PurgeRest { queue => queue_id, below }

    struct UpdateExchange => store::UpdateExchange { namespace, exchange, alternate_exchange }
    struct DeleteExchange => store::DeleteExchange {
        namespace, exchange, with_bindings, with_sources,
    }
    struct CreateBinding => store::CreateBinding { namespace, binding }
    struct DeleteBinding => store::DeleteBinding { namespace, binding }
    struct ReplaceBindings => store::ReplaceBindings {
        namespace, exchange, to, key_prefix, expected_keys, rule, labels,
    }

    struct CreateLabelled => store::CreateLabelled { creation, labels }
    struct Declare => store::CreateLabelled { creation, labels }
    struct UpdateLabels => store::UpdateLabels { namespace, subject, set, remove }
}
convert! {
    oneof Creation => store::create_labelled::Creation { Namespace, Queue, Exchange, Binding }
}

impl Field<store::CreateExchange> for CreateExchange {
    fn to_stored(&self) -> store::CreateExchange {
        store::CreateExchange {
            namespace: self.namespace.clone(),
            exchange: self.exchange.clone(),
            r#type: self.settings.kind.to_stored(),
            alternate_exchange: self.settings.alternate_exchange.clone(),
            auto_delete: self.settings.auto_delete,
            rabbitmq_rules: self.settings.rabbitmq_rules,
        }
    }

    fn from_stored(stored: store::CreateExchange, _: &'static str) -> Decoded<Self> {
        Ok(CreateExchange {
            namespace: stored.namespace,
            exchange: stored.exchange,
            settings: ExchangeSettings {
                kind: Field::from_stored(stored.r#type, "ExchangeType")?,
                alternate_exchange: stored.alternate_exchange,
                auto_delete: stored.auto_delete,
                rabbitmq_rules: stored.rabbitmq_rules,
            },
        })
    }
}

impl Field<Option<Subject>> for Labelled {
    fn to_stored(&self) -> Option<Subject> {
        match self {
            Labelled::Namespace => None,
            Labelled::Queue(name) => Some(Subject::Queue(name.clone())),
            Labelled::Exchange(name) => Some(Subject::Exchange(name.clone())),
            Labelled::Binding(which) => Some(Subject::Binding(which.to_stored())),
        }
    }

    fn from_stored(stored: Option<Subject>, field: &'static str) -> Decoded<Self> {
        Ok(match stored {
            None => Labelled::Namespace,
            Some(Subject::Queue(name)) => Labelled::Queue(name),
            Some(Subject::Exchange(name)) => Labelled::Exchange(name),
            Some(Subject::Binding(which)) => Labelled::Binding(Field::from_stored(which, field)?),
        })
    }
}
