//! Client-facing errors for refused transactions.

use std::time::Duration;

use tonic::codegen::http::HeaderMap;

use super::rejection::REQUESTS_RETRY;
use super::{Problem, Reason};
use crate::v1::{RefusedItem, TransactionRefusal};

/// Maximum refused settlements, and maximum refused messages, that a transaction's error lists.
const NAMED_MAX: usize = 20;
/// The size limit for an error's trailers. Many gRPC libraries accept 8 KiB, and some of that is left for the server's other headers.
const TRAILERS_BYTES_MAX: usize = 7_680;
/// What HTTP/2 counts for each header besides its name and value (RFC 9113, section 6.5.2).
const HEADER_OVERHEAD_BYTES: usize = 32;

const SETTLEMENTS: &str = "settlements";
const ITEMS: &str = "items";

/// A refused item of a transaction.
struct RefusedPart {
    /// The field of the request that contains the item.
    list: &'static str,
    index: u32,
    problem: Problem,
}

impl Problem {
    /// The error for a transaction that was refused because of these settlements and items, each given as (index in the request, problem).
    ///
    /// The error lists the first 20 of each kind, with their reasons. It includes their messages and metadata as long as the status fits
    /// into the trailers, preferring the first item with each reason.
    #[must_use]
    pub fn transaction_refused(settlements: Vec<(u32, Self)>, items: Vec<(u32, Self)>) -> Self {
        let refused = settlements.len() + items.len();
        let wait = common_wait(settlements.iter().chain(&items).map(|(_, problem)| problem));
        let named: Vec<RefusedPart> = first_of(SETTLEMENTS, settlements)
            .chain(first_of(ITEMS, items))
            .collect();
        let mut explained = by_interest(&named);
        loop {
            let problem = refusal(&named, &explained, refused, wait);
            if explained.is_empty() || trailers_bytes(&problem) <= TRAILERS_BYTES_MAX {
                return problem;
            }
            explained.truncate(explained.len() * 3 / 4);
        }
    }

    /// The lease of a transaction's settlement is over.
    #[must_use]
    pub fn lease_lost() -> Self {
        let message =
            "the lease has expired or was ended, and another consumer may have the message";
        Self::new(Reason::LeaseLost, message)
    }

    /// The receipt of a transaction's settlement was settled before.
    #[must_use]
    pub fn already_settled() -> Self {
        let message = "the receipt was settled before, by another call";
        Self::new(Reason::AlreadySettled, message)
    }

    /// The message of a transaction's settlement is gone.
    #[must_use]
    pub fn settled_message_not_found() -> Self {
        let message = "the message is not in its queue any more, or the queue was deleted";
        Self::new(Reason::MessageNotFound, message)
    }

    /// Another transaction had this request id.
    #[must_use]
    pub fn transaction_id_reused() -> Self {
        let message = "the request id was used for another transaction; use a new one for each transaction, and repeat it only with the same one";
        Self::new(Reason::RequestIdReused, message)
    }

    /// The error for reaching the `limit` of transaction request ids that the cluster remembers.
    #[must_use]
    pub fn too_many_transactions(limit: u64) -> Self {
        let message = format!(
            "the cluster remembers the request ids of {limit} transactions, its limit; try again after a pause, or settle more messages in each transaction"
        );
        Self::new(Reason::Overloaded, message)
            .with("limit", limit)
            .quota(
                "request ids of transactions",
                format!("at most {limit} remembered in a cluster"),
            )
            .retry_after(REQUESTS_RETRY)
    }
}

fn first_of(list: &'static str, all: Vec<(u32, Problem)>) -> impl Iterator<Item = RefusedPart> {
    let first = all.into_iter().take(NAMED_MAX);
    first.map(move |(index, problem)| RefusedPart {
        list,
        index,
        problem,
    })
}

/// The longest retry delay among these problems, or `None` unless all of them are temporary.
fn common_wait<'a>(mut problems: impl Iterator<Item = &'a Problem>) -> Option<Duration> {
    problems.try_fold(None, |longest, problem| {
        let wait = problem
            .wait()
            .filter(|_| problem.reason().invites_retry())?;
        Some(longest.max(Some(wait)))
    })?
}

/// The indexes into `named`, most informative first: the first item with each distinct reason, then the rest.
fn by_interest(named: &[RefusedPart]) -> Vec<usize> {
    let mut places: Vec<usize> = (0..named.len()).collect();
    places.sort_by_key(|place| {
        let reason = named[*place].problem.reason();
        named[..*place]
            .iter()
            .any(|earlier| earlier.problem.reason() == reason)
    });
    places
}

/// Builds a refusal in which the items at the indexes `explained` have their error messages.
fn refusal(
    named: &[RefusedPart],
    explained: &[usize],
    refused: usize,
    wait: Option<Duration>,
) -> Problem {
    let mut message = "the transaction was refused, and nothing was done: ".to_owned();
    message += &in_words(named, explained);
    if refused > named.len() {
        message += &format!("; and {} more", refused - named.len());
    }
    let mut problem = Problem::new(Reason::TransactionRefused, message).with("refused", refused);
    for list in [SETTLEMENTS, ITEMS] {
        let own = named.iter().filter(|item| item.list == list);
        let pairs: Vec<_> = own
            .map(|item| format!("{}:{}", item.index, item.problem.reason()))
            .collect();
        if !pairs.is_empty() {
            problem = problem.with(list, pairs.join(","));
        }
    }
    if let Some(wait) = wait {
        problem = problem.retry_after(wait);
    }
    problem.detail(&TransactionRefusal {
        settlements: details(named, explained, SETTLEMENTS),
        items: details(named, explained, ITEMS),
    })
}

/// Formats the refused items for the error message, grouping those with the same reason and text.
fn in_words(named: &[RefusedPart], explained: &[usize]) -> String {
    let mut groups: Vec<(String, String)> = Vec::new();
    for item in named {
        let problem = &item.problem;
        let why = match explained
            .iter()
            .any(|place| named[*place].problem == *problem)
        {
            true => format!("{} ({})", problem.reason(), problem.message()),
            false => problem.reason().to_string(),
        };
        let name = format!("{}[{}]", item.list, item.index);
        match groups.iter_mut().find(|(_, known)| *known == why) {
            Some((names, _)) => *names += &format!(", {name}"),
            None => groups.push((name, why)),
        }
    }
    let groups: Vec<_> = groups
        .iter()
        .map(|(names, why)| format!("{names} {why}"))
        .collect();
    groups.join("; ")
}

fn details(named: &[RefusedPart], explained: &[usize], list: &str) -> Vec<RefusedItem> {
    let own = named
        .iter()
        .enumerate()
        .filter(|(_, item)| item.list == list);
    let detail = |(place, item): (usize, &RefusedPart)| {
        let problem = match explained.contains(&place) {
            true => item.problem.clone(),
            false => Problem::new(item.problem.reason(), ""),
        };
        RefusedItem {
            index: item.index,
            refusal: Some(problem.into_refusal()),
        }
    };
    own.map(detail).collect()
}

/// The size of the problem's trailers, as HTTP/2 counts it.
fn trailers_bytes(problem: &Problem) -> usize {
    let mut trailers = HeaderMap::new();
    if problem
        .clone()
        .into_status()
        .add_header(&mut trailers)
        .is_err()
    {
        return usize::MAX;
    }
    let sizes = trailers
        .iter()
        .map(|(name, value)| name.as_str().len() + value.len());
    sizes.map(|bytes| bytes + HEADER_OVERHEAD_BYTES).sum()
}

#[cfg(test)]
mod tests {
    use ticketrail_core::Rejection;
    use tonic::Code;
    use tonic_types::StatusExt;

    use super::*;
    use crate::error::retry_after_of;

    fn full(queue: &str) -> Problem {
        let (queue, never_fits) = (queue.to_owned(), false);
        Problem::from(&Rejection::QueueFull { queue, never_fits })
    }

    #[test]
    fn each_wrong_item_is_named_in_the_message_the_metadata_and_the_details() {
        let wrong_name = Problem::unroutable("default", "oders", Some("orders"));
        let items = vec![
            (1, full("bills")),
            (2, wrong_name.clone()),
            (4, full("bills")),
        ];
        let status =
            Problem::transaction_refused(vec![(0, Problem::lease_lost())], items).into_status();
        assert_eq!(status.code(), Code::Aborted);
        for part in [
            ": settlements[0] LEASE_LOST (the lease has expired or was ended",
            "; items[1], items[4] QUEUE_FULL (queue `bills` is full",
            "; items[2] UNROUTABLE (queue `oders` not found",
        ] {
            assert!(status.message().contains(part), "{status}");
        }
        let info = status.get_details_error_info().unwrap();
        assert_eq!(info.reason, "TRANSACTION_REFUSED");
        assert_eq!(info.metadata["settlements"], "0:LEASE_LOST");
        let items = "1:QUEUE_FULL,2:UNROUTABLE,4:QUEUE_FULL";
        assert_eq!(info.metadata["items"], items);
        assert_eq!(status.metadata().get("ticketrail-items").unwrap(), items);
        let detail = TransactionRefusal::from_status(&status).unwrap();
        assert_eq!((detail.settlements.len(), detail.items.len()), (1, 3));
        assert_eq!(detail.items[1].index, 2);
        assert_eq!(detail.items[1].refusal, Some(wrong_name.into_refusal()));
    }

    #[test]
    fn a_retry_is_invited_only_if_every_reason_may_clear() {
        let wait = |items| retry_after_of(&Problem::transaction_refused(Vec::new(), items).into());
        let mut items: Vec<_> = (0..30).map(|index| (index, full("bills"))).collect();
        assert_eq!(wait(items.clone()), full("bills").wait());
        // This item is too far down the list to be named.
        items.push((30, Problem::unroutable("default", "oders", None)));
        assert_eq!(wait(items), None);
    }

    #[test]
    fn the_largest_refusal_fits_into_the_trailers() {
        let settlements = (0..1_000)
            .rev()
            .map(|index| (index, Problem::settled_message_not_found()));
        let items = (0..1_000).rev().map(|index| {
            let rejection = Rejection::TooManyDeduplicationIds {
                queue: format!("{}{index}", "ü".repeat(126)),
                window_ms: Some(300_000),
                limit: 4_000_000,
                of_namespace: false,
            };
            (index, Problem::from(&rejection))
        });
        let problem = Problem::transaction_refused(settlements.collect(), items.collect());
        let bytes = trailers_bytes(&problem);
        assert!(bytes <= TRAILERS_BYTES_MAX, "{bytes}");
        assert!(
            problem
                .message()
                .ends_with("items[980] TOO_MANY_DEDUPLICATION_IDS; and 1960 more"),
            "{problem}"
        );
        let detail = TransactionRefusal::from_status(&problem.into()).unwrap();
        assert_eq!((detail.settlements.len(), detail.items.len()), (20, 20));
    }

    #[test]
    fn the_first_item_of_each_reason_keeps_its_sentence() {
        let mut items: Vec<_> = (0..19)
            .map(|index| (index, full(&format!("bills-{index}"))))
            .collect();
        items.push((19, Problem::unroutable("default", "oders", None)));
        let status = Problem::transaction_refused(Vec::new(), items).into_status();
        let detail = TransactionRefusal::from_status(&status).unwrap();
        let is_explained = |place: usize| {
            !detail.items[place]
                .refusal
                .as_ref()
                .unwrap()
                .message
                .is_empty()
        };
        assert_eq!([0, 18, 19].map(is_explained), [true, false, true]);
    }
}
