//! A response cache shared by the pages of one login, so that ten open pages load the cluster no more than one does.
//!
//! All pages poll at the same moments (`poll` in `server.js`). The first request goes to the cluster, and the others share its answer.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::OnceCell;
use tokio::time::Instant;

use super::answer::Answer;
use crate::mutex::lock;

/// How long an answer is cached. A page that asks once a second gets a new one each time.
const FRESH_FOR: Duration = Duration::from_millis(900);
/// The maximum number of cached answers. Further requests go to the cluster.
const ANSWERS_MAX: usize = 256;

/// An answer and when it came; empty while it is fetched.
type Slot = Arc<OnceCell<(Instant, Answer)>>;

/// A short-lived cache of answers, shared by the pages of one login.
#[derive(Default)]
pub(crate) struct Cache {
    slots: Mutex<HashMap<String, Slot>>,
}

impl Cache {
    /// Returns the fresh answer for `key`, or else runs `fetch`. The key must name the path and all of its parameters.
    /// If the request that fetches is dropped, a waiting request fetches instead.
    pub(crate) async fn answer(&self, key: String, fetch: impl Future<Output = Answer>) -> Answer {
        let slot = self.slot(key);
        let fetched = slot.get_or_init(|| async {
            let answer = fetch.await;
            (Instant::now(), answer)
        });
        fetched.await.1.clone()
    }

    /// Clears the cache. Called after a change, so that the user sees the change immediately.
    pub(crate) fn forget(&self) {
        lock(&self.slots).clear();
    }

    fn slot(&self, key: String) -> Slot {
        let mut slots = lock(&self.slots);
        slots.retain(|_, slot| match slot.get() {
            Some((came, _)) => came.elapsed() < FRESH_FOR,
            None => Arc::strong_count(slot) > 1,
        });
        if slots.len() >= ANSWERS_MAX && !slots.contains_key(&key) {
            return Slot::default();
        }
        Arc::clone(slots.entry(key).or_default())
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use axum::Json;
    use futures::FutureExt;
    use serde_json::Value;

    use super::*;

    async fn ask(cache: &Cache, key: &str, fetched: u64) -> Value {
        let answer = cache.answer(key.to_owned(), async { Ok(Json(fetched.into())) });
        answer.await.unwrap().0
    }

    #[tokio::test]
    async fn an_answer_is_shared_while_it_is_fresh() {
        let cache = Cache::default();
        let began = Instant::now();
        assert_eq!(ask(&cache, "orders", 1).await, 1);
        assert_eq!(ask(&cache, "mails", 2).await, 2);
        while ask(&cache, "orders", 3).await == 1 {
            assert!(began.elapsed() < 30 * FRESH_FOR, "it is kept for ever");
            tokio::time::sleep(FRESH_FOR / 20).await;
        }
        assert!(began.elapsed() >= FRESH_FOR);
    }

    #[tokio::test]
    async fn who_waits_fetches_when_the_first_page_goes_away() {
        let cache = Cache::default();
        let mut first = Box::pin(cache.answer("orders".to_owned(), pending()));
        let mut second = Box::pin(ask(&cache, "orders", 2));
        assert!((&mut first).now_or_never().is_none());
        assert!((&mut second).now_or_never().is_none());
        drop(first);
        assert_eq!(second.await, 2);
    }

    #[tokio::test]
    async fn questions_beyond_the_limit_are_answered_and_not_kept() {
        let cache = Cache::default();
        for number in 0..2 * ANSWERS_MAX as u64 {
            assert_eq!(ask(&cache, &number.to_string(), number).await, number);
        }
        assert!(lock(&cache.slots).len() <= ANSWERS_MAX);
    }
}
