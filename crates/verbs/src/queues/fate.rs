//! Describes what the cluster did with a message whose work failed, for `consume` and `settle`.

use std::time::{Duration, Instant};

use ticketrail_client::{Client, Fate, FateKind};
use tokio::sync::Mutex;

use super::source::Source;
use super::target::{Target, obstacle};

/// How long to cache the reason why a dead-letter target does not accept messages.
const OBSTACLE_AGE_MAX: Duration = Duration::from_secs(1);

/// Looks up and describes where a message went after its queue stopped retrying it.
pub(crate) struct Whereabouts {
    client: Client,
    /// The cached lookup, as (what must happen before the dead-letter target accepts messages, time of the lookup).
    obstacle: Mutex<Option<(Option<String>, Instant)>>,
}

impl Whereabouts {
    pub(crate) fn new(client: &Client) -> Self {
        Self {
            client: client.clone(),
            obstacle: Mutex::default(),
        }
    }

    /// Where a message with this fate is now; `None` if it is retried, or the fate is unknown.
    pub(crate) async fn of(&self, source: &Source, fate: &Fate) -> Option<String> {
        let until = match (fate.kind(), fate.dead_letter_target.as_str()) {
            (_, "") => None,
            (FateKind::Parked, queue) => self.obstacle(Target::Queue(queue)).await,
            (FateKind::Forwarded, exchange) => self.obstacle(Target::Exchange(exchange)).await,
            _ => None,
        };
        describe(source, fate, until.as_deref())
    }

    async fn obstacle(&self, target: Target<'_>) -> Option<String> {
        if let Some((until, asked)) = &*self.obstacle.lock().await
            && asked.elapsed() < OBSTACLE_AGE_MAX
        {
            return until.clone();
        }
        let until = obstacle(&self.client, target).await;
        *self.obstacle.lock().await = Some((until.clone(), Instant::now()));
        until
    }
}

fn describe(source: &Source, fate: &Fate, until: Option<&str>) -> Option<String> {
    let target = &fate.dead_letter_target;
    Some(match (fate.kind(), until) {
        (FateKind::Unspecified | FateKind::Retried, _) => return None,
        (FateKind::DeadLettered, _) => format!("now in `{target}`"),
        (FateKind::Forwarded, None) => format!("sent to exchange `{target}`"),
        (FateKind::Parked, None) if !target.is_empty() => {
            parked(source, Some(&format!("`{target}` takes it")))
        }
        (FateKind::Parked | FateKind::Forwarded, _) => parked(source, until),
        (FateKind::Held, _) => format!(
            "parked, and its ordering key is blocked: {}",
            list_held_keys(source)
        ),
        (FateKind::Dropped, _) => format!("dropped, as {source} has no dead-letter queue"),
        (FateKind::Cancelled, _) => "deleted, as it was cancelled".to_owned(),
        (FateKind::Cut, _) => "gone, because retention has deleted it".to_owned(),
    })
}

/// The command that lists the held keys.
pub(crate) fn list_held_keys(source: &Source) -> String {
    format!("ticketrail queue keys {} --held", source.typed())
}

/// Describes where a message is parked. `until` is what it waits for; with `None`, the user has to decide what to do with it.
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

    #[test]
    fn it_says_where_the_message_is() {
        let said = |kind: FateKind, target: &str, until| {
            let fate = Fate {
                kind: kind.into(),
                dead_letter_target: target.to_owned(),
                ..Fate::default()
            };
            describe(&"my orders".into(), &fate, until).unwrap_or_default()
        };
        assert_eq!(said(FateKind::Unspecified, "", None), "");
        assert_eq!(said(FateKind::Retried, "", None), "");
        assert_eq!(said(FateKind::DeadLettered, "dead", None), "now in `dead`");
        let text = "sent to exchange `failed`";
        assert_eq!(said(FateKind::Forwarded, "failed", None), text);
        let text = "parked in `my orders` until there is a queue `dead`";
        assert_eq!(
            said(FateKind::Parked, "dead", Some("there is a queue `dead`")),
            text
        );
        let text = "parked in `my orders` until `dead` takes it";
        assert_eq!(said(FateKind::Parked, "dead", None), text);
        let text = "parked in `my orders` until you decide: ticketrail dead list 'my orders'";
        assert_eq!(said(FateKind::Parked, "", None), text);
        let text = "dropped, as `my orders` has no dead-letter queue";
        assert_eq!(said(FateKind::Dropped, "", None), text);
    }
}
