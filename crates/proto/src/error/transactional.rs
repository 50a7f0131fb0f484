//! Client-facing errors about transactions that stay open between calls.

use ticketrail_core::TransactionalRefusal;

use super::{Problem, Reason};

pub(super) fn refused(refusal: TransactionalRefusal) -> Problem {
    let (reason, message) = match refusal {
        TransactionalRefusal::UnknownProducer => (
            Reason::UnknownTransactionalId,
            "the transactional id is not known, or belongs to another producer by now; initialise the producer's transactions again",
        ),
        TransactionalRefusal::Fenced => (
            Reason::ProducerFenced,
            "another producer has taken over the transactional id, or its transaction timed out or was aborted by an operator; \
             stop, or initialise a new producer to take over",
        ),
        TransactionalRefusal::OldRequest => (
            Reason::NotProposed,
            "the request may be older than one that has taken effect for its transactional id; send it again on a new connection",
        ),
        TransactionalRefusal::StillAborting => (
            Reason::TransactionNotOpen,
            "the records of the last transaction, which was aborted, are still being removed; begin the next one after a pause",
        ),
        TransactionalRefusal::NotOpen => (
            Reason::TransactionNotOpen,
            "the transaction is not open: it has ended already, or never began; `ticketrail transaction list` shows the open ones",
        ),
        TransactionalRefusal::NotAdded => (
            Reason::TransactionNotOpen,
            "the transaction does not include this partition or group; add it to the transaction first",
        ),
    };
    Problem::new(reason, message)
}

/// Waiting does not help here, unlike at the caps of the cluster.
pub(super) fn too_large(what: &str, limit: u64) -> Problem {
    let message =
        format!("the limit of {what} is {limit}; split the work into several transactions");
    Problem::new(Reason::TooManySessions, message)
        .with("limit", limit)
        .quota(what, format!("at most {limit} {what}"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ticketrail_core::Rejection;

    use super::*;

    #[test]
    fn each_refusal_has_its_own_sentence() {
        use TransactionalRefusal::*;
        let mut sentences = BTreeSet::new();
        for (refusal, reason) in [
            (UnknownProducer, Reason::UnknownTransactionalId),
            (Fenced, Reason::ProducerFenced),
            (OldRequest, Reason::NotProposed),
            (StillAborting, Reason::TransactionNotOpen),
            (NotOpen, Reason::TransactionNotOpen),
            (NotAdded, Reason::TransactionNotOpen),
        ] {
            let problem = Problem::from(&Rejection::Transactional(refusal));
            assert_eq!(problem.reason(), reason, "{refusal:?}");
            assert!(sentences.insert(problem.message().to_owned()));
        }
    }
}
