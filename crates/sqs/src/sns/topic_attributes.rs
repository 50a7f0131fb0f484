//! The attributes of a topic: which are accepted, and what they are unless somebody sets them.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde_json::{Value, json};

use super::errors::invalid_attribute;
use super::topic::{ATTRIBUTE_LABEL, Topic, with_prefix};
use crate::context::{ACCOUNT, Context};
use crate::error::Result;
use crate::limits::{SUBJECT_CHARS_MAX, TOPIC_MESSAGE_BYTES, TOPIC_MESSAGE_BYTES_DEFAULT};
use crate::message::Fifo;
use crate::queues::{check_policy, is_fifo};
use crate::wire::is_allowed_text;

/// The subscribers for which Amazon can log deliveries.
const LOGGED_PROTOCOLS: [&str; 5] = ["HTTP", "Firehose", "Lambda", "Application", "SQS"];

/// Checks an attribute, and returns the text to keep. `None` means its default.
pub(super) fn check(
    context: &Context<'_>,
    topic: &str,
    name: &str,
    value: &str,
) -> Result<Option<String>> {
    let refuse = |why: &str| Err(invalid_attribute(name, why));
    let feedback = LOGGED_PROTOCOLS.iter().find_map(|protocol| {
        let rest = name.strip_prefix(protocol)?;
        rest.strip_prefix("SuccessFeedback")
            .or(rest.strip_prefix("FailureFeedback"))
    });
    match (name, feedback) {
        ("FifoTopic", _) if flag(name, value)? == is_fifo(topic) => return Ok(None),
        ("FifoTopic", _) => {
            return refuse("a topic is a FIFO topic if, and only if, its name ends in `.fifo`");
        }
        ("ContentBasedDeduplication", _) => {
            return match flag(name, value)? {
                true if !is_fifo(topic) => refuse("only a FIFO topic can have it"),
                is_set => Ok(is_set.then(|| "true".to_owned())),
            };
        }
        ("DisplayName" | "Policy" | "DeliveryPolicy" | "KmsMasterKeyId" | "ArchivePolicy", _)
        | (
            "SignatureVersion" | "TracingConfig" | "FifoThroughputScope" | "MaximumMessageSize",
            _,
        )
        | (_, Some("RoleArn" | "SampleRate"))
            if value.is_empty() =>
        {
            return Ok(None);
        }
        ("DisplayName", _) => check_line(value).map_err(|why| invalid_attribute(name, why))?,
        ("Policy", _) => check_policy(context, value)?,
        // It concerns only subscribers over HTTP, at Amazon too.
        ("DeliveryPolicy", _) => drop(json_object(name, value)?),
        ("KmsMasterKeyId", _) if context.settings.keep_encryption_attributes => {}
        ("KmsMasterKeyId", _) => {
            return refuse(
                "Ticketrail does not encrypt its disks. Leave it out, or set `sqs.keep_encryption_attributes` to keep it without effect",
            );
        }
        ("ArchivePolicy", _) if json_object(name, value)?.is_empty() => return Ok(None),
        ("ArchivePolicy", _) => {
            return refuse(
                "Ticketrail has no archive of a topic. Bind a stream to its exchange instead",
            );
        }
        ("SignatureVersion", _) => one_of(name, value, &["1", "2"])?,
        ("TracingConfig", _) => one_of(name, value, &["PassThrough"])?,
        ("FifoThroughputScope", _) if !is_fifo(topic) => {
            return refuse("only a FIFO topic can have it");
        }
        ("FifoThroughputScope", _) => one_of(name, value, &["Topic", "MessageGroup"])?,
        ("MaximumMessageSize", _) => within(name, value, TOPIC_MESSAGE_BYTES)?,
        (_, Some("SampleRate")) => within(name, value, 0..=100)?,
        (_, Some("RoleArn")) if name.starts_with("SQS") => {
            return refuse("Ticketrail writes no logs to CloudWatch. Leave it out");
        }
        // No such subscriber can exist, so there is nothing to log.
        (_, Some("RoleArn")) => {}
        _ => return refuse("a topic has no such attribute that can be set"),
    }
    Ok(Some(value.to_owned()))
}

/// All attributes but the counts of subscriptions.
pub(super) fn all(context: &Context<'_>, topic: &Topic) -> BTreeMap<String, String> {
    let arn = context.arn("sns", &topic.name);
    let mut all = vec![
        ("Owner", ACCOUNT.to_owned()),
        ("DisplayName", String::new()),
        ("Policy", default_policy(&arn).to_string()),
        ("EffectiveDeliveryPolicy", effective_delivery_policy(topic)),
        ("TopicArn", arn),
    ];
    if is_fifo(&topic.name) {
        all.push(("FifoTopic", "true".to_owned()));
        all.push(("ContentBasedDeduplication", "false".to_owned()));
    }
    let set = with_prefix(&topic.labels, ATTRIBUTE_LABEL);
    all.extend(set.map(|(name, value)| (name, value.to_owned())));
    let mut by_name = BTreeMap::new();
    for (name, value) in all {
        by_name.insert(name.to_owned(), value);
    }
    by_name
}

/// Whether a checked attribute, which a repeated `CreateTopic` gives, is what the topic has.
pub(super) fn fits(topic: &Topic, name: &str, wanted: Option<&str>) -> bool {
    let default = match name {
        "SignatureVersion" => Some("1"),
        "TracingConfig" => Some("PassThrough"),
        "FifoThroughputScope" => Some("Topic"),
        _ => None,
    };
    is_same(topic.attribute(name).or(default), wanted.or(default))
}

/// Compares two values of an attribute. The layout of a policy makes no difference.
pub(super) fn is_same(one: Option<&str>, other: Option<&str>) -> bool {
    let policy = |text: Option<&str>| {
        serde_json::from_str::<Value>(text?)
            .ok()
            .filter(Value::is_object)
    };
    one == other || policy(one).is_some_and(|one| Some(one) == policy(other))
}

pub(super) fn fifo(topic: &Topic) -> Option<Fifo> {
    is_fifo(&topic.name).then(|| Fifo {
        by_content: topic.attribute("ContentBasedDeduplication") == Some("true"),
        per_group: topic.attribute("FifoThroughputScope") == Some("MessageGroup"),
    })
}

pub(super) fn message_bytes_max(topic: &Topic) -> usize {
    let set = topic.attribute("MaximumMessageSize");
    set.and_then(|text| text.parse().ok())
        .unwrap_or(TOPIC_MESSAGE_BYTES_DEFAULT)
}

pub(super) fn flag(name: &str, value: &str) -> Result<bool> {
    let parsed = value.to_ascii_lowercase().parse();
    parsed.map_err(|_| invalid_attribute(name, "it must be `true` or `false`"))
}

pub(super) fn json_object(name: &str, value: &str) -> Result<serde_json::Map<String, Value>> {
    let parsed = serde_json::from_str(value);
    parsed
        .map_err(|error| invalid_attribute(name, format_args!("it must be a JSON object: {error}")))
}

/// The rule for a display name and for a subject.
pub(super) fn check_line(text: &str) -> Result<(), String> {
    let max = SUBJECT_CHARS_MAX;
    match text.chars().count() > max || text.contains(char::is_control) || !is_allowed_text(text) {
        true => Err(format!(
            "it must have up to {max} characters, and no line breaks or control characters"
        )),
        false => Ok(()),
    }
}

fn one_of(name: &str, value: &str, allowed: &[&str]) -> Result<()> {
    match allowed.contains(&value) {
        true => Ok(()),
        false => Err(invalid_attribute(
            name,
            format_args!("it must be `{}`", allowed.join("` or `")),
        )),
    }
}

fn within(name: &str, value: &str, range: RangeInclusive<usize>) -> Result<()> {
    match value
        .parse()
        .is_ok_and(|number: usize| range.contains(&number))
    {
        true => Ok(()),
        false => Err(invalid_attribute(
            name,
            format_args!("it must be {} to {}", range.start(), range.end()),
        )),
    }
}

/// Terraform takes a topic without a policy for one that is not ready yet.
fn default_policy(arn: &str) -> Value {
    let actions = [
        "GetTopicAttributes",
        "SetTopicAttributes",
        "AddPermission",
        "RemovePermission",
        "DeleteTopic",
        "Subscribe",
        "ListSubscriptionsByTopic",
        "Publish",
    ];
    json!({
        "Version": "2008-10-17",
        "Id": "__default_policy_ID",
        "Statement": [{
            "Sid": "__default_statement_ID",
            "Effect": "Allow",
            "Principal": {"AWS": "*"},
            "Action": actions.map(|action| format!("SNS:{action}")),
            "Resource": arn,
            "Condition": {"StringEquals": {"AWS:SourceOwner": ACCOUNT}},
        }],
    })
}

fn effective_delivery_policy(topic: &Topic) -> String {
    let default = concat!(
        r#"{"http":{"defaultHealthyRetryPolicy":{"minDelayTarget":20,"maxDelayTarget":20,"numRetries":3,"numMaxDelayRetries":0,"#,
        r#""numNoDelayRetries":0,"numMinDelayRetries":0,"backoffFunction":"linear"},"disableSubscriptionOverrides":false}}"#,
    );
    topic
        .attribute("DeliveryPolicy")
        .unwrap_or(default)
        .to_owned()
}
