//! Exchanges: their settings, and how many bindings they have.

use ticketrail_client::proto::Exchange;
use ticketrail_views::text::units::show_count;

use super::{name, time};

pub(crate) use ticketrail_views::json::exchange::{alternate, json, type_word};

pub(crate) const TITLES: [&str; 5] = ["NAME", "TYPE", "#BINDINGS", "ALTERNATE", "#UNROUTABLE"];

pub(crate) fn row(exchange: &Exchange) -> [String; 5] {
    let settings = exchange.settings.clone().unwrap_or_default();
    [
        name(&exchange.name),
        type_word(&settings).to_owned(),
        show_count(exchange.bindings),
        name(&settings.alternate_exchange),
        show_count(exchange.unroutable),
    ]
}

pub(crate) fn pairs(exchange: &Exchange) -> Vec<(&'static str, String)> {
    let settings = exchange.settings.clone().unwrap_or_default();
    let otherwise = match alternate(&settings) {
        Some(alternate) => format!("exchange {}", name(alternate)),
        None => "nobody".to_owned(),
    };
    let mut pairs = vec![
        ("name", name(&exchange.name)),
        ("namespace", name(&exchange.namespace)),
        ("type", type_word(&settings).to_owned()),
        ("bindings", show_count(exchange.bindings)),
        ("what none takes goes to", otherwise),
        ("reached no queue", show_count(exchange.unroutable)),
    ];
    if settings.auto_delete {
        pairs.push(("auto-delete", "deleted with its last binding".to_owned()));
    }
    if settings.rabbitmq_rules {
        pairs.push(("rules", "RabbitMQ's".to_owned()));
    }
    let created = time(exchange.created_at.as_ref());
    pairs.extend(created.map(|created| ("created", created)));
    pairs.extend(super::labels::pairs(&exchange.labels));
    pairs
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;
    use ticketrail_client::ExchangeType;
    use ticketrail_client::proto::ExchangeSettings;

    #[test]
    fn an_exchange_says_who_gets_what_nobody_takes() {
        let mut exchange = Exchange {
            name: "logs".to_owned(),
            namespace: "default".to_owned(),
            settings: Some(ExchangeSettings {
                r#type: ExchangeType::Topic.into(),
                alternate_exchange: "unrouted".to_owned(),
                ..Default::default()
            }),
            bindings: 1_200,
            unroutable: 7,
            ..Default::default()
        };
        assert_eq!(row(&exchange), ["logs", "topic", "1,200", "unrouted", "7"]);
        assert_eq!(json(&exchange)["alternate_exchange"], "unrouted");
        exchange.settings = None;
        assert_eq!(json(&exchange)["alternate_exchange"], Value::Null);
        assert_eq!(pairs(&exchange)[4].1, "nobody");
    }
}
