//! The attributes of a queue that a client can set: their values, their defaults, and the settings behind them.
//!
//! Each is kept as a label, in the client's spelling. Where a setting does the work, that is the truth, so an operator's change shows.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use ticketrail_core::DeadLetter;
use ticketrail_core::limits::LEASE_MS_DEFAULT;
use ticketrail_proto::v1;

use super::policies::{AllowPolicy, RedrivePolicy, check_policy, invalid_attribute};
use super::queue::{LABEL_PREFIX, Queue, is_fifo, seconds};
use crate::context::{Context, NOTICES};
use crate::error::{Error, Kind, Result, quoted};
use crate::limits;

/// Amazon's four days, which a queue without a retention shows.
pub(super) const RETENTION_DEFAULT: &str = "345600";

pub(super) struct Attribute {
    pub(super) name: &'static str,
    values: Values,
    /// Its value until somebody sets one; empty if it is absent then.
    default: &'static str,
    only_fifo: bool,
}

enum Values {
    Number(RangeInclusive<u32>),
    Flag,
    OneOf([&'static str; 2]),
    /// A text, which an empty one removes.
    Text,
}

const fn any(name: &'static str, values: Values, default: &'static str) -> Attribute {
    Attribute {
        name,
        values,
        default,
        only_fifo: false,
    }
}

const fn fifo(name: &'static str, values: Values, default: &'static str) -> Attribute {
    Attribute {
        name,
        values,
        default,
        only_fifo: true,
    }
}

#[rustfmt::skip]
pub(super) static ATTRIBUTES: [Attribute; 15] = [
    any("VisibilityTimeout", Values::Number(limits::VISIBILITY_SECONDS), "30"),
    any("DelaySeconds", Values::Number(limits::DELAY_SECONDS), "0"),
    any("MessageRetentionPeriod", Values::Number(limits::RETENTION_SECONDS), RETENTION_DEFAULT),
    any("MaximumMessageSize", Values::Number(limits::MAXIMUM_MESSAGE_SIZE), "1048576"),
    any("ReceiveMessageWaitTimeSeconds", Values::Number(limits::WAIT_SECONDS), "0"),
    any("RedrivePolicy", Values::Text, ""),
    any("RedriveAllowPolicy", Values::Text, ""),
    any("Policy", Values::Text, ""),
    any("SqsManagedSseEnabled", Values::Flag, "false"),
    any("KmsMasterKeyId", Values::Text, ""),
    any("KmsDataKeyReusePeriodSeconds", Values::Number(limits::KEY_REUSE_SECONDS), ""),
    fifo("FifoQueue", Values::Flag, "true"),
    fifo("ContentBasedDeduplication", Values::Flag, "false"),
    fifo("DeduplicationScope", Values::OneOf(["queue", "messageGroup"]), "queue"),
    fifo("FifoThroughputLimit", Values::OneOf(["perQueue", "perMessageGroupId"]), "perQueue"),
];

pub(super) fn unknown_attribute(name: &str) -> Error {
    Error::new(
        Kind::INVALID_ATTRIBUTE_NAME,
        format!("Unknown Attribute {}.", quoted(name)),
    )
}

impl Attribute {
    /// Its value in a queue; empty if it has none.
    pub(super) fn of(&self, context: &Context<'_>, queue: &Queue) -> String {
        let settings = &queue.outline.settings;
        let in_seconds = |ms: Option<u64>| ms.map(|ms| ms.div_ceil(1_000).to_string());
        let value = match self.name {
            _ if self.only_fifo && !queue.is_fifo() => return String::new(),
            "VisibilityTimeout" => in_seconds(Some(visibility_ms(queue))),
            "DelaySeconds" => in_seconds(settings.delivery_delay_ms),
            "MessageRetentionPeriod" => in_seconds(settings.message_ttl_ms),
            "RedrivePolicy" => RedrivePolicy::text_of(context, queue),
            name => queue.label(name).map(str::to_owned),
        };
        value.unwrap_or_else(|| self.default.to_owned())
    }

    /// Whether a `CreateQueue` with this value fits a queue. An operator's change must not stop a program from starting, so the value that
    /// a client has last set fits, too, and so does the one that a policy replaces.
    pub(super) fn fits(&self, context: &Context<'_>, queue: &Queue, value: &str) -> bool {
        let json = |text: &str| serde_json::from_str::<serde_json::Value>(text).ok();
        let is_same = |there: &str| match self.name {
            _ if there == value => true,
            "RedrivePolicy" => RedrivePolicy::parse(there).ok() == RedrivePolicy::parse(value).ok(),
            "Policy" | "RedriveAllowPolicy" => json(there) == json(value),
            _ => false,
        };
        is_same(&self.of(context, queue))
            || is_same(queue.label(self.name).unwrap_or(self.default))
            || (queue.without_policy()).is_some_and(|own| is_same(&self.of(context, &own)))
    }

    fn checked(&self, text: &str) -> Result<String> {
        let (value, must) = match &self.values {
            Values::Number(range) => {
                let number = text.parse().ok().filter(|number| range.contains(number));
                (
                    number.map(|number| number.to_string()),
                    format!("{} to {}", range.start(), range.end()),
                )
            }
            Values::Flag => {
                let flag = text.to_ascii_lowercase();
                (
                    flag.parse::<bool>().is_ok().then_some(flag),
                    "true or false".to_owned(),
                )
            }
            Values::OneOf(words) => (
                words.contains(&text).then(|| text.to_owned()),
                words.join(" or "),
            ),
            Values::Text => return Ok(text.to_owned()),
        };
        value.ok_or_else(|| invalid_attribute(self.name, format!("It must be {must}")))
    }
}

/// How long a received message is hidden. No lease lasts 0 ms, so for that the queue has the default lease and the label decides.
pub(super) fn visibility_ms(queue: &Queue) -> u64 {
    match queue.outline.settings.lease_ms {
        LEASE_MS_DEFAULT if queue.label("VisibilityTimeout") == Some("0") => 0,
        lease_ms => lease_ms,
    }
}

/// The checked attributes of a request, and what they change.
#[derive(Default)]
pub(super) struct Changes {
    pub(super) given: Vec<(&'static Attribute, String)>,
    pub(super) settings: v1::QueueSettings,
    /// The names of the settings that change.
    pub(super) mask: Vec<String>,
    pub(super) set_labels: BTreeMap<String, String>,
    pub(super) remove_labels: Vec<String>,
    pub(super) redrive: Option<RedrivePolicy>,
}

impl Changes {
    pub(super) fn new(context: &Context<'_>, queue: &str, given: &[(&str, &str)]) -> Result<Self> {
        let mut changes = Self::default();
        for &(name, text) in given {
            // Tools send these for every queue.
            let is_off = matches!(name, "FifoQueue" | "ContentBasedDeduplication")
                && text.eq_ignore_ascii_case("false");
            if is_off && !is_fifo(queue) {
                continue;
            }
            let applies = |one: &&Attribute| one.name == name && (!one.only_fifo || is_fifo(queue));
            let attribute = ATTRIBUTES
                .iter()
                .find(applies)
                .ok_or_else(|| unknown_attribute(name))?;
            let mut value = attribute.checked(text)?;
            if name == "RedrivePolicy" && value == "{}" {
                value.clear();
            }
            changes.add(context, name, &value)?;
            let key = format!("{LABEL_PREFIX}{name}");
            match value.is_empty() {
                true => changes.remove_labels.push(key),
                false => _ = changes.set_labels.insert(key, value.clone()),
            }
            changes.given.push((attribute, value));
        }
        Ok(changes)
    }

    /// Checks the one rule between two attributes. `queue` has the values that the request does not give.
    pub(super) fn check_throughput(&self, queue: Option<&Queue>) -> Result<()> {
        let value = |name: &str| {
            let given = self.given.iter().find(|(one, _)| one.name == name);
            given
                .map(|(_, value)| value.as_str())
                .or_else(|| queue?.label(name))
        };
        if value("FifoThroughputLimit") == Some("perMessageGroupId")
            && value("DeduplicationScope") != Some("messageGroup")
        {
            let why = "perMessageGroupId is allowed only when DeduplicationScope is messageGroup";
            return Err(invalid_attribute("FifoThroughputLimit", why));
        }
        Ok(())
    }

    /// Refuses a value if the queue's policy would expire or dead-letter messages sooner.
    pub(super) async fn check_in_effect(&self, context: &Context<'_>, queue: &Queue) -> Result<()> {
        const PERIOD: &str = "MessageRetentionPeriod";
        const REDRIVE: &str = "RedrivePolicy";
        let Some(mut own) = queue.outline.own_settings.clone() else {
            return Ok(());
        };
        let given = |name: &str| self.given.iter().find(|(one, _)| one.name == name);
        let period = given(PERIOD).and_then(|(_, text)| text.parse::<u64>().ok());
        let (sets_redrive, redrive) = (given(REDRIVE).is_some(), self.redrive.as_ref());
        own.message_ttl_ms = period.map(|time| time * 1_000);
        own.max_deliveries = redrive.map(|it| it.receives);
        own.dead_letter = redrive.map(|it| DeadLetter::queue(&it.target));
        let name = queue.valid_name(context)?;
        let found = context.broker.settings_under_policy(name, &own).await?;
        let Some((policy, settings)) = found else {
            return Ok(());
        };
        let refuse = |attribute: &str, limit: String| {
            let why = format!(
                "The Ticketrail policy `{policy}` limits this queue to {limit}. Change that policy first"
            );
            Err(invalid_attribute(attribute, why))
        };
        if let Some(kept) = settings.message_ttl_ms.map(|ms| ms.div_ceil(1_000))
            && period.is_some_and(|asked| kept < asked)
        {
            return refuse(PERIOD, format!("{kept} seconds"));
        }
        let receives = settings.deliveries_max();
        if sets_redrive && receives > 0 && redrive.is_none_or(|asked| receives < asked.receives) {
            return refuse(REDRIVE, format!("{receives} receives of a message"));
        }
        Ok(())
    }

    fn add(&mut self, context: &Context<'_>, name: &str, value: &str) -> Result<()> {
        let time = value.parse().ok().filter(|time| *time > 0).map(seconds);
        match (name, value) {
            ("VisibilityTimeout", _) => self.change("lease_duration").lease_duration = time,
            ("DelaySeconds", _) => self.change("delivery_delay").delivery_delay = time,
            ("MessageRetentionPeriod", _) => self.change("message_ttl").message_ttl = time,
            ("RedrivePolicy", _) => {
                let policy = (!value.is_empty())
                    .then(|| RedrivePolicy::parse(value))
                    .transpose()?;
                self.change("max_deliveries").max_deliveries =
                    policy.as_ref().map(|policy| policy.receives);
                self.change("dead_letter").dead_letter =
                    policy.as_ref().map(|policy| target(&policy.target));
                self.redrive = policy;
            }
            (_, "") | ("SqsManagedSseEnabled", "false") => {}
            ("RedriveAllowPolicy", _) => _ = AllowPolicy::parse(value)?,
            ("Policy", _) => check_policy(context, value)?,
            ("FifoQueue", "false") => {
                return Err(invalid_attribute(
                    name,
                    "Modifying queue type is not supported",
                ));
            }
            ("SqsManagedSseEnabled" | "KmsMasterKeyId" | "KmsDataKeyReusePeriodSeconds", _) => {
                if !context.settings.keep_encryption_attributes {
                    let why = "Ticketrail does not encrypt what it stores. Leave the attribute out, or set \
                        `sqs.keep_encryption_attributes` on the nodes to keep it without effect";
                    return Err(invalid_attribute(name, why));
                }
                NOTICES.once(&format!(
                    "{name} is kept, but stored messages are not encrypted"
                ));
            }
            _ => {}
        }
        Ok(())
    }

    fn change(&mut self, setting: &str) -> &mut v1::QueueSettings {
        self.mask.push(setting.to_owned());
        &mut self.settings
    }
}

pub(super) fn target(queue: &str) -> v1::DeadLetterTarget {
    v1::DeadLetterTarget {
        exchange: String::new(),
        routing_key: Some(queue.to_owned()),
    }
}
