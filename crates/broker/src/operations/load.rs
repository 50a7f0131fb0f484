//! The bounds of operations that are performed together. Their entry holds up all later ones.

use prost::Message as _;
use ticketrail_core::command::{Among, Claim, ConsumerAction};
use ticketrail_core::limits::PLACES_PER_COMMAND_MAX;
use ticketrail_proto::error::Problem;

use super::types::{Action, GroupAction, Operation};
use crate::input::batch::MessageLimits;

/// The most messages that one operation reads. A longer answer is an `INVALID_FIELD` that says to page.
pub const READ_MESSAGES_MAX: u64 = 100_000;
/// The most messages that all reads of one call return, and that all its named consumers ask for.
pub(super) const ANSWERED_MAX: usize = 1_000_000;
const OPERATIONS_MAX: usize = 10_000;

/// Sums up operations against the bounds of one [`crate::AuthorizedBroker::perform_together`], so that a protocol can cut a pipeline, or
/// refuse a transaction in time.
#[derive(Clone, Copy, Debug, Default)]
pub struct Load {
    operations: usize,
    /// Messages that are written, popped or named.
    elements: usize,
    /// Messages that named consumers ask for. They mostly get far fewer.
    asked: usize,
    bytes: usize,
}

impl Load {
    /// Adds the operation if it fits: 10,000 operations, 10,000 elements that are written, popped or named, and `batch_bytes_max`.
    ///
    /// # Errors
    /// `INVALID_FIELD`, which names the bound.
    pub fn add(&mut self, operation: &Operation, limits: &MessageLimits) -> Result<(), Problem> {
        let mut sum = *self;
        sum.count(operation);
        // As in a batch, a single message has only its own bounds.
        let bytes_max = match sum.operations == 1 && sum.elements <= 1 {
            true => usize::MAX,
            false => limits.batch_bytes_max,
        };
        let bounds = [
            (sum.operations, OPERATIONS_MAX, "operations"),
            (sum.elements, PLACES_PER_COMMAND_MAX, "elements"),
            (sum.asked, ANSWERED_MAX, "messages for consumers"),
            (sum.bytes, bytes_max, "bytes (`limits.batch_bytes_max`)"),
        ];
        if let Some((found, max, what)) = bounds.into_iter().find(|(found, max, _)| found > max) {
            let must = format!("up to {max} {what} at once, it has {found}");
            return Err(Problem::invalid_field("request", must));
        }
        *self = sum;
        Ok(())
    }

    fn count(&mut self, operation: &Operation) {
        self.operations += 1;
        self.bytes += operation.name.len();
        match &operation.action {
            Action::Push { messages, .. } => {
                self.elements += messages.len();
                self.bytes += messages.iter().map(|one| one.encoded_len()).sum::<usize>();
            }
            Action::Pop { others, count, .. } => {
                self.elements += *count as usize;
                self.bytes += others.iter().map(String::len).sum::<usize>();
            }
            Action::Remove(messages) => self.elements += messages.len(),
            Action::DeleteFromStream(messages)
            | Action::Group {
                action: GroupAction::Acknowledge(messages),
                ..
            } => self.elements += messages.len(),
            Action::Group {
                action: GroupAction::As { action, .. },
                ..
            } => match action {
                ConsumerAction::Join | ConsumerAction::Leave => {}
                ConsumerAction::Read { count, .. } | ConsumerAction::Reread { count, .. } => {
                    self.asked += *count as usize;
                }
                ConsumerAction::Claim(Claim { among, .. }) => match among {
                    Among::Messages(messages) => self.elements += messages.len(),
                    Among::From { count, .. } => self.asked += *count as usize,
                },
            },
            _ => {}
        }
    }
}
