//! What becomes of a message whose work failed: its queue decides, and `consume` and `settle` say so.

use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use ticketrail_client::{Client, QueueSettings, RejectPolicy};
use ticketrail_views::settings::holds;

use super::source::Source;
use super::target::{Target, obstacle};

/// The minimum interval between lookups of a queue's settings after it gives a message up.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// How the work on a message failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Failed {
    /// The message is to be retried; `delivery_count` is the number of the failed delivery.
    Nacked { delivery_count: u32 },
    /// The message is not to be retried.
    Rejected,
}

impl Failed {
    /// What was done with a message that is not delivered again.
    fn word(self) -> &'static str {
        match self {
            Self::Nacked { .. } => "given up",
            Self::Rejected => "rejected",
        }
    }
}

/// What a queue does with such a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    /// It is delivered again.
    GivenBack,
    /// It goes to the dead-letter queue, or waits until there is one.
    DeadLettered,
    /// It stays, and is granted to nobody.
    Parked,
    /// It is removed.
    Dropped,
}

/// Predicts from the queue's settings what the cluster does with the message.
fn fate(settings: &QueueSettings, failed: Failed) -> Fate {
    // 0 means no limit.
    let most = settings.max_deliveries.unwrap_or(0);
    match failed {
        Failed::Nacked { delivery_count } if most == 0 || delivery_count < most => Fate::GivenBack,
        _ if settings.dead_letter.is_some() => Fate::DeadLettered,
        Failed::Nacked { .. } => Fate::Parked,
        Failed::Rejected => match settings.on_reject() {
            RejectPolicy::Park => Fate::Parked,
            RejectPolicy::Unspecified | RejectPolicy::Drop => Fate::Dropped,
        },
    }
}

/// Reports what became of the messages that one queue gave up.
pub(crate) struct Fates {
    client: Client,
    source: Source,
    known: Mutex<Known>,
}

#[derive(Debug, Clone, Default)]
struct Known {
    settings: QueueSettings,
    /// What dead letters wait for.
    until: Option<String>,
    /// When the queue last gave a message up, and was asked.
    asked: Option<Instant>,
}

impl Fates {
    pub(crate) fn new(client: &Client, source: &Source, settings: QueueSettings) -> Self {
        let known = Known {
            settings,
            ..Known::default()
        };
        Self {
            client: client.clone(),
            source: source.clone(),
            known: Mutex::new(known),
        }
    }

    /// A sentence that says where a given-up message is now; `None` if it is redelivered. `has_key` is `None` if unknown.
    ///
    /// Most failures cost no call: the settings are fetched again only if the cached ones say that the message is given up.
    pub(crate) async fn given_up(&self, failed: Failed, has_key: Option<bool>) -> Option<String> {
        let mut known = self.lock().clone();
        if fate(&known.settings, failed) == Fate::GivenBack {
            return None;
        }
        if known.asked.is_none_or(|asked| asked.elapsed() >= ASK_EVERY) {
            known = self.ask(known).await;
            *self.lock() = known.clone();
        }
        let told = known.told(&self.source, failed)?;
        let keys = format!("ticketrail queue keys {} --held", self.source.typed());
        Some(match has_key {
            Some(true) if holds(&known.settings) => {
                format!("{}: parked, and its key is held: {keys}", failed.word())
            }
            None if holds(&known.settings) => format!(
                "{}: one with a key is parked, and holds its key: {keys}",
                failed.word()
            ),
            _ => told,
        })
    }

    /// Refreshes the cached settings, and keeps them if the lookup fails.
    async fn ask(&self, mut known: Known) -> Known {
        if let Ok(queue) = self.source.get(&self.client).await {
            known.settings = queue.settings.unwrap_or_default();
        }
        known.until = match Target::of(&known.settings) {
            Some(target) => obstacle(&self.client, target).await,
            None => None,
        };
        known.asked = Some(Instant::now());
        known
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.known
            .lock()
            .expect("nothing panics while it holds this lock")
    }
}

impl Known {
    fn told(&self, source: &Source, failed: Failed) -> Option<String> {
        let place = match (fate(&self.settings, failed), &self.until) {
            (Fate::GivenBack, _) => return None,
            (Fate::DeadLettered, None) => match Target::of(&self.settings)? {
                Target::Queue(queue) => format!("now in `{queue}`"),
                exchange => format!("sent to {exchange}"),
            },
            (Fate::DeadLettered, until) => parked(source, until.as_deref()),
            (Fate::Parked, _) => parked(source, None),
            (Fate::Dropped, _) => format!("dropped, as {source} has no dead-letter queue"),
        };
        Some(format!("{}: {place}", failed.word()))
    }
}

/// Where a parked message is, and until when: until its target takes it, or else somebody decides.
pub(crate) fn parked(source: &Source, until: Option<&str>) -> String {
    match until {
        Some(until) => format!("parked in {source} until {until}"),
        None => format!(
            "parked in {source} until you decide: ticketrail dead list {}",
            source.typed()
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::Target as To;

    const LAST: Failed = Failed::Nacked { delivery_count: 3 };

    fn known(max_deliveries: u32, dead_letter: Option<&str>) -> Known {
        let dead_letter = dead_letter.map(|queue| To::queue(queue).into());
        let settings = QueueSettings {
            max_deliveries: Some(max_deliveries),
            dead_letter,
            ..Default::default()
        };
        Known {
            settings,
            ..Default::default()
        }
    }

    #[test]
    fn only_the_last_failure_gives_a_message_up() {
        assert_eq!(known(0, Some("dead")).told(&"orders".into(), LAST), None);
        assert_eq!(known(4, Some("dead")).told(&"orders".into(), LAST), None);
        let text = "given up: now in `dead`";
        assert_eq!(
            known(3, Some("dead")).told(&"orders".into(), LAST).unwrap(),
            text
        );
        // The limit was lowered since.
        assert_eq!(
            known(2, Some("dead")).told(&"orders".into(), LAST).unwrap(),
            text
        );
    }

    #[test]
    fn it_says_where_the_message_is() {
        let mut with_target = known(3, Some("dead"));
        let text = "rejected: now in `dead`";
        assert_eq!(
            with_target
                .told(&"orders".into(), Failed::Rejected)
                .unwrap(),
            text
        );
        with_target.until = Some("there is a queue `dead`".to_owned());
        let text = "given up: parked in `orders` until there is a queue `dead`";
        assert_eq!(with_target.told(&"orders".into(), LAST).unwrap(), text);
        let mut to_exchange = known(3, None);
        to_exchange.settings.dead_letter = Some(To::exchange("failed").into());
        let text = "given up: sent to exchange `failed`";
        assert_eq!(to_exchange.told(&"orders".into(), LAST).unwrap(), text);

        let mut without = known(3, None);
        let parked = "parked in `my orders` until you decide: ticketrail dead list 'my orders'";
        let told = without.told(&"my orders".into(), LAST).unwrap();
        assert_eq!(told, format!("given up: {parked}"));
        let text = "rejected: dropped, as `orders` has no dead-letter queue";
        assert_eq!(
            without.told(&"orders".into(), Failed::Rejected).unwrap(),
            text
        );
        without.settings.on_reject = RejectPolicy::Park.into();
        let told = without.told(&"my orders".into(), Failed::Rejected).unwrap();
        assert_eq!(told, format!("rejected: {parked}"));
    }
}
