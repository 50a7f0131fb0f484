//! Converts text from the encodings that editors use to UTF-8. When splitting by lines, also normalises line endings to `\n`.
//!
//! The reader waits for no more bytes than it needs to detect the format, so that a slow input is not held up.

use std::io::{self, BufRead, Read};

use ticketrail_tls::text::Encoding;

use super::{CutBy, RECORD_BYTES_MAX};

/// An input that is decoded as text if it is [cut by](CutBy) text, and otherwise passed on as bytes.
pub(super) struct Text {
    input: Box<dyn BufRead + Send>,
    cut_by: CutBy,
    /// The input is still being written: a partial character or line end at its end is no error, and is left for the next run.
    pub(super) is_growing: bool,
    /// `None` until enough input has been read to detect the encoding.
    encoding: Option<Encoding>,
    /// Whether a lone carriage return ends a line, which is the case in input without line feeds. `None` until that is known.
    returns_end_lines: Option<bool>,
    /// Bytes that are read but not yet decoded.
    raw: Vec<u8>,
    /// What is decoded, with line ends as they are in the input.
    decoded: Vec<u8>,
    /// Bytes that are ready for the reader; `taken` of them are consumed.
    ready: Vec<u8>,
    taken: usize,
    /// Line feeds that are consumed.
    line_feeds: u64,
    ended: bool,
    /// A decoding error, to be reported once the text decoded before it has been read.
    broken: Option<&'static str>,
}

impl Text {
    pub(super) fn new(input: Box<dyn BufRead + Send>, cut_by: CutBy) -> Self {
        Self {
            input,
            cut_by,
            is_growing: false,
            encoding: (cut_by == CutBy::Nothing).then_some(Encoding::Bytes),
            returns_end_lines: None,
            raw: Vec::new(),
            decoded: Vec::new(),
            ready: Vec::new(),
            taken: 0,
            line_feeds: 0,
            ended: false,
            broken: None,
        }
    }

    /// The line of the input in which the next byte stands, from 1.
    pub(super) fn line(&self) -> u64 {
        self.line_feeds + 1
    }

    fn read_more(&mut self) -> io::Result<()> {
        let chunk = self.input.fill_buf()?;
        let length = chunk.len();
        self.raw.extend_from_slice(chunk);
        self.input.consume(length);
        self.ended = length == 0;
        self.decode();
        self.end_lines();
        Ok(())
    }

    /// The encoding and the length of its byte order mark; `None` if more of the first message is needed to decide.
    fn detect(&self) -> Option<(Encoding, usize)> {
        let head = &self.raw;
        if !self.ended && Encoding::may_become_a_mark(head) {
            return None;
        }
        Encoding::marked(head).or_else(|| match self.cut_by {
            CutBy::Lines | CutBy::TextOfLines if !self.ended && !Encoding::holds_a_line(head) => {
                None
            }
            CutBy::Lines | CutBy::TextOfLines | CutBy::Text => {
                Some((Encoding::unmarked(head, self.is_growing), 0))
            }
            // Do not guess the encoding: zero bytes may be separators here, rather than a sign of UTF-16.
            CutBy::Control | CutBy::Nothing => Some((Encoding::Bytes, 0)),
        })
    }

    fn decode(&mut self) {
        if self.encoding.is_none()
            && let Some((encoding, mark)) = self.detect()
        {
            self.raw.drain(..mark);
            self.encoding = Some(encoding);
        }
        if let Some(encoding) = self.encoding {
            let is_finished = self.ended && !self.is_growing;
            let decoded = encoding.decode(&mut self.raw, &mut self.decoded, is_finished);
            self.broken = decoded.err();
        }
    }

    /// Moves bytes from `decoded` to `ready`. When splitting by lines, converts each line ending to a line feed.
    fn end_lines(&mut self) {
        if self.cut_by != CutBy::Lines {
            self.ready.append(&mut self.decoded);
            return;
        }
        let is_last = self.ended || self.broken.is_some();
        // Hold back a trailing carriage return until the next byte shows whether it is part of `\r\n`.
        let waits = !is_last && self.decoded.last() == Some(&b'\r');
        let whole = self.decoded.len() - usize::from(waits);
        let mut rest = &self.decoded[..whole];
        if self.returns_end_lines.is_none() {
            let has_line_feed = rest.contains(&b'\n');
            let has_return = rest.contains(&b'\r');
            // Wait for a line feed. If the text exceeds the record limit without one, carriage returns must be its line ends.
            let may_come = !is_last && whole < RECORD_BYTES_MAX;
            if has_return && !has_line_feed && may_come {
                return;
            }
            self.returns_end_lines = (has_return || has_line_feed).then_some(!has_line_feed);
        }
        let alone = match self.returns_end_lines {
            Some(true) => b'\n',
            _ => b'\r',
        };
        while let Some(place) = rest.iter().position(|byte| *byte == b'\r') {
            self.ready.extend_from_slice(&rest[..place]);
            rest = &rest[place + 1..];
            match rest.first() {
                Some(b'\n') => {}
                // Treat a carriage return at the very end of the input as a truncated `\r\n`.
                None if is_last && !self.is_growing => self.ready.push(b'\n'),
                _ => self.ready.push(alone),
            }
        }
        self.ready.extend_from_slice(rest);
        self.decoded.drain(..whole);
    }
}

impl BufRead for Text {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.taken == self.ready.len() {
            self.ready.clear();
            self.taken = 0;
            if let Some(cause) = self.broken {
                let cause = format!("line {}: {cause}", self.line());
                return Err(io::Error::new(io::ErrorKind::InvalidData, cause));
            }
            if self.ended {
                break;
            }
            self.read_more()?;
        }
        Ok(&self.ready[self.taken..])
    }

    fn consume(&mut self, length: usize) {
        let consumed = &self.ready[self.taken..self.taken + length];
        let line_feeds = consumed.iter().filter(|byte| **byte == b'\n').count();
        self.line_feeds += line_feeds as u64;
        self.taken += length;
    }
}

impl Read for Text {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut ready = self.fill_buf()?;
        let length = ready.read(buffer)?;
        self.consume(length);
        Ok(length)
    }
}

#[cfg(test)]
mod tests;
