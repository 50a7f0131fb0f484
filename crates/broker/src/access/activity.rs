//! What this node has seen of logins since it started: which secrets are in use, what `anonymous` still does, and who was refused.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::Ordering;

use ticketrail_core::{ANONYMOUS, NodeId, SecretId, WallTime};
use ticketrail_proto::error::RequiredRight;
use ticketrail_proto::{public, v1};
use tokio::time::Instant;

use super::source::Source;
use super::tallies::{Counted, Occurrences, Recent, Tallies};
use crate::input::limits::ACTIVITY_ITEMS_MAX;
use crate::runtime::lock;

/// The same refusal is logged at most once in this many milliseconds.
const TELL_EVERY_MS: u64 = 60_000;
/// The maximum number of refusals logged per `TELL_EVERY_MS`.
const LINES_MAX: u32 = 100;
/// The maximum number of secrets whose last use is tracked. Secrets with an open login are never evicted, even beyond this limit.
const SECRETS_MAX: usize = 20_000;

/// This node's record of used secrets, anonymous uses and refusals.
pub(crate) struct Activity {
    began: Instant,
    secrets: Mutex<BTreeMap<SecretId, Use>>,
    anonymous: Tallies,
    refusals: Tallies,
    /// Rate-limits the logging of refusals: (current minute since the node started, lines logged in that minute).
    lines: Mutex<(u64, u32)>,
}

struct Use {
    user: String,
    host: String,
    last_ms: u64,
    open: u32,
}

impl Activity {
    pub(super) fn new() -> Self {
        Self {
            began: Instant::now(),
            secrets: Mutex::default(),
            anonymous: Tallies::default(),
            refusals: Tallies::default(),
            lines: Mutex::default(),
        }
    }

    /// Reports the activity of one user, or of all users if the name is empty. Each list has the newest first.
    pub(crate) fn report(
        &self,
        user: &str,
        node: NodeId,
        now: WallTime,
    ) -> v1::GetLoginActivityResponse {
        let now_ms = self.now_ms();
        let time = |ms: u64| WallTime(now.0.saturating_sub(now_ms.saturating_sub(ms)));
        let is_asked = |name: &str| user.is_empty() || name == user;
        let counts = |tallies: &Tallies| {
            let all = tallies.all().into_iter();
            let asked = all.filter(|tally| is_asked(&tally.user));
            let mut counts: Vec<_> = asked.map(|tally| count_of(&tally, time)).collect();
            counts.sort_by_key(|count| Reverse(count.last_at.map(|at| (at.seconds, at.nanos))));
            counts
        };
        let last_use = |(secret, used): (&SecretId, &Use)| {
            let last_ms = if used.open > 0 { now_ms } else { used.last_ms };
            (time(last_ms), *secret, used.user.clone(), used.host.clone())
        };
        let mut uses: Vec<_> = {
            let secrets = lock(&self.secrets);
            let asked = secrets.iter().filter(|(_, used)| is_asked(&used.user));
            asked.map(last_use).collect()
        };
        uses.sort_by_key(|(last_at, ..)| Reverse(*last_at));
        uses.truncate(ACTIVITY_ITEMS_MAX);
        let secret_use = |(last_at, secret, user, host)| v1::SecretUse {
            user,
            secret_id: public::secret_id(secret),
            last_at: Some(public::timestamp(last_at)),
            host,
        };
        v1::GetLoginActivityResponse {
            node_id: node.0,
            since: Some(public::timestamp(time(0))),
            secret_uses: uses.into_iter().map(secret_use).collect(),
            anonymous_uses: counts(&self.anonymous),
            refusals: counts(&self.refusals),
        }
    }

    /// Records that a connection has logged in with this secret.
    pub(super) fn secret_opened(&self, secret: SecretId, user: &str, source: &Source) {
        let mut secrets = lock(&self.secrets);
        let open = secrets.get(&secret).map_or(0, |used| used.open);
        if secrets.len() >= SECRETS_MAX && !secrets.contains_key(&secret) {
            let closed = secrets.iter().filter(|(_, used)| used.open == 0);
            let oldest = closed.min_by_key(|(_, used)| used.last_ms);
            if let Some(oldest) = oldest.map(|(id, _)| *id) {
                secrets.remove(&oldest);
            }
        }
        let used = Use {
            user: user.to_owned(),
            host: source.host(),
            last_ms: self.now_ms(),
            open: open + 1,
        };
        secrets.insert(secret, used);
    }

    /// Records that a login with this secret has ended.
    pub(super) fn secret_closed(&self, secret: SecretId) {
        if let Some(used) = lock(&self.secrets).get_mut(&secret) {
            (used.open, used.last_ms) = (used.open.saturating_sub(1), self.now_ms());
        }
    }

    /// Records that a client without a login has used a right.
    pub(super) fn used(&self, recent: &Recent, source: &Source, wanted: RequiredRight<'_>) {
        let now_ms = self.now_ms();
        if !recent.count(wanted, now_ms) {
            let thing = Counted::Right(wanted);
            recent.keep(self.anonymous.count(ANONYMOUS, source, thing, now_ms));
        }
    }

    pub(super) fn refused(&self, user: &str, source: &Source, wanted: RequiredRight<'_>) {
        self.count_refusal(user, source, Counted::Right(wanted));
    }

    pub(super) fn login_failed(&self, user: &str, source: &Source, cause: &str) {
        self.count_refusal(user, source, Counted::FailedLogin(cause));
    }

    fn count_refusal(&self, user: &str, source: &Source, thing: Counted<'_>) {
        let now_ms = self.now_ms();
        let tally = self.refusals.count(user, source, thing, now_ms);
        if !self.may_tell(&tally, now_ms) {
            return;
        }
        let (from, program) = (tally.host.as_str(), tally.program.as_str());
        let count = tally.count.load(Ordering::Relaxed);
        match &tally.wanted {
            Some(wanted) => tracing::info!(
                target: "audit",
                user,
                from,
                program,
                right = wanted.right.word(),
                namespace = wanted.namespace.as_str(),
                name = wanted.name.as_str(),
                group = wanted.group.as_str(),
                count,
                "a call is refused"
            ),
            None => {
                let why = tally.login_failure.as_str();
                tracing::info!(target: "audit", user, from, program, why, count, "a login is refused");
            }
        }
    }

    fn may_tell(&self, tally: &Occurrences, now_ms: u64) -> bool {
        let (minute, mut lines) = (now_ms / TELL_EVERY_MS, lock(&self.lines));
        if lines.0 != minute {
            *lines = (minute, 0);
        }
        let may = lines.1 < LINES_MAX && tally.tell_from_ms.load(Ordering::Relaxed) <= now_ms;
        if may {
            lines.1 += 1;
            let next = now_ms + TELL_EVERY_MS;
            tally.tell_from_ms.store(next, Ordering::Relaxed);
        }
        may
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

fn count_of(tally: &Occurrences, time: impl Fn(u64) -> WallTime) -> v1::AccessCount {
    let last_ms = tally.last_ms.load(Ordering::Relaxed);
    v1::AccessCount {
        user: tally.user.clone(),
        host: tally.host.clone(),
        program: tally.program.clone(),
        wanted: tally.wanted.as_ref().map(public::permission),
        login_failure: tally.login_failure.clone(),
        count: tally.count.load(Ordering::Relaxed),
        first_at: Some(public::timestamp(time(tally.first_ms))),
        last_at: Some(public::timestamp(time(last_ms))),
    }
}
