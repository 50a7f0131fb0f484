//! Errors for an input that differs from what was published under the same `--idempotent` name: what differs, and how to continue.

use std::hash::{DefaultHasher, Hash, Hasher};

use bytes::Bytes;
use futures::{StreamExt, stream};
use ticketrail_client::{Code, Reason};
use ticketrail_views::text::units::{count_of, show_count};

use super::correction::shortened;
use super::resume_check::{Changed, ProducerState};
use super::{is_standard_input, source, split};
use crate::failure::Failure;
use crate::invocation::command_line::again;
use crate::records::Split;

/// The longest prefix that is tried when checking whether a line was stored truncated. The cluster keeps only a digest, so every prefix
/// has to be sent: 8 MiB in total.
const PART_BYTES_MAX: usize = 4_096;
/// How many prefixes are tried at a time.
const AT_A_TIME: usize = 64;
/// How many characters are shown at each end of a long message.
const END_CHARS: usize = 60;

const BELONGS: &str = "a name is for one input, which may only grow at its end; the queue or exchange, the headers and the \
                       properties belong to it";

impl ProducerState<'_> {
    /// The error for one message that differs while all other comparable ones match.
    pub(super) async fn one_changed(&self, changed: &Changed) -> Failure {
        let number = changed.place.number.to_string();
        let mut correct = vec!["--correct", &number];
        let (refusal, now) = (self.differs(changed), shown(&changed.body));
        let Some((part, id)) = self.stored_part(changed).await else {
            return refusal
                .hint(format!("it is now: {now}"))
                .hint(BELONGS)
                .hint(self.way(
                    "if it is a correction of the stored message, publish it and continue after it",
                    again(&[], &correct),
                ))
                .hint(self.under_another_name(changed));
        };
        // Suggest `--whole-lines`: the file was once read with a half-written last line, and may end in one again.
        if !self.args.whole_lines && split(self.args) != Split::Whole {
            correct.push("--whole-lines");
        }
        let stays = match id {
            0 => "the stored part".to_owned(),
            id => format!("the stored part, message {id},"),
        };
        let refusal = refusal
            .hint("it was the last one then, and was written only in part")
            .hint(format!("stored: {}", shown(&part)))
            .hint(format!("now:    {now}"))
            .hint(format!(
                "{stays} is not removed: a consumer will receive it, or already has"
            ))
            .hint(self.way(
                "publish it whole, and continue after it",
                again(&[], &correct),
            ));
        // With only one message stored, the matching prefix may be a coincidence, so also suggest using another producer name.
        match self.producer.last_sequence() {
            1 => refusal.hint(self.under_another_name(changed)),
            _ => refusal,
        }
    }

    /// The error for several messages that differ, starting with `first`.
    pub(super) fn another_input(&self, first: &Changed) -> Failure {
        let refusal = self.differs(first).hint(BELONGS);
        let refusal = refusal.hint(self.under_another_name(first));
        // If even the first message differs, this is probably a different input. Do not suggest `--skip`, which would lose its beginning.
        if self.sequence(first.place) == 1 {
            return refusal;
        }
        let (name, last) = (self.another_name(first), self.last().to_string());
        let without = ["--idempotent", "--name-must-be", "--correct", "--skip"];
        refusal.hint(self.way(
            &format!("if only old messages were edited, publish what follows message {last}"),
            again(&without, &["--idempotent", &name, "--skip", &last]),
        ))
    }

    /// The error for an input that ends early, after `found` messages, with no comparable one differing.
    pub(super) fn shorter(&self, found: u64) -> Failure {
        let stored = self.producer.last_sequence();
        let refusal = refusal(&format!(
            "`{}` has stored {} before, and {} has only {}",
            self.name(),
            count_of(stored, "message"),
            source(self.args),
            show_count(found.saturating_sub(self.args.skip))
        ));
        refusal
            .hint("if it is still being written or copied, run the same command again when it is complete")
            .hint("if it is another input, give it another --idempotent name")
    }

    fn differs(&self, changed: &Changed) -> Failure {
        refusal(&format!(
            "{} is not what `{}` stored before as message {}",
            changed.place.in_words(self.args),
            self.name(),
            show_count(self.sequence(changed.place))
        ))
    }

    /// If the last stored message is a prefix of `changed`, returns that prefix and its message id (0 if unknown).
    async fn stored_part(&self, changed: &Changed) -> Option<(Bytes, u64)> {
        if changed.place.number != self.last() {
            return None;
        }
        let lengths = 0..changed.body.len().min(PART_BYTES_MAX + 1);
        let tried = stream::iter(lengths).map(|length| async move {
            let part = changed.body.slice(..length);
            (self.known(changed.place, part.clone()).await, part)
        });
        let mut tried = tried.buffered(AT_A_TIME);
        while let Some((known, part)) = tried.next().await {
            // An error of this lookup is ignored, because it would hide the error that is being explained.
            if let Some(published) = known.ok()? {
                return Some((part, published.message_id));
            }
        }
        None
    }

    fn under_another_name(&self, changed: &Changed) -> String {
        let without = ["--idempotent", "--name-must-be", "--correct"];
        self.way(
            "if this is another input, publish all of it under another name",
            again(&without, &["--idempotent", &self.another_name(changed)]),
        )
    }

    /// Suggests a new name. It is stable for the same input, so following the advice twice publishes once.
    fn another_name(&self, changed: &Changed) -> String {
        let mut hasher = DefaultHasher::new();
        (&self.args.key, changed.place.number, &changed.body).hash(&mut hasher);
        format!("{}-{:08x}", shortened(self.name()), hasher.finish() >> 32)
    }

    fn way(&self, what: &str, command: String) -> String {
        let input = match is_standard_input(self.args) {
            true => ", with the same standard input",
            false => "",
        };
        format!("{what}{input}:\n    {command}")
    }
}

/// An error with the reason that the cluster returns for a different message under an old sequence.
fn refusal(what: &str) -> Failure {
    let (code, reason) = (Code::FailedPrecondition, Reason::SequenceReused.as_str());
    Failure::of_reason(code, reason, format!("{what}; nothing was published"))
}

/// A body in one line. A partial character is shown as bytes, and a long body by its two ends.
fn shown(body: &[u8]) -> String {
    let mut characters: Vec<char> = Vec::new();
    for chunk in body.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character.is_control() {
                true => characters.extend(character.escape_default()),
                false => characters.push(character),
            }
        }
        characters.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    if characters.len() > 2 * END_CHARS {
        characters.splice(END_CHARS..characters.len() - END_CHARS, ['…']);
    }
    format!("`{}`", String::from_iter(characters))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_is_shown_in_one_short_line() {
        assert_eq!(shown(b"a\nGr\xC3\xBC\xC3"), r"`a\nGrü\xc3`");
        let long = format!("a{}z", "-".repeat(1_000));
        let expected = format!("`a{0}…{0}z`", "-".repeat(END_CHARS - 1));
        assert_eq!(shown(long.as_bytes()), expected);
    }
}
