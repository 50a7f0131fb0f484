//! Reads the arguments of a command from left to right.

use std::time::{Duration, SystemTime};

use bytes::Bytes;

use crate::error::{Error, quoted};
use crate::session::Session;
use crate::wire;

pub(crate) struct Arguments<'a> {
    /// The command's name, as in the table.
    pub(super) command: &'static str,
    pub(super) rest: &'a [Bytes],
    pub(super) session: &'a Session,
    /// Whether the command is queued in a transaction, where nothing blocks.
    pub(super) is_queued: bool,
}

impl<'a> Arguments<'a> {
    pub(super) fn has_more(&self) -> bool {
        !self.rest.is_empty()
    }

    pub(super) fn word(&mut self) -> Result<&'a Bytes, Error> {
        self.rest.split_off_first().ok_or(Error::SYNTAX)
    }

    pub(super) fn words(&mut self, count: usize) -> Result<&'a [Bytes], Error> {
        self.rest.split_off(..count).ok_or(Error::SYNTAX)
    }

    /// The name of a list, stream, group or consumer.
    pub(super) fn name(&mut self) -> Result<String, Error> {
        name(self.word()?)
    }

    pub(super) fn names(&mut self, count: usize) -> Result<Vec<String>, Error> {
        self.words(count)?.iter().map(name).collect()
    }

    pub(super) fn integer(&mut self) -> Result<i64, Error> {
        wire::integer(self.word()?).ok_or(Error::NO_INTEGER)
    }

    /// An integer of at least `min`. Anything else gets the sentence.
    pub(super) fn at_least(&mut self, min: i64, sentence: &str) -> Result<i64, Error> {
        let number = wire::integer(self.word()?).filter(|number| *number >= min);
        number.ok_or_else(|| Error::invalid(sentence))
    }

    /// Takes this word, in any case, if it is the next.
    pub(super) fn flag(&mut self, word: &str) -> bool {
        self.option(word, 0)
    }

    /// Like `flag`, if so many values follow the word. They stay to be read.
    pub(super) fn option(&mut self, word: &str, values: usize) -> bool {
        let is_next =
            self.rest.len() > values && self.rest[0].eq_ignore_ascii_case(word.as_bytes());
        self.rest = &self.rest[usize::from(is_next)..];
        is_next
    }

    pub(super) fn end(&self) -> Result<(), Error> {
        match self.has_more() {
            true => Err(Error::SYNTAX),
            false => Ok(()),
        }
    }

    /// Like `end`, with the error that subcommands have.
    pub(super) fn end_of_subcommand(&self) -> Result<(), Error> {
        let (command, subcommand) = self.command.split_once('|').unwrap_or_default();
        self.end().map_err(|_| {
            Error::invalid(format_args!(
                "unknown subcommand or wrong number of arguments for '{subcommand}'. Try {} HELP.",
                command.to_uppercase()
            ))
        })
    }
}

fn name(word: &Bytes) -> Result<String, Error> {
    str::from_utf8(word).map(str::to_owned).map_err(|_| {
        Error::unsupported(format_args!(
            "a name must be UTF-8 here, and '{}' is not",
            quoted(word)
        ))
    })
}

/// How long a command blocks; `None` is for ever.
pub(super) fn timeout(ms: i64) -> Result<Option<Duration>, Error> {
    let ms = u64::try_from(ms).map_err(|_| Error::invalid("timeout is negative"))?;
    Ok((ms > 0).then(|| Duration::from_millis(ms)))
}

/// This machine's clock, for the commands that name a point in time.
pub(super) fn now() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}
