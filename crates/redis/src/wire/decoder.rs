//! Reads requests as their bytes arrive. It looks at each byte once, and allocates nothing for what is only announced.

use std::mem;

use bytes::{Buf as _, Bytes, BytesMut};

use super::{WireError, inline, integer};
use crate::limits::{
    ARGUMENT_OVERHEAD_BYTES, ARGUMENTS_MAX, BULK_BYTES_MAX, LINE_BYTES_MAX, REQUEST_OVERHEAD_BYTES,
};

/// A command as a client sent it.
#[derive(Debug, Default)]
pub(crate) struct Request {
    /// Its name and its arguments; never empty.
    pub(crate) words: Vec<Bytes>,
    /// The memory that it takes.
    pub(crate) bytes: usize,
}

impl Request {
    fn push(&mut self, word: Bytes) {
        self.bytes += word.len() + ARGUMENT_OVERHEAD_BYTES;
        self.words.push(word);
    }
}

pub(crate) struct Decoder {
    bytes_max: usize,
    request: Request,
    words_left: usize,
    /// The length of the next word, once that is known.
    length: Option<usize>,
    /// How much of the input is known to have no end of a line.
    searched: usize,
}

impl Decoder {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            request: Request::default(),
            words_left: 0,
            length: None,
            searched: 0,
        }
    }

    pub(crate) fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// The memory of the words that were taken from the input for an unfinished request.
    pub(crate) fn held_bytes(&self) -> usize {
        self.request.bytes
    }

    /// The first word of the unfinished request.
    pub(crate) fn name(&self) -> Option<&Bytes> {
        self.request.words.first()
    }

    /// The most that the unfinished request can take. That is known only once its last word has begun.
    pub(crate) fn expected_bytes(&self) -> usize {
        match (self.words_left, self.length) {
            (1, Some(length)) => self.request.bytes + length,
            _ => self.bytes_max,
        }
    }

    /// Takes the next request from `input`; `None` if more must arrive first.
    pub(crate) fn decode(&mut self, input: &mut BytesMut) -> Result<Option<Request>, WireError> {
        while self.words_left > 0 || self.request.words.is_empty() {
            let has_advanced = match self.length {
                Some(length) => self.take_word(input, length)?,
                None => self.take_line(input)?,
            };
            if !has_advanced {
                return Ok(None);
            }
        }
        self.request.bytes += REQUEST_OVERHEAD_BYTES;
        Ok(Some(mem::take(&mut self.request)))
    }

    fn take_word(&mut self, input: &mut BytesMut, length: usize) -> Result<bool, WireError> {
        match input.get(length..length + 2) {
            None => return Ok(false),
            Some(b"\r\n") => {}
            Some(_) => return Err(WireError::Length),
        }
        self.request.push(input.split_to(length).freeze());
        input.advance(2);
        (self.length, self.words_left) = (None, self.words_left - 1);
        Ok(true)
    }

    fn take_line(&mut self, input: &mut BytesMut) -> Result<bool, WireError> {
        match input.first() {
            Some(&first) if self.words_left > 0 && first != b'$' => {
                return Err(WireError::NoBulk(first));
            }
            _ => {}
        }
        let unsearched = &input[self.searched..input.len().min(LINE_BYTES_MAX)];
        let Some(found) = unsearched.iter().position(|byte| *byte == b'\n') else {
            self.searched += unsearched.len();
            return match self.searched < LINE_BYTES_MAX {
                true => Ok(false),
                false => Err(WireError::LongLine),
            };
        };
        let end = mem::take(&mut self.searched) + found;
        let line = &input[..end];
        match line.strip_suffix(b"\r").unwrap_or(line) {
            [b'$', length @ ..] if self.words_left > 0 => self.expect_word(length)?,
            [b'*', count @ ..] => self.expect_words(count)?,
            line => {
                for word in inline::split(line)? {
                    self.request.push(word.into());
                }
            }
        }
        input.advance(end + 1);
        Ok(true)
    }

    fn expect_words(&mut self, count: &[u8]) -> Result<(), WireError> {
        // Redis passes over an empty or null array.
        let count = integer(count).filter(|count| *count <= i64::from(i32::MAX));
        let count = count.ok_or(WireError::Count)?.max(0);
        if count > ARGUMENTS_MAX as i64 {
            return Err(WireError::TooManyArguments(ARGUMENTS_MAX));
        }
        self.words_left = count as usize;
        self.request.words.reserve(self.words_left.min(16));
        Ok(())
    }

    fn expect_word(&mut self, length: &[u8]) -> Result<(), WireError> {
        let length = integer(length).and_then(|length| usize::try_from(length).ok());
        let length = length.filter(|length| *length <= BULK_BYTES_MAX);
        let length = length.ok_or(WireError::Length)?;
        if length > self.bytes_max.saturating_sub(self.request.bytes) {
            return Err(WireError::TooLarge(self.bytes_max));
        }
        self.length = Some(length);
        Ok(())
    }
}
