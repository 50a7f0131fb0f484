//! Finds out whether one node serves a protocol, with one question at a time for all callers.

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::cluster::{PortAddress, PortReport};
use crate::limits;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Finding {
    Serves {
        port: PortAddress,
        healthy: bool,
    },
    /// The node answers, but it lacks the port or a majority, or it stops.
    Declines {
        healthy: bool,
    },
    #[default]
    Silent,
}

impl Finding {
    pub(super) fn is_healthy(&self) -> bool {
        match self {
            Self::Serves { healthy, .. } | Self::Declines { healthy } => *healthy,
            Self::Silent => false,
        }
    }
}

/// Clones share their findings.
#[derive(Clone, Default)]
pub(super) struct Probe(watch::Sender<State>);

#[derive(Default)]
struct State {
    finding: Finding,
    found_at: Option<Instant>,
    /// Set while a question is open. After this time, callers take the last finding.
    awaited_until: Option<Instant>,
}

impl Probe {
    /// The current finding. `ask` gives `None` if the node cannot be reached.
    pub(super) async fn finding<F>(self, ask: impl FnMut() -> F + Send + 'static) -> Finding
    where
        F: Future<Output = Option<PortReport>> + Send + 'static,
    {
        if self.0.send_if_modified(State::begin_if_due) {
            let state = self.0.clone();
            // The task needs no owner: it has a deadline, and must outlast a caller that stops waiting.
            tokio::spawn(async move {
                let finding = examine(ask).await;
                state.send_replace(State {
                    finding,
                    found_at: Some(Instant::now()),
                    awaited_until: None,
                });
            });
        }
        let mut state = self.0.subscribe();
        let awaited_until = state.borrow_and_update().awaited_until;
        if let Some(until) = awaited_until {
            let _ = timeout_at(until, state.changed()).await;
        }
        self.0.borrow().finding.clone()
    }
}

impl State {
    fn begin_if_due(&mut self) -> bool {
        let is_newer = |than| self.found_at.is_some_and(|at| at.elapsed() < than);
        let fresh = match self.finding {
            Finding::Serves { .. } => limits::PORT_FINDING_FRESH,
            Finding::Declines { .. } | Finding::Silent => limits::PORT_ASK_PAUSE,
        };
        if self.awaited_until.is_some() || is_newer(fresh) {
            return false;
        }
        // An old finding is no substitute for an answer, except that a silent node need not be waited for again.
        let was_silent = self.found_at.is_some() && self.finding == Finding::Silent;
        let wait = match was_silent || is_newer(limits::PORT_FINDING_USABLE) {
            true => limits::PORT_ANSWER_WAIT,
            false => limits::PORT_SILENCE_MAX + limits::PORT_ANSWER_WAIT,
        };
        self.awaited_until = Some(Instant::now() + wait);
        true
    }
}

/// Asks until the answer is clear. A node is without a majority during every election, which is no reason to move its clients.
async fn examine<F: Future<Output = Option<PortReport>>>(mut ask: impl FnMut() -> F) -> Finding {
    let mut at_the_deadline = Finding::Silent;
    let clear = async {
        loop {
            // The first call may fail on a connection to the node's previous process.
            let report = match ask().await {
                None => ask().await,
                report => report,
            };
            match report.map(|report| (report.port, report.serving, report.healthy)) {
                None => return Finding::Silent,
                Some((None, _, healthy)) => return Finding::Declines { healthy },
                Some((Some(port), true, healthy)) => return Finding::Serves { port, healthy },
                Some((Some(_), false, _)) => at_the_deadline = Finding::Declines { healthy: false },
            }
            sleep(limits::PORT_ASK_PAUSE).await;
        }
    };
    let found = timeout(limits::PORT_SILENCE_MAX, clear).await;
    found.unwrap_or(at_the_deadline)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const NOW: Duration = Duration::ZERO;
    const SECOND: Duration = Duration::from_secs(1);
    const NEVER: Duration = Duration::from_secs(3_600);

    /// Whether a node is listed that answers after `delay` and has a majority after `election`, and how long the caller waited.
    async fn look(probe: &Probe, delay: Duration, election: Duration) -> (bool, Duration) {
        let start = Instant::now();
        let ask = move || async move {
            sleep(delay).await;
            Some(PortReport {
                port: Some(PortAddress {
                    listen: "a:1".into(),
                    advertise: None,
                }),
                serving: start.elapsed() >= election,
                healthy: true,
                client_arrived: false,
            })
        };
        let finding = probe.clone().finding(ask).await;
        (matches!(finding, Finding::Serves { .. }), start.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn slow_answers_and_elections_change_nothing() {
        for (delay, election) in [(SECOND, NOW), (NOW, SECOND)] {
            let probe = Probe::default();
            for _ in 0..50 {
                assert!(look(&probe, delay, election).await.0);
                sleep(SECOND / 10).await;
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_is_frozen_or_cut_off_drops_out_and_delays_few_callers() {
        for (delay, election) in [(NEVER, NOW), (NOW, NEVER)] {
            let probe = Probe::default();
            look(&probe, NOW, NOW).await;
            assert_eq!(look(&probe, delay, election).await, (true, NOW));
            sleep(limits::PORT_FINDING_FRESH).await;
            assert_eq!(
                look(&probe, delay, election).await,
                (true, limits::PORT_ANSWER_WAIT)
            );
            assert_eq!(look(&probe, delay, election).await, (true, NOW));
            sleep(limits::PORT_SILENCE_MAX).await;
            assert_eq!(
                look(&probe, delay, election).await,
                (false, limits::PORT_ANSWER_WAIT)
            );
            sleep(limits::PORT_SILENCE_MAX).await;
            assert!(look(&probe, NOW, NOW).await.0, "it is back");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn health_does_not_depend_on_the_port() {
        let port = PortAddress {
            listen: "a:1".into(),
            advertise: None,
        };
        for (port, healthy) in [(Some(port), false), (None, true)] {
            let ask = || {
                std::future::ready(Some(PortReport {
                    port: port.clone(),
                    serving: true,
                    healthy,
                    client_arrived: false,
                }))
            };
            assert_eq!(examine(ask).await.is_healthy(), healthy);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_froze_while_nobody_asked_is_not_listed() {
        let probe = Probe::default();
        look(&probe, NOW, NOW).await;
        sleep(limits::PORT_FINDING_USABLE).await;
        assert_eq!(
            look(&probe, NEVER, NOW).await,
            (false, limits::PORT_SILENCE_MAX)
        );
    }
}
