//! What exchanges lose: messages that were confirmed to their producers and reached no queue.
//!
//! The cluster only counts them. So the console knows when they were lost only if it saw the count rise.

use std::collections::BTreeMap;

use ticketrail_client::proto::Exchange;
use ticketrail_views::text::units::{count_of, show_count};

use super::sentence::Sentence;
use super::{Kind, Need, Snooze, Subject, Weight};
use crate::live::epoch_ms;

/// An exchange that has lost nothing for this long has probably been fixed.
const RECENT_MS: u64 = 300_000;
/// Used instead of `RECENT_MS` for an exchange with an alternate. It just exceeds the longest pause between polls of the exchanges.
const RECENT_WITH_ALTERNATE_MS: u64 = 65_000;

/// Tracks the unroutable messages of exchanges, and when their counts last rose.
#[derive(Debug, Default)]
pub(in crate::live) struct Losses {
    /// When the exchanges were first listed.
    watched_since: Option<u64>,
    /// The losses of each exchange, keyed by (namespace, exchange name).
    exchanges: BTreeMap<(String, String), Loss>,
}

#[derive(Debug)]
struct Loss {
    exchange: Exchange,
    /// How many messages the exchange had lost before the console watched it.
    earlier: u64,
    /// When the exchange's count of unroutable messages was last seen to rise.
    last_at: Option<u64>,
}

impl Losses {
    /// Updates the losses from a poll at time `at`. `exchanges` are the exchanges that have lost messages.
    pub(in crate::live) fn note(&mut self, exchanges: Vec<Exchange>, at: u64) {
        let is_first = self.watched_since.is_none();
        self.watched_since.get_or_insert(at);
        let mut before = std::mem::take(&mut self.exchanges);
        for exchange in exchanges {
            let key = (exchange.namespace.clone(), exchange.name.clone());
            let known = before.remove(&key);
            let created = |exchange: &Exchange| exchange.created_at.as_ref().map(epoch_ms);
            let known = known.filter(|known| created(&known.exchange) == created(&exchange));
            let (earlier, last_at) = match known {
                Some(known) if known.exchange.unroutable >= exchange.unroutable => {
                    (known.earlier, known.last_at)
                }
                Some(known) => (known.earlier, Some(at)),
                None if is_first => (exchange.unroutable, None),
                None => (0, Some(at)),
            };
            let loss = Loss {
                exchange,
                earlier,
                last_at,
            };
            self.exchanges.insert(key, loss);
        }
    }

    pub(in crate::live) fn needs(&self, at: u64) -> Vec<Need> {
        let since = self.watched_since.unwrap_or(at);
        let losses = self.exchanges.values();
        losses.map(|loss| loss.need(since, at)).collect()
    }
}

impl Loss {
    fn need(&self, watched_since: u64, at: u64) -> Need {
        let Exchange {
            namespace,
            name,
            unroutable: lost,
            labels,
            ..
        } = &self.exchange;
        let what = format!(" lost {} that reached no queue", count_of(*lost, "message"));
        let sentence = Sentence::default().says("The exchange ").name(name);
        let sentence = sentence.says(what);
        let sentence = match (self.earlier, self.last_at) {
            (_, None) => sentence
                .says(", before this console began to watch at ")
                .clock(watched_since),
            (0, Some(last)) => sentence.says(", the last at ").clock(last),
            (earlier, Some(last)) => sentence
                .says(format!(
                    ": {} since ",
                    show_count(lost.saturating_sub(earlier))
                ))
                .clock(watched_since)
                .says(", the last at ")
                .clock(last),
        };
        let settings = self.exchange.settings.as_ref();
        let alternate = settings.and_then(ticketrail_views::json::exchange::alternate);
        let sentence = match alternate {
            Some(name) => sentence.says("; unroutable messages go to ").name(name),
            None => sentence,
        };
        // An alternate exchange usually fixes the problem, so downgrade the alert sooner, unless messages are still being lost.
        let recent_ms = alternate.map_or(RECENT_MS, |_| RECENT_WITH_ALTERNATE_MS);
        let weight = match self.last_at {
            Some(last) if at.saturating_sub(last) < recent_ms => Weight::Grave,
            _ => Weight::Notable,
        };
        let subject = Subject::Exchange {
            namespace: namespace.clone(),
            exchange: name.clone(),
        };
        Need {
            messages: *lost,
            aside: Snooze::of(labels, None, Kind::Unroutable, *lost, at),
            ..Need::new(Kind::Unroutable, weight, subject, sentence)
        }
    }
}
