//! Where a queue sends its dead letters, and what keeps them from going there.

use std::fmt;

use ticketrail_client::proto::Right;
use ticketrail_client::{Client, QueueSettings, Reason};
use ticketrail_views::overview::is_full;

use crate::invocation::rights::may_here;

/// The target of a queue's dead letters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Target<'a> {
    Queue(&'a str),
    Exchange(&'a str),
}

impl<'a> Target<'a> {
    pub(crate) fn of(settings: &'a QueueSettings) -> Option<Self> {
        let target = settings.dead_letter.as_ref()?;
        Some(match target.exchange.as_str() {
            "" => Self::Queue(target.routing_key.as_deref()?),
            exchange => Self::Exchange(exchange),
        })
    }
}

impl fmt::Display for Target<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Queue(queue) => write!(f, "`{queue}`"),
            Self::Exchange(exchange) => write!(f, "exchange `{exchange}`"),
        }
    }
}

/// Describes what must happen before `target` accepts dead letters, if known. The text is worded to follow "until".
pub(crate) async fn obstacle(client: &Client, target: Target<'_>) -> Option<String> {
    let (Target::Queue(name) | Target::Exchange(name)) = target;
    if !may_here(client, Right::Watch, name, "").await {
        return None;
    }
    match target {
        Target::Queue(name) => {
            let found = match client.get_queue(name).await {
                Ok(found) => found,
                Err(error) if error.is(Reason::QueueNotFound) => {
                    return Some(format!("there is a queue `{name}`"));
                }
                Err(_) => return None,
            };
            let settings = found.settings.unwrap_or_default();
            if settings.max_messages.is_none() && settings.max_bytes.is_none() {
                return None;
            }
            let stats = client.queue_stats(name).await.ok()?;
            is_full(&settings, &stats).then(|| format!("`{name}` is no longer full"))
        }
        Target::Exchange(name) => match client.get_exchange(name).await {
            Ok(exchange) => {
                let settings = exchange.settings.unwrap_or_default();
                let leads_nowhere =
                    exchange.bindings == 0 && settings.alternate_exchange.is_empty();
                leads_nowhere.then(|| format!("exchange `{name}` leads to a queue"))
            }
            Err(error) if error.is(Reason::ExchangeNotFound) => {
                Some(format!("there is an exchange `{name}`"))
            }
            Err(_) => None,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::Target as To;

    #[test]
    fn a_target_is_a_queue_or_an_exchange() {
        let told = |to: Option<To>| {
            let settings = QueueSettings {
                dead_letter: to.map(Into::into),
                ..QueueSettings::default()
            };
            Target::of(&settings).map(|target| target.to_string())
        };
        assert_eq!(told(None), None);
        assert_eq!(told(Some(To::queue("late"))).unwrap(), "`late`");
        let failed = To::exchange("failed").key("jobs");
        assert_eq!(told(Some(failed)).unwrap(), "exchange `failed`");
    }
}
