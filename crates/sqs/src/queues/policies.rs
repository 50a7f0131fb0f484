//! The attributes whose values are JSON.

use std::fmt::Display;

use serde_json::{Map, Value, json};
use ticketrail_core::Right;
use ticketrail_core::limits::MAX_DELIVERIES_DEFAULT;
use ticketrail_core::version::TLS_POLICIES;
use ticketrail_proto::error::Problem;

use super::queue::{Queue, is_fifo};
use super::tls_policy::{actions_that_need_tls, items};
use crate::context::{Context, NOTICES, name_in_arn};
use crate::error::{Error, Kind, Result, quoted};
use crate::limits::{ALLOWED_SOURCES_MAX, RECEIVE_COUNT};

pub(super) fn invalid_attribute(name: &str, why: impl Display) -> Error {
    Error::new(
        Kind::INVALID_ATTRIBUTE_VALUE,
        format!("Invalid value for the parameter {name}. Reason: {why}."),
    )
}

/// Accepts a `Policy` that only allows, or requires TLS. It grants nothing, which is safe; to ignore another `Deny` would not be.
pub(crate) fn check_policy(context: &Context<'_>, text: &str) -> Result<()> {
    let wrong = |why| invalid_attribute("Policy", why);
    let policy =
        object(text).ok_or_else(|| wrong("It must be a JSON object of less than 32 KiB"))?;
    for statement in items(policy.get("Statement").unwrap_or(&Value::Null)) {
        match statement["Effect"].as_str() {
            Some("Allow") => {
                NOTICES
                    .once("a Policy is kept, but grants nothing: `ticketrail user` gives rights");
            }
            Some("Deny") if actions_that_need_tls(statement).is_some() => {
                // An older node would not enforce it.
                if !context.broker.is_upgraded_to(TLS_POLICIES) {
                    return Err(Problem::being_upgraded("a Policy that requires TLS").into());
                }
            }
            Some("Deny") => {
                return Err(wrong(
                    "Ticketrail enforces a statement with the Effect Deny only if its Principal is * and its Condition is that aws:SecureTransport is false. Leave it out, and limit users with `ticketrail user`",
                ));
            }
            _ => return Err(wrong("Each statement must have the Effect Allow")),
        }
    }
    Ok(())
}

/// Where a queue's dead letters go, and after how many receives.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RedrivePolicy {
    pub(super) target: String,
    pub(super) receives: u32,
}

impl RedrivePolicy {
    pub(super) fn parse(text: &str) -> Result<Self> {
        let wrong = |why| Error::invalid_value("RedrivePolicy", text, why);
        let mut policy =
            object(text).ok_or_else(|| wrong("Redrive policy is not a valid JSON map"))?;
        let arn = policy.remove("deadLetterTargetArn");
        let arn = arn.ok_or_else(|| {
            wrong("Redrive policy does not contain mandatory attribute: deadLetterTargetArn")
        })?;
        let target = arn.as_str().and_then(|arn| name_in_arn(arn, "sqs"));
        let target =
            target.ok_or_else(|| wrong("deadLetterTargetArn must be the ARN of a queue"))?;
        let receives = match policy.remove("maxReceiveCount") {
            None => Some(MAX_DELIVERIES_DEFAULT),
            Some(Value::String(count)) => count.parse().ok(),
            Some(count) => count.to_string().parse().ok(),
        };
        let receives = receives.filter(|count| RECEIVE_COUNT.contains(count));
        let receives = receives.ok_or_else(|| {
            wrong(
                "Invalid value for maxReceiveCount, valid values are from 1 to 1000 both inclusive",
            )
        })?;
        match policy.is_empty() {
            true => Ok(Self {
                target: target.to_owned(),
                receives,
            }),
            false => Err(wrong(
                "Only following attributes are supported: [deadLetterTargetArn, maxReceiveCount]",
            )),
        }
    }

    /// The policy of a queue's settings, in its client's spelling unless the settings were changed since.
    pub(super) fn text_of(context: &Context<'_>, queue: &Queue) -> Option<String> {
        let settings = &queue.outline.settings;
        let target = settings.dead_letter.as_ref()?.to_queue()?.to_owned();
        let policy = Self {
            target,
            receives: settings.deliveries_max(),
        };
        Some(match queue.label("RedrivePolicy") {
            Some(text) if Self::parse(text).is_ok_and(|given| given == policy) => text.to_owned(),
            _ => json!({ "deadLetterTargetArn": context.arn("sqs", &policy.target), "maxReceiveCount": policy.receives }).to_string(),
        })
    }

    /// Checks that the target takes dead letters from `source`.
    pub(super) async fn check_target(&self, context: &Context<'_>, source: &str) -> Result<()> {
        let why = match Queue::find(context, &self.target, Right::Watch).await? {
            None => "Dead letter target does not exist",
            Some(_) if self.target == source => "A queue cannot be its own dead-letter queue",
            Some(target) if target.is_fifo() != is_fifo(source) => {
                "Dead-letter queue must be same type of queue as the source"
            }
            Some(target) => match target
                .label("RedriveAllowPolicy")
                .map(AllowPolicy::parse)
                .transpose()?
            {
                Some(AllowPolicy::Only(sources)) if !sources.iter().any(|name| name == source) => {
                    "The RedriveAllowPolicy of the dead-letter queue does not allow this queue"
                }
                _ => return Ok(()),
            },
        };
        Err(Error::invalid_value(
            "RedrivePolicy",
            context.arn("sqs", &self.target),
            why,
        ))
    }
}

/// Which queues may name a queue in their redrive policy.
pub(super) enum AllowPolicy {
    All,
    Only(Vec<String>),
}

impl AllowPolicy {
    pub(super) fn parse(text: &str) -> Result<Self> {
        let wrong = |why: &str| Error::invalid_value("RedriveAllowPolicy", text, why);
        let mut policy =
            object(text).ok_or_else(|| wrong("It must be a JSON object of less than 32 KiB"))?;
        let (permission, arns) = (
            policy.remove("redrivePermission"),
            policy.remove("sourceQueueArns"),
        );
        if let Some(unknown) = policy.keys().next() {
            return Err(wrong(&format!(
                "{} is not one of its fields",
                quoted(unknown)
            )));
        }
        match (permission.as_ref().and_then(Value::as_str), arns) {
            (Some("allowAll"), None) => Ok(Self::All),
            (Some("denyAll"), None) => Ok(Self::Only(Vec::new())),
            (Some("byQueue"), Some(Value::Array(arns)))
                if (1..=ALLOWED_SOURCES_MAX).contains(&arns.len()) =>
            {
                let names = arns
                    .iter()
                    .map(|arn| Some(name_in_arn(arn.as_str()?, "sqs")?.to_owned()));
                names
                    .collect::<Option<_>>()
                    .map(Self::Only)
                    .ok_or_else(|| wrong("sourceQueueArns must be ARNs of queues"))
            }
            _ => Err(wrong(
                "redrivePermission must be allowAll, denyAll, or byQueue with 1 to 10 sourceQueueArns",
            )),
        }
    }
}

/// `None` also for a text that is too long to be kept, which therefore is not parsed.
fn object(text: &str) -> Option<Map<String, Value>> {
    let fits = text.len() <= ticketrail_core::limits::LABELS_BYTES_MAX;
    fits.then(|| serde_json::from_str(text).ok()).flatten()
}
