//! `--correct N`: a message that has changed since it was stored is published once more.
//!
//! The old message's sequence number cannot be reused, so the correction is published under its own producer name. That name ensures that
//! it is stored only once, and lets later runs see that the message has been corrected.

use ticketrail_client::{ProducerExpectation, Reason};

use super::resume_advice::refused;
use super::resume_check::{Changed, ProducerState};
use crate::failure::Result;
use crate::show;

/// How many bytes of a producer's name go into the name of a correction, which may have 255 bytes.
const NAME_BYTES_MAX: usize = 200;

impl ProducerState<'_> {
    /// Whether `changed` equals the latest correction that was published for its position in the input.
    pub(super) async fn is_corrected(&self, changed: &Changed) -> Result<bool> {
        let (client, name) = (&self.context.client, self.name_of_correction(changed));
        let opened = client.open_producer_expecting(&name, ProducerExpectation::Known);
        let producer = match opened.await {
            Ok(producer) if producer.last_sequence() > 0 => producer,
            Ok(_) => return Ok(false),
            // A cluster that is being upgraded from release 0.1.0 does not support this query.
            Err(error) if error.is(Reason::ProducerNotFound) || error.is(Reason::NotYet) => {
                return Ok(false);
            }
            Err(error) => return Err(refused(self.args, changed.place, error)),
        };
        let last = producer.last_sequence();
        let known = self.send(&producer, last, changed.place, changed.body.clone());
        Ok(known.await?.is_some())
    }

    /// Publishes these corrections, and returns their number.
    pub(super) async fn correct(&self, all: &[Changed]) -> Result<u64> {
        for changed in all {
            let place = changed.place;
            let name = self.name_of_correction(changed);
            let opened = self.context.client.open_producer(&name).await;
            let producer = opened.map_err(|error| refused(self.args, place, error))?;
            let next = producer.last_sequence() + 1;
            let published = self
                .send(&producer, next, place, changed.body.clone())
                .await?;
            let id = published.unwrap_or_default().message_id;
            let place = place.in_words(self.args);
            self.context
                .show
                .note(&format!("{place} is published as it is now: message {id}"));
        }
        for number in &self.args.correct {
            if all.iter().all(|changed| changed.place.number != *number) {
                self.context.show.note(&format!(
                    "--correct {number} publishes nothing: that message is stored as it is, is unfinished, or is too old to be compared"
                ));
            }
        }
        Ok(all.len() as u64)
    }

    /// The producer name for a correction. It includes part of the producer's id, so a deleted and reused name inherits no corrections.
    fn name_of_correction(&self, changed: &Changed) -> String {
        let id = show::hex(self.producer.id());
        format!(
            "{}.correction-{}.{}",
            shortened(self.name()),
            self.sequence(changed.place),
            &id[id.len().saturating_sub(8)..]
        )
    }
}

/// Truncates a name to leave room for a suffix.
pub(super) fn shortened(name: &str) -> &str {
    let mut ends = (0..=name.len().min(NAME_BYTES_MAX)).rev();
    &name[..ends.find(|end| name.is_char_boundary(*end)).unwrap_or(0)]
}
