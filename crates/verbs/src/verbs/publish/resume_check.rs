//! Checks that the input begins with the messages already stored under its `--idempotent` name. Each name belongs to one input.

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesOrdered;
use ticketrail_client::{OpenedProducer, ProducerExpectation, Published, Reason};
use ticketrail_views::text::units::count_of;

use super::input::{Input, InputPosition};
use super::resume_advice::refused;
use super::{Context, publication};
use crate::args::{NameMustBe, Publish};
use crate::failure::{Failure, Result};

/// How many of a producer's first messages the cluster recognises for ever.
const FIRST_KNOWN: u64 = 4;
/// At most this many of a producer's latest messages are recognised by the cluster. Only a few of them are remembered for ever.
const LAST_KNOWN_MAX: u64 = 1_024;
/// How many messages are compared at a time.
const AT_A_TIME: usize = 16;
/// The UTF-8 byte order mark, which some editors write.
const MARK: &[u8] = b"\xEF\xBB\xBF";

/// Opens the named producer, if it is in the required state. Without a name, the producer is for this run only.
pub(super) async fn open(context: &Context, args: &Publish) -> Result<OpenedProducer> {
    let name = args.idempotent.as_deref().unwrap_or_default();
    let expected = match args.name_must_be {
        None => ProducerExpectation::Unspecified,
        Some(NameMustBe::New) => ProducerExpectation::New,
        Some(NameMustBe::Known) => ProducerExpectation::Known,
    };
    let opened = context.client.open_producer_expecting(name, expected).await;
    opened.map_err(|error| {
        let way_out = match error.reason() {
            "PRODUCER_EXISTS" => {
                Some("choose another name, or leave out --name-must-be to continue after them")
            }
            "PRODUCER_NOT_FOUND" => Some("list the existing names: ticketrail producer list"),
            _ => None,
        };
        Failure::before_change(error).hints(way_out)
    })
}

pub(super) struct ProducerState<'a> {
    pub(super) context: &'a Context,
    pub(super) args: &'a Publish,
    pub(super) producer: &'a OpenedProducer,
}

/// An input message that differs from the one stored earlier under the same sequence number.
pub(super) struct Changed {
    pub(super) place: InputPosition,
    pub(super) body: Bytes,
}

impl ProducerState<'_> {
    /// Compares the start of the input with what was stored before, by resending the messages that the cluster may recognise. The cluster
    /// reports which differ, and stores none. Then publishes the messages that `--correct` names, and returns their number.
    ///
    /// No new message is sent until the comparison is complete, since the cluster would store it.
    pub(super) async fn compare(&self, input: &mut Input<'_>) -> Result<u64> {
        let args = self.args;
        let is_stored = |number: &u64| *number > args.skip && *number <= self.last();
        if let Some(number) = args.correct.iter().find(|number| !is_stored(number)) {
            let name = self.name();
            return Err(Failure::Refused(format!(
                "--correct {number}: `{name}` has not stored that message; nothing was published"
            )));
        }
        let changed = self.changed(input).await?;
        let (named, others): (Vec<_>, Vec<_>) = changed
            .into_iter()
            .partition(|one| args.correct.contains(&one.place.number));
        // Count an unfinished last message, too: an earlier run without `--whole-lines` may have stored part of it.
        let found = input.taken() + u64::from(input.unfinished().is_some());
        // An incomplete copy of the input may end mid-message. Report that as a short input, not as a changed message.
        let is_cut_off = |one: &Changed| {
            found < self.last() && one.place.number == found && self.sequence(one.place) > 1
        };
        if let Some(first) = others.first().filter(|first| !is_cut_off(first)) {
            return Err(match others.len() == 1 && found >= self.last() {
                true => self.one_changed(first).await,
                false => self.another_input(first),
            });
        }
        if self.producer.last_sequence() > 0 && found < self.last() {
            return Err(self.shorter(found));
        }
        self.correct(&named).await
    }

    /// The --idempotent name.
    pub(super) fn name(&self) -> &str {
        self.args.idempotent.as_deref().unwrap_or_default()
    }

    /// The number in the input of the last message that was stored.
    pub(super) fn last(&self) -> u64 {
        self.args.skip.saturating_add(self.producer.last_sequence())
    }

    /// The producer sequence number of the input message at `place`.
    pub(super) fn sequence(&self, place: InputPosition) -> u64 {
        place.number - self.args.skip
    }

    /// The messages that differ. Stops at the second one that --correct does not name, which indicates a different input.
    async fn changed(&self, input: &mut Input<'_>) -> Result<Vec<Changed>> {
        let mut checks = FuturesOrdered::new();
        let (mut changed, mut unnamed) = (Vec::new(), 0);
        let mut is_read = false;
        while unnamed < 2 {
            if !is_read && input.taken() < self.last() && checks.len() < AT_A_TIME {
                match input.next().await? {
                    Some((place, body)) if self.may_be_known(place) => {
                        checks.push_back(self.check(place, body));
                    }
                    next => is_read = next.is_none(),
                }
                continue;
            }
            let Some(checked) = checks.next().await else {
                break;
            };
            if let Some(one) = checked? {
                unnamed += usize::from(!self.args.correct.contains(&one.place.number));
                changed.push(one);
            }
        }
        Ok(changed)
    }

    fn may_be_known(&self, place: InputPosition) -> bool {
        self.sequence(place) <= FIRST_KNOWN || self.last() - place.number < LAST_KNOWN_MAX
    }

    /// Returns the message if it matches neither what the cluster stored under its sequence number nor a published correction.
    async fn check(&self, place: InputPosition, body: Bytes) -> Result<Option<Changed>> {
        let forms = undecoded(&body, place.number == 1);
        for form in std::iter::once(body.clone()).chain(forms) {
            if self.known(place, form).await?.is_some() {
                return Ok(None);
            }
        }
        let changed = Changed { place, body };
        Ok((!self.is_corrected(&changed).await?).then_some(changed))
    }

    /// Resends this body under its old sequence. Returns `None` if the cluster knows a different one.
    pub(super) async fn known(
        &self,
        place: InputPosition,
        body: Bytes,
    ) -> Result<Option<Published>> {
        self.send(self.producer, self.sequence(place), place, body)
            .await
    }

    /// Publishes a body under a sequence. Returns `None` if a different one is stored under it.
    pub(super) async fn send(
        &self,
        producer: &OpenedProducer,
        sequence: u64,
        place: InputPosition,
        body: Bytes,
    ) -> Result<Option<Published>> {
        let sent = [publication(self.args, body)];
        match self
            .context
            .client
            .publish_sequenced(producer, sequence, sent)
            .await
        {
            Ok(published) => Ok(Some(published.into_iter().next().unwrap_or_default())),
            Err(error) if error.is(Reason::SequenceReused) => Ok(None),
            Err(error) => Err(refused(self.args, place, error)),
        }
    }
}

/// The forms in which release 0.1.0, which decoded nothing, may have stored `body`: with Windows line endings and, for the first
/// message, with a byte order mark.
fn undecoded(body: &[u8], is_first: bool) -> Vec<Bytes> {
    let mut lines = Vec::with_capacity(body.len() + 1);
    for byte in body {
        if *byte == b'\n' {
            lines.push(b'\r');
        }
        lines.push(*byte);
    }
    // Try the form with a trailing `\r` first, since only a file's last message can lack a line ending.
    let ended = [&lines[..], b"\r"].concat();
    let mut forms = vec![ended, lines, body.to_vec()];
    if is_first {
        let marked: Vec<_> = forms
            .iter()
            .map(|form| [MARK, &form[..]].concat())
            .collect();
        forms.extend(marked);
    }
    forms.retain(|form| form[..] != *body);
    forms.dedup();
    forms.into_iter().map(Bytes::from).collect()
}

/// Reports the producer's progress before new messages are sent, so that a user who misspelt its name can still stop them.
pub(super) fn tell(context: &Context, args: &Publish, stored_before: u64) {
    let Some(name) = args.idempotent.as_deref() else {
        return;
    };
    context.show.note(&match stored_before {
        0 => format!("`{name}` is a new name: nothing was published under it before"),
        _ => format!(
            "{} had been stored before",
            count_of(stored_before, "message")
        ),
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_windows_is_known_as_it_was_stored_undecoded() {
        let forms = |body: &str, is_first| undecoded(body.as_bytes(), is_first);
        assert_eq!(forms("a", false), ["a\r"]);
        assert_eq!(forms("a\nb", false), ["a\r\nb\r", "a\r\nb"]);
        assert_eq!(forms("a", true), ["a\r", "\u{FEFF}a\r", "\u{FEFF}a"]);
    }
}
