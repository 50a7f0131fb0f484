//! The commands that make namespaces, queues, exchanges and bindings, and those that label them.

use ticketrail_core::command::{
    CreateBinding, CreateExchange, CreateLabelled, CreateNamespace, CreateQueue, Creation,
    UpdateLabels,
};
use ticketrail_core::{ExchangeSettings, Labelled, Labels};

use crate::store::{self, create_labelled, update_labels::Subject};
use crate::stored::error::{DecodeError, required};
use crate::stored::exchange::{binding, binding_from, exchange_type, exchange_type_from};
use crate::stored::labels::{labels, labels_from};

pub(super) fn create_namespace(c: &CreateNamespace) -> store::CreateNamespace {
    store::CreateNamespace {
        namespace: c.namespace.clone(),
    }
}

pub(super) fn create_namespace_from(c: store::CreateNamespace) -> CreateNamespace {
    CreateNamespace {
        namespace: c.namespace,
    }
}

pub(super) fn create_queue(c: &CreateQueue) -> store::CreateQueue {
    store::CreateQueue {
        namespace: c.namespace.clone(),
        queue: c.queue.clone(),
        settings: Some((&c.settings).into()),
    }
}

pub(super) fn create_queue_from(c: store::CreateQueue) -> Result<CreateQueue, DecodeError> {
    Ok(CreateQueue {
        namespace: c.namespace,
        queue: c.queue,
        settings: required(c.settings, "CreateQueue.settings")?.try_into()?,
    })
}

pub(super) fn create_exchange(c: &CreateExchange) -> store::CreateExchange {
    store::CreateExchange {
        namespace: c.namespace.clone(),
        exchange: c.exchange.clone(),
        r#type: exchange_type(c.settings.kind) as i32,
        alternate_exchange: c.settings.alternate_exchange.clone(),
        auto_delete: c.settings.auto_delete,
        rabbitmq_rules: c.settings.rabbitmq_rules,
    }
}

pub(super) fn create_exchange_from(
    c: store::CreateExchange,
) -> Result<CreateExchange, DecodeError> {
    Ok(CreateExchange {
        namespace: c.namespace,
        exchange: c.exchange,
        settings: ExchangeSettings {
            kind: exchange_type_from(c.r#type)?,
            alternate_exchange: c.alternate_exchange,
            auto_delete: c.auto_delete,
            rabbitmq_rules: c.rabbitmq_rules,
        },
    })
}

pub(super) fn create_binding(c: &CreateBinding) -> store::CreateBinding {
    store::CreateBinding {
        namespace: c.namespace.clone(),
        binding: Some(binding(&c.binding)),
    }
}

pub(super) fn create_binding_from(c: store::CreateBinding) -> Result<CreateBinding, DecodeError> {
    Ok(CreateBinding {
        namespace: c.namespace,
        binding: binding_from(required(c.binding, "CreateBinding.binding")?)?,
    })
}

pub(super) fn create_labelled(creation: &Creation, its_labels: &Labels) -> store::CreateLabelled {
    use create_labelled::Creation as Stored;
    let creation = match creation {
        Creation::Namespace(c) => Stored::Namespace(create_namespace(c)),
        Creation::Queue(c) => Stored::Queue(create_queue(c)),
        Creation::Exchange(c) => Stored::Exchange(create_exchange(c)),
        Creation::Binding(c) => Stored::Binding(create_binding(c)),
    };
    store::CreateLabelled {
        creation: Some(creation),
        labels: labels(its_labels),
    }
}

pub(super) fn create_labelled_from(
    c: store::CreateLabelled,
) -> Result<CreateLabelled, DecodeError> {
    use create_labelled::Creation as Stored;
    let creation = match required(c.creation, "CreateLabelled.creation")? {
        Stored::Namespace(c) => Creation::Namespace(create_namespace_from(c)),
        Stored::Queue(c) => Creation::Queue(create_queue_from(c)?),
        Stored::Exchange(c) => Creation::Exchange(create_exchange_from(c)?),
        Stored::Binding(c) => Creation::Binding(create_binding_from(c)?),
    };
    Ok(CreateLabelled {
        creation,
        labels: labels_from(&c.labels),
    })
}

pub(super) fn update_labels(c: &UpdateLabels) -> store::UpdateLabels {
    store::UpdateLabels {
        namespace: c.namespace.clone(),
        subject: match &c.subject {
            Labelled::Namespace => None,
            Labelled::Queue(name) => Some(Subject::Queue(name.clone())),
            Labelled::Exchange(name) => Some(Subject::Exchange(name.clone())),
            Labelled::Binding(which) => Some(Subject::Binding(binding(which))),
        },
        set: labels(&c.set),
        remove: c.remove.clone(),
    }
}

pub(super) fn update_labels_from(c: store::UpdateLabels) -> Result<UpdateLabels, DecodeError> {
    Ok(UpdateLabels {
        namespace: c.namespace,
        subject: match c.subject {
            None => Labelled::Namespace,
            Some(Subject::Queue(name)) => Labelled::Queue(name),
            Some(Subject::Exchange(name)) => Labelled::Exchange(name),
            Some(Subject::Binding(which)) => Labelled::Binding(binding_from(which)?),
        },
        set: labels_from(&c.set),
        remove: c.remove,
    })
}
