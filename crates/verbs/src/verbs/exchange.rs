//! `ticketrail exchange ...`

use serde_json::json;
use ticketrail_client::{Error, ExchangeSettings, Labelled, Labels};
use ticketrail_views::text::units::count_of;

use super::queue::dependents::look_at_schedules;
use crate::args::Exchange;
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::queues::labels;
use crate::show::{self, quoted};

pub(super) async fn run(context: &Context, verb: Exchange) -> Result {
    match verb {
        Exchange::Create {
            name,
            kind,
            alternate,
            auto_delete,
            rabbitmq_rules,
            labels,
        } => {
            let labels = labels::given(&labels.labels)?;
            let settings = ExchangeSettings {
                auto_delete,
                rabbitmq_rules,
                ..kind.settings(alternate)
            };
            create(context, &name, settings, labels).await
        }
        Exchange::List => list(context).await,
        Exchange::Show { name } => show(context, &name).await,
        Exchange::Update { name, change } => update(context, &name, change.alternate).await,
        Exchange::Label { name, changes } => {
            labels::run(context, &context.client, Labelled::Exchange(name), &changes).await
        }
        Exchange::Delete {
            name,
            with_bindings,
        } => delete(context, &name, with_bindings).await,
    }
}

async fn create(
    context: &Context,
    name: &str,
    settings: ExchangeSettings,
    labels: Labels,
) -> Result {
    let also = labels::also_set(&labels);
    let created = context
        .client
        .create_exchange_with_labels(name, settings, labels)
        .await;
    let response = created.map_err(|error| match error.reason() {
        "ALREADY_EXISTS" => {
            let hint = differs(name, &error);
            Failure::from(error).hint(hint)
        }
        _ => error.into(),
    })?;
    let sentence = match response.already_existed {
        true => format!("exchange `{name}` exists already, with these settings{also}"),
        false => format!("exchange `{name}` created"),
    };
    let mut object = show::exchange::json(&response.exchange.unwrap_or_default());
    object["already_existed"] = response.already_existed.into();
    context.done(&sentence, &object)
}

/// Advice for an exchange that already exists with other settings.
fn differs(name: &str, error: &Error) -> String {
    let name = quoted(name);
    let mut settings = error.metadata("differs").unwrap_or_default().split(',');
    match settings.any(|setting| matches!(setting, "type" | "auto_delete" | "rabbitmq_rules")) {
        true => format!(
            "choose another name, or delete it first: ticketrail exchange delete {name} --with-bindings"
        ),
        false => format!(
            "see it with `ticketrail exchange show {name}`, change it with `ticketrail exchange update {name}`"
        ),
    }
}

async fn list(context: &Context) -> Result {
    let exchanges = context.client.list_exchanges().await?;
    if context.show.is_json() {
        return context.json_lines(exchanges.iter().map(show::exchange::json));
    }
    if exchanges.is_empty() {
        let namespace = &context.global.namespace;
        show::remark(&format!(
            "namespace `{namespace}` has no exchanges: ticketrail exchange create NAME --type TYPE"
        ));
        return Ok(());
    }
    let mut table = show::table(&show::exchange::TITLES);
    table.add_rows(exchanges.iter().map(show::exchange::row));
    Ok(context.show.line(&show::lines(&table))?)
}

async fn show(context: &Context, name: &str) -> Result {
    let exchange = context.client.get_exchange(name).await?;
    let text = show::pairs(&show::exchange::pairs(&exchange));
    context.done(&text, &show::exchange::json(&exchange))
}

async fn update(context: &Context, name: &str, alternate: Option<String>) -> Result {
    let sentence = match &alternate {
        Some(alternate) => {
            format!("messages that match no binding of `{name}` are sent to exchange `{alternate}`")
        }
        None => format!("`{name}` has no alternate exchange now"),
    };
    let response = context
        .client
        .set_alternate_exchange(name, alternate)
        .await?;
    let exchange = response.exchange.unwrap_or_default();
    context.done(&sentence, &show::exchange::json(&exchange))
}

async fn delete(context: &Context, name: &str, with_bindings: bool) -> Result {
    let deleted = context.client.delete_exchange(name, with_bindings).await;
    let response = deleted.map_err(|error| match error.reason() {
        "EXCHANGE_IN_USE" => {
            let hint = in_use(&error);
            Failure::from(error).hint(hint)
        }
        _ => error.into(),
    })?;
    let count = response.deleted_bindings;
    let with = match count {
        0 => String::new(),
        count => format!(", and {} with it", count_of(count, "binding")),
    };
    let object = json!({ "exchange": name, "deleted": true, "deleted_bindings": count });
    context.done(&format!("exchange `{name}` deleted{with}"), &object)?;
    if !context.show.is_json() {
        look_at_schedules(context, |settings| settings.exchange == name).await;
    }
    Ok(())
}

/// Advice for an exchange that something still depends on.
fn in_use(error: &Error) -> String {
    let leading = error.metadata("exchanges").unwrap_or_default();
    match leading.split(',').find(|name| !name.is_empty()) {
        Some(first) => format!(
            "see what leads to it with `ticketrail binding list --exchange {0}` and `ticketrail exchange show {0}`",
            quoted(first)
        ),
        None => "--with-bindings deletes them with the exchange".to_owned(),
    }
}
