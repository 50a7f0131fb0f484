//! What an --idempotent name stored before, compared with the beginning of the input: one name is for one input.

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
/// The maximum number of its last messages that the cluster recognises; a few of them for ever.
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
                Some("take another name, or leave out --name-must-be to continue after them")
            }
            "PRODUCER_NOT_FOUND" => Some("see the names that there are: ticketrail producer list"),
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

/// A message of the input that is not the one that was stored in its place.
pub(super) struct Changed {
    pub(super) place: InputPosition,
    pub(super) body: Bytes,
}

impl ProducerState<'_> {
    /// Reads as many messages as were stored before, and resends those that the cluster may recognise: it reports which differ, and
    /// stores none of them. Then publishes those that --correct names, and returns their number.
    ///
    /// No later message is sent until all of this is answered, since the cluster would store it.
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
        // A run without --whole-lines stored a part of the last one, and that is not whole yet.
        let found = input.taken() + u64::from(input.unfinished().is_some());
        // A copy that is not complete yet may end in the middle of a message.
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

    /// The sequence of a message under the name.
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

    /// Returns the message if the cluster has a different one in its place, and this one is not its correction.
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

/// The same text as release 0.1.0 stored it, which decoded nothing: with the line ends of Windows, and in the first message with the
/// mark of its file.
fn undecoded(body: &[u8], is_first: bool) -> Vec<Bytes> {
    let mut lines = Vec::with_capacity(body.len() + 1);
    for byte in body {
        if *byte == b'\n' {
            lines.push(b'\r');
        }
        lines.push(*byte);
    }
    // Only the last message of a file may lack a line end.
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
