//! The programs that still call without TLS. They are remembered after they disconnect, so that an operator also sees short nightly jobs.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ticketrail_proto::v1::PlainClient;
use tokio::time::Instant;

use crate::limits;

/// A host and a user agent.
pub(super) type Program = (IpAddr, String);

/// The programs that have called this node without TLS.
#[derive(Debug, Default)]
pub(crate) struct PlainClients(Mutex<HashMap<Program, Seen>>);

#[derive(Debug)]
struct Seen {
    connections: u32,
    calls: u64,
    refused_calls: u64,
    last_call: String,
    last: Instant,
}

/// A call without TLS.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PlainCall<'a> {
    /// The name of its method, of which the part after the last slash is shown.
    pub(crate) method: &'a str,
    pub(crate) is_refused: bool,
}

impl PlainClients {
    /// Records a call without TLS. `is_first` says whether it is the first call on its connection.
    pub(super) fn calls(&self, program: Program, call: PlainCall<'_>, is_first: bool) {
        let mut all = self.lock();
        // Evict the older half of the disconnected programs in one go, which keeps this cheap. The connection limit bounds the rest.
        if is_first
            && all.len() >= 2 * limits::PLAIN_CLIENTS_TOLD_MAX
            && all.len().is_multiple_of(limits::PLAIN_CLIENTS_TOLD_MAX)
        {
            let gone = all.values().filter(|seen| seen.connections == 0);
            let mut times: Vec<Instant> = gone.map(|seen| seen.last).collect();
            times.sort_unstable();
            if let Some(middle) = times.get(times.len() / 2) {
                all.retain(|_, seen| seen.connections > 0 || seen.last > *middle);
            }
        }
        let last = Instant::now();
        let seen = all.entry(program).or_insert(Seen {
            connections: 0,
            calls: 0,
            refused_calls: 0,
            last_call: String::new(),
            last,
        });
        seen.connections += u32::from(is_first);
        seen.calls += 1;
        seen.refused_calls += u64::from(call.is_refused);
        let method = call.method.rsplit('/').next().unwrap_or_default();
        seen.last_call.clear();
        seen.last_call
            .extend(method.chars().take(super::PROGRAM_CHARS_MAX));
        seen.last = last;
    }

    /// Records the end of a plaintext connection that had made at least one call.
    pub(super) fn left(&self, program: &Program) {
        if let Some(seen) = self.lock().get_mut(program) {
            seen.connections = seen.connections.saturating_sub(1);
            seen.last = Instant::now();
        }
    }

    /// The total number of open connections of the programs that call without TLS.
    pub(crate) fn connection_count(&self) -> u32 {
        self.lock().values().map(|seen| seen.connections).sum()
    }

    /// Lists the programs, most recent first.
    pub(crate) fn list(&self) -> Vec<PlainClient> {
        let (programs, now) = (self.lock(), Instant::now());
        let gone_for = |seen: &Seen| match seen.connections {
            0 => now - seen.last,
            _ => Duration::ZERO,
        };
        let mut all = Vec::from_iter(programs.iter());
        all.sort_by_key(|(program, seen)| (gone_for(seen), *program));
        all.truncate(limits::PLAIN_CLIENTS_TOLD_MAX);
        let one = |((host, program), seen): (&Program, &Seen)| PlainClient {
            host: host.to_string(),
            program: program.clone(),
            connections: seen.connections,
            calls: seen.calls,
            refused_calls: seen.refused_calls,
            last_call: seen.last_call.clone(),
            gone_for: gone_for(seen).try_into().ok(),
        };
        all.into_iter().map(one).collect()
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Program, Seen>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn program(name: impl ToString) -> Program {
        (IpAddr::from([10, 0, 0, 1]), name.to_string())
    }

    #[tokio::test(start_paused = true)]
    async fn those_that_left_are_remembered_within_a_bound_and_those_that_stay_are_never_forgotten()
    {
        let clients = PlainClients::default();
        clients.calls(program("stays"), PlainCall::default(), true);
        let refused = PlainCall {
            method: "/ticketrail.v1.PublisherService/Publish",
            is_refused: true,
        };
        clients.calls(program("stays"), refused, false);
        let count = 5 * limits::PLAIN_CLIENTS_TOLD_MAX;
        for number in 1..=count {
            clients.calls(program(number), PlainCall::default(), true);
            clients.left(&program(number));
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert!(clients.lock().len() <= 2 * limits::PLAIN_CLIENTS_TOLD_MAX);
        let list = clients.list();
        let told = |place: usize| {
            let one: &PlainClient = &list[place];
            (
                one.program.clone(),
                one.calls,
                one.gone_for.unwrap().seconds,
            )
        };
        assert_eq!(told(0), ("stays".to_owned(), 2, 0));
        assert_eq!(
            (list[0].last_call.as_str(), list[0].refused_calls),
            ("Publish", 1)
        );
        assert_eq!(told(1), (count.to_string(), 1, 1));
        assert_eq!(
            (list.len(), clients.connection_count()),
            (limits::PLAIN_CLIENTS_TOLD_MAX, 1)
        );
    }
}
