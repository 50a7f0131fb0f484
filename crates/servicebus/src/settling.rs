//! Lock tokens, and what becomes of a locked message. A token is a short receipt, so it is valid on every connection and node.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use ticketrail_amqp1::{Map, Outcome};
use ticketrail_azure::DEAD_LETTERS;
use ticketrail_broker::limits::SETTLE_ITEMS_MAX;
use ticketrail_broker::{AuthorizedBroker, CallKind};
use ticketrail_core::limits::REASON_BYTES_MAX;
use ticketrail_destinations::patiently;
use ticketrail_proto::error::Reason;
use ticketrail_proto::receipt::ShortReceipt;
use ticketrail_proto::v1::settle_with_output_request::Output;
use ticketrail_proto::v1::{self, SettleKind, SettleOutcome};

use crate::entity::Access;
use crate::error::{LOCK_LOST, NOT_ALLOWED, Result, unsupported};

pub(crate) const REASON: &str = "DeadLetterReason";
pub(crate) const DESCRIPTION: &str = "DeadLetterErrorDescription";
/// Ends the reason of a dead letter whose traceback has its whole reason, an empty line, and its description.
pub(crate) const SEE_TRACEBACK: &str = " (see the traceback)";

/// What a client does with a locked message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Complete,
    Abandon,
    /// Its program has not seen the message.
    Release,
    Defer,
    /// With a reason and a description.
    DeadLetter(String, String),
    Renew(Duration),
}

impl Verdict {
    pub(crate) fn of(outcome: &Outcome) -> Result<Self> {
        Ok(match outcome {
            Outcome::Accepted => Self::Complete,
            Outcome::Released => Self::Release,
            Outcome::Modified {
                is_undeliverable,
                annotations,
                ..
            } => {
                no_changes(annotations)?;
                if *is_undeliverable {
                    Self::Defer
                } else {
                    Self::Abandon
                }
            }
            Outcome::Rejected(error) => {
                let mut info = error.as_ref().map(|it| it.info.clone()).unwrap_or_default();
                let mut text = |key| info.take(key).and_then(|it| it.text().map(str::to_owned));
                let (reason, description) = (text(REASON), text(DESCRIPTION));
                no_changes(&info)?;
                let description = description.or_else(|| Some(error.as_ref()?.description.clone()));
                Self::DeadLetter(reason.unwrap_or_default(), description.unwrap_or_default())
            }
        })
    }

    fn item(&self, receipt: Bytes) -> v1::SettleItem {
        let mut item = v1::SettleItem {
            receipt,
            ..Default::default()
        };
        item.set_kind(match self {
            Self::Complete => SettleKind::Ack,
            Self::Abandon => SettleKind::Nack,
            Self::Release | Self::Defer => SettleKind::Release,
            Self::DeadLetter(..) => SettleKind::Reject,
            Self::Renew(_) => SettleKind::Extend,
        });
        match self {
            Self::DeadLetter(reason, _) if self.traceback().is_some() => {
                let start =
                    &reason.as_bytes()[..reason.len().min(REASON_BYTES_MAX - SEE_TRACEBACK.len())];
                item.failure_reason = start
                    .utf8_chunks()
                    .map(|it| it.valid())
                    .chain([SEE_TRACEBACK])
                    .collect();
            }
            Self::DeadLetter(reason, _) => item.failure_reason.clone_from(reason),
            &Self::Renew(lock) => item.lease_duration = lock.try_into().ok(),
            _ => {}
        }
        item
    }

    fn traceback(&self) -> Option<String> {
        match self {
            Self::DeadLetter(reason, text)
                if !text.is_empty() || reason.len() > REASON_BYTES_MAX =>
            {
                Some(format!("{reason}\n\n{text}"))
            }
            _ => None,
        }
    }
}

pub(crate) fn no_changes(properties: &Map) -> Result<()> {
    match properties.0.is_empty() {
        true => Ok(()),
        false => Err(unsupported(
            "changing properties with a settlement",
            "settle without them, or send a changed copy",
        )),
    }
}

/// A delivery tag is the token with its first three fields in little-endian order, as .NET has a GUID. This converts in both directions.
fn swapped(mut bytes: [u8; 16]) -> [u8; 16] {
    [0..4, 4..6, 6..8]
        .into_iter()
        .for_each(|field| bytes[field].reverse());
    bytes
}

pub(crate) fn token_of(delivery: &v1::Delivery) -> ShortReceipt {
    ShortReceipt::of(&delivery.receipt).expect("a delivery has a receipt")
}

pub(crate) fn tag_of(token: ShortReceipt) -> Bytes {
    Bytes::copy_from_slice(&swapped(token.0.to_be_bytes()))
}

pub(crate) fn token_in(tag: &[u8]) -> ShortReceipt {
    ShortReceipt(u128::from_be_bytes(swapped(
        tag.try_into().unwrap_or_default(),
    )))
}

/// Returns for each token whether it still had its lock.
pub(crate) async fn settle(
    access: &Access,
    verdict: &Verdict,
    tokens: &[ShortReceipt],
) -> Result<Vec<bool>> {
    if matches!(verdict, Verdict::DeadLetter(..)) && access.path.ends_with(DEAD_LETTERS) {
        return Err(NOT_ALLOWED
            .because("a dead letter cannot be dead-lettered; complete it, or abandon it"));
    }
    let (broker, name) = (
        access.admit("ack", CallKind::Settle).await?.broker,
        access.name()?,
    );
    let mut all = vec![false; tokens.len()];
    let receipts = tokens
        .iter()
        .enumerate()
        .filter_map(|(place, it)| Some((place, broker.whole_receipt(name, *it)?)));
    let receipts = Vec::from_iter(receipts);
    for part in receipts.chunks(if verdict.traceback().is_some() {
        1
    } else {
        SETTLE_ITEMS_MAX
    }) {
        let request = v1::SettleRequest {
            namespace: access.namespace().to_owned(),
            queue: access.path.to_string(),
            items: part
                .iter()
                .map(|(_, receipt)| verdict.item(receipt.clone()))
                .collect(),
        };
        for ((place, _), had_lock) in part.iter().zip(commit(&broker, verdict, &request).await?) {
            all[*place] = had_lock;
        }
    }
    Ok(all)
}

pub(crate) fn lock_lost() -> crate::error::Failure {
    LOCK_LOST.because(
        "the lock has expired, or the message was settled already; renew locks, or settle sooner",
    )
}

async fn commit(
    broker: &AuthorizedBroker,
    verdict: &Verdict,
    request: &v1::SettleRequest,
) -> Result<Vec<bool>> {
    let is_repeated = AtomicBool::new(false);
    let outcomes = patiently(async |deadline| {
        let each = |answer: v1::SettleResponse| {
            Vec::from_iter(answer.results.iter().map(v1::SettleResult::outcome))
        };
        let settled = match verdict.traceback() {
            Some(traceback) => {
                let (item, output) = (
                    request.items.first().cloned(),
                    Some(Output::Traceback(traceback)),
                );
                let settled = broker
                    .settle_with_output(v1::SettleWithOutputRequest { item, output }, deadline);
                settled.await.map(|it| vec![it.outcome()])
            }
            None if *verdict == Verdict::Defer => broker.defer(request, deadline).await.map(each),
            None => broker.settle(request, deadline).await.map(each),
        };
        is_repeated.fetch_or(
            settled
                .as_ref()
                .is_err_and(|it| it.reason() == Reason::OutcomeUnknown),
            Relaxed,
        );
        settled
    });
    let outcomes = outcomes.await?.into_iter();
    let was_first_try = |it| it == SettleOutcome::AlreadySettled && is_repeated.load(Relaxed);
    Ok(outcomes
        .map(|it| it == SettleOutcome::Ok || was_first_try(it))
        .collect())
}
