//! The attributes of entities, by their names in the administration API.

use std::ops::RangeInclusive;

use crate::duration;

/// The kinds of entities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A work queue here.
    Queue,
    /// A fanout exchange here.
    Topic,
    /// A work queue that is bound to that.
    Subscription,
}

pub(crate) const LOCK: &str = "LockDuration";
pub(crate) const DUPLICATES: &str = "RequiresDuplicateDetection";
pub(crate) const SESSIONS: &str = "RequiresSession";
pub(crate) const TIME_TO_LIVE: &str = "DefaultMessageTimeToLive";
pub(crate) const KEEPS_EXPIRED: &str = "DeadLetteringOnMessageExpiration";
pub(crate) const WINDOW: &str = "DuplicateDetectionHistoryTimeWindow";
pub(crate) const DELIVERIES: &str = "MaxDeliveryCount";
pub(crate) const FORWARD: &str = "ForwardTo";
pub(crate) const FORWARD_DEAD: &str = "ForwardDeadLetteredMessagesTo";
pub(crate) const IDLE: &str = "AutoDeleteOnIdle";
pub(crate) const MESSAGE_SIZE: &str = "MaxMessageSizeInKilobytes";
/// These cannot change.
pub(crate) const FIXED: [&str; 3] = [DUPLICATES, SESSIONS, "EnablePartitioning"];

/// .NET's `TimeSpan.MaxValue`.
pub(crate) const FOR_EVER: &str = "P10675199DT2H48M5.4775807S";

impl Kind {
    /// Its word in sentences and in the label that marks an entity.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Queue => "queue",
            Self::Topic => "topic",
            Self::Subscription => "subscription",
        }
    }

    /// The elements of its description. .NET reads them only in this order. Those without a default are counts and times.
    pub fn elements(self) -> impl Iterator<Item = &'static str> {
        let names = match self {
            Self::Queue => {
                "LockDuration MaxSizeInMegabytes RequiresDuplicateDetection RequiresSession DefaultMessageTimeToLive \
                 DeadLetteringOnMessageExpiration DuplicateDetectionHistoryTimeWindow MaxDeliveryCount EnableBatchedOperations SizeInBytes \
                 MessageCount IsAnonymousAccessible AuthorizationRules Status ForwardTo UserMetadata CreatedAt UpdatedAt AccessedAt \
                 SupportOrdering CountDetails AutoDeleteOnIdle EnablePartitioning EntityAvailabilityStatus ForwardDeadLetteredMessagesTo \
                 EnableExpress MaxMessageSizeInKilobytes"
            }
            Self::Topic => {
                "DefaultMessageTimeToLive MaxSizeInMegabytes RequiresDuplicateDetection DuplicateDetectionHistoryTimeWindow \
                 EnableBatchedOperations SizeInBytes FilteringMessagesBeforePublishing IsAnonymousAccessible AuthorizationRules Status \
                 UserMetadata CreatedAt UpdatedAt AccessedAt SupportOrdering CountDetails SubscriptionCount AutoDeleteOnIdle \
                 EnablePartitioning EntityAvailabilityStatus EnableSubscriptionPartitioning EnableExpress MaxMessageSizeInKilobytes"
            }
            Self::Subscription => {
                "LockDuration RequiresSession DefaultMessageTimeToLive DeadLetteringOnMessageExpiration \
                 DeadLetteringOnFilterEvaluationExceptions MessageCount MaxDeliveryCount EnableBatchedOperations Status ForwardTo CreatedAt \
                 UpdatedAt AccessedAt CountDetails UserMetadata ForwardDeadLetteredMessagesTo AutoDeleteOnIdle EntityAvailabilityStatus"
            }
        };
        names.split(' ')
    }
}

pub(crate) enum Form {
    Flag,
    Count,
    /// In seconds.
    Span(RangeInclusive<u64>),
    Choice(&'static str),
    Text,
}

/// The default of an attribute that a client can set, and its form.
pub(crate) fn attribute(name: &str) -> Option<(&'static str, Form)> {
    Some(match name {
        LOCK => ("PT1M", Form::Span(1..=300)),
        TIME_TO_LIVE => (FOR_EVER, Form::Span(1..=u64::MAX)),
        IDLE => (FOR_EVER, Form::Span(300..=u64::MAX)),
        WINDOW => ("PT10M", Form::Span(20..=7 * 86_400)),
        DELIVERIES => ("10", Form::Count),
        "MaxSizeInMegabytes" => ("1024", Form::Count),
        MESSAGE_SIZE => ("256", Form::Count),
        "EnableBatchedOperations"
        | "DeadLetteringOnFilterEvaluationExceptions"
        | "SupportOrdering" => ("true", Form::Flag),
        DUPLICATES
        | SESSIONS
        | KEEPS_EXPIRED
        | "EnablePartitioning"
        | "EnableSubscriptionPartitioning"
        | "EnableExpress"
        | "FilteringMessagesBeforePublishing" => ("false", Form::Flag),
        "IsAnonymousAccessible" => ("false", Form::Choice("false")),
        "Status" => (
            "Active",
            Form::Choice("Active Disabled SendDisabled ReceiveDisabled"),
        ),
        FORWARD | FORWARD_DEAD | "UserMetadata" => ("", Form::Text),
        _ => return None,
    })
}

impl Form {
    /// The value as it is stored, or what it must be.
    pub(crate) fn check(&self, text: &str) -> Result<String, String> {
        let word = text.trim();
        let (is_valid, must) = match self {
            Self::Text => return Ok(text.to_owned()),
            Self::Flag => (
                ["true", "false"].contains(&word),
                "`true` or `false`".to_owned(),
            ),
            Self::Count => (
                word.parse::<i32>().is_ok_and(|it| it > 0),
                "a whole number from 1".to_owned(),
            ),
            Self::Choice(all) => (
                all.split(' ').any(|it| it == word),
                format!("one of: {all}"),
            ),
            Self::Span(seconds) => {
                let write =
                    |seconds: &u64| duration::write(std::time::Duration::from_secs(*seconds));
                let end = Some(seconds.end()).filter(|it| **it < u64::MAX);
                let end = end.map_or_else(String::new, |it| format!(" to {}", write(it)));
                let is_valid =
                    duration::parse(word).is_some_and(|it| seconds.contains(&it.as_secs()));
                (
                    is_valid,
                    format!("a duration from {}{end}", write(seconds.start())),
                )
            }
        };
        if is_valid {
            Ok(word.to_owned())
        } else {
            Err(must)
        }
    }
}
