//! The `Config.json` of Microsoft's emulator.

use serde_json::Value;
use ticketrail_api::v1;
use ticketrail_api::v1::binding::Destination;

use crate::attributes::Kind;
use crate::description::{Description, Labels};
use crate::names::{SUBSCRIPTIONS, check_name};
use crate::rule::{CORRELATION_FIELDS, Filter, Rule, Typed};

type Result<T> = std::result::Result<T, String>;

/// Whether a text is meant as such a file.
#[must_use]
pub fn is_emulator_config(text: &str) -> bool {
    text.trim_start().starts_with('{') && text.contains("\"UserConfig\"")
}

/// The queues, exchanges and bindings for the entities of such a file.
///
/// # Errors
/// It is no JSON, or an entity is invalid or asks for what we do not offer.
pub fn topology_of_emulator(text: &str) -> Result<v1::Topology> {
    let file: Value =
        serde_json::from_str(text).map_err(|error| format!("it is no valid JSON: {error}"))?;
    let [namespace] = list(&file["UserConfig"], "Namespaces") else {
        return Err(
            "`UserConfig.Namespaces` must have exactly one namespace, as for the emulator"
                .to_owned(),
        );
    };
    let topics = list(namespace, "Topics");
    let is_topic = |name: &str| {
        topics.iter().any(|it| {
            it["Name"]
                .as_str()
                .is_some_and(|it| it.to_lowercase() == name)
        })
    };
    let mut topology = v1::Topology::default();
    for queue in list(namespace, "Queues") {
        let (name, description) = entity(queue, Kind::Queue)?;
        topology
            .queues
            .extend(description.queues(&name, None, None, is_topic));
    }
    for topic in topics {
        let (topic_name, of_topic) = entity(topic, Kind::Topic)?;
        topology
            .exchanges
            .push(of_topic.exchange(&topic_name, Labels::new()));
        for subscription in list(topic, "Subscriptions") {
            let (name, description) = entity(subscription, Kind::Subscription)?;
            let queue = format!("{topic_name}{SUBSCRIPTIONS}{name}");
            topology
                .queues
                .extend(description.queues(&queue, None, Some(&of_topic), is_topic));
            let to = match description.forward_to() {
                Some(target) if is_topic(target) => Destination::ToExchange(target.to_owned()),
                target => Destination::Queue(target.unwrap_or(&queue).to_owned()),
            };
            let of_rule = |why| format!("a rule of the subscription `{name}`: {why}");
            let mut rules = list(subscription, "Rules")
                .iter()
                .map(rule)
                .collect::<Result<Vec<_>>>()
                .map_err(of_rule)?;
            rules.extend(rules.is_empty().then(Rule::default));
            for rule in rules {
                topology.bindings.push(
                    rule.binding(&topic_name, &name, to.clone())
                        .map_err(of_rule)?,
                );
            }
        }
    }
    Ok(topology)
}

fn list<'a>(parent: &'a Value, key: &str) -> &'a [Value] {
    parent[key].as_array().map_or(&[], Vec::as_slice)
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(_, value)| !value.is_null())
}

fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

fn entity(given: &Value, kind: Kind) -> Result<(String, Description)> {
    let name = given["Name"]
        .as_str()
        .ok_or_else(|| format!("a {} has no `Name`", kind.word()))?;
    check_name(name, kind != Kind::Subscription)?;
    let (mut description, of_entity) = (Description::new(kind), |why| {
        format!("the {} `{name}`: {why}", kind.word())
    });
    for (key, value) in members(&given["Properties"]) {
        if !description.set(key, &text(value)).map_err(of_entity)? {
            return Err(of_entity(format!("it has no property {key:?}")));
        }
    }
    Ok((name.to_lowercase(), description))
}

fn rule(given: &Value) -> Result<Rule> {
    let (name, properties) = (
        given["Name"].as_str().ok_or("it has no `Name`")?,
        &given["Properties"],
    );
    if members(&properties["Action"]).any(|(_, it)| *it != "") {
        return Err(
            "Ticketrail does not support the actions of rules; set the property when you send"
                .to_owned(),
        );
    }
    let filter = match properties["FilterType"].as_str() {
        Some("Sql") => {
            let condition = properties["SqlFilter"]["SqlExpression"].as_str();
            Filter::Sql(
                condition
                    .ok_or("it has no `SqlFilter.SqlExpression`")?
                    .to_owned(),
                Vec::new(),
            )
        }
        Some("Correlation") => {
            let filter = &properties["CorrelationFilter"];
            let system =
                members(filter).filter(|(key, value)| *key != "Properties" && **value != "");
            let system = system.map(|(key, value)| match CORRELATION_FIELDS.contains(&&**key) {
                true => Ok((key.clone(), text(value))),
                false => Err(format!("a correlation filter has no {key:?}")),
            });
            Filter::Correlation(
                system.collect::<Result<_>>()?,
                members(&filter["Properties"]).map(typed).collect(),
            )
        }
        _ => return Err("`FilterType` must be `Sql` or `Correlation`".to_owned()),
    };
    let name = name.to_owned();
    Ok(Rule { name, filter })
}

fn typed((key, value): (&String, &Value)) -> Typed {
    let kind = match value {
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_i64() => "long",
        Value::Number(_) => "double",
        _ => "string",
    };
    Typed {
        key: key.clone(),
        kind: kind.to_owned(),
        text: text(value),
    }
}
