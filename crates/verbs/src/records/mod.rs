//! Cuts real input into messages: lines, stanzas, or records between separators.

mod text;

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use bytes::Bytes;
use ticketrail_views::text::units::show_size;

use text::Text;

use crate::failure::Failure;

/// The hard limit of a message body; a longer record cannot be one message on any server.
const RECORD_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Where one record ends and the next begins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Split {
    /// The whole input is one record, byte for byte.
    Whole,
    /// Each line is a record, without its line ending; an empty line is an empty record.
    Lines,
    /// Blank lines stand between records; a record keeps its inner line feeds and loses the last one.
    Stanzas,
    /// These bytes separate the records, which keep their line endings. Input after the last separator is a record unless it is empty.
    /// A line feed in the separator matches either `\n` or `\r\n`.
    Separator(Vec<u8>),
}

/// The kind of delimiter, which determines how far the input is treated as text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CutBy {
    /// No delimiter: the bytes stay as they are.
    Nothing,
    /// Line ends, in whichever style they are written.
    Lines,
    /// Text that contains a line end.
    TextOfLines,
    /// Any other text.
    Text,
    /// Zero bytes or carriage returns, which no editor shows.
    Control,
}

impl From<&Split> for CutBy {
    fn from(split: &Split) -> Self {
        match split {
            Split::Whole => Self::Nothing,
            Split::Lines | Split::Stanzas => Self::Lines,
            Split::Separator(separator) => {
                let has = |byte| separator.contains(&byte);
                match (has(b'\0') || has(b'\r'), has(b'\n')) {
                    (true, _) => Self::Control,
                    (false, true) => Self::TextOfLines,
                    (false, false) => Self::Text,
                }
            }
        }
    }
}

/// A piece of the input that becomes one message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) body: Bytes,
    /// The line of the input in which it begins, from 1.
    pub(crate) line: u64,
    /// Whether this is the last record of a [growing](Records::growing) input, and its delimiter has not been written yet.
    pub(crate) is_unfinished: bool,
}

/// An iterator over the records of an input. Encodings that [`Text`] recognises are converted to UTF-8; other bytes are unchanged.
pub(crate) struct Records {
    input: Text,
    split: Split,
    done: bool,
}

impl Records {
    pub(crate) fn new(input: Box<dyn BufRead + Send>, split: Split) -> Self {
        Self {
            input: Text::new(input, CutBy::from(&split)),
            split,
            done: false,
        }
    }

    /// Sets whether the input is still being written. If so, end of file does not complete a record: only a line ending, a blank line
    /// or the separator does.
    pub(crate) fn growing(mut self, is_growing: bool) -> Self {
        self.input.is_growing = is_growing;
        self
    }

    fn read(&mut self) -> io::Result<Option<Record>> {
        match self.split.clone() {
            Split::Whole => self.whole(),
            Split::Lines => self.line(),
            Split::Stanzas => self.stanza(),
            Split::Separator(separator) => self.separated(&separator),
        }
    }

    fn whole(&mut self) -> io::Result<Option<Record>> {
        self.done = true;
        let mut record = Vec::new();
        let mut input = (&mut self.input).take(RECORD_BYTES_MAX as u64 + 1);
        input.read_to_end(&mut record)?;
        finished(record, 1)
    }

    fn line(&mut self) -> io::Result<Option<Record>> {
        let line = self.input.line();
        let mut record = Vec::new();
        if self.until(b'\n', &mut record)? == 0 {
            return Ok(None);
        }
        match record.pop_if(|last| *last == b'\n') {
            Some(_) => finished(record, line),
            None => self.at_the_end(record, line),
        }
    }

    fn stanza(&mut self) -> io::Result<Option<Record>> {
        let mut line = self.input.line();
        let mut record = Vec::new();
        let is_ended = loop {
            let start = record.len();
            if start == 0 {
                line = self.input.line();
            }
            let read = self.until(b'\n', &mut record)?;
            let blank = record[start..].iter().all(u8::is_ascii_whitespace);
            // Blanks without a line end may be the beginning of one more line.
            let is_whole_line = read > 0 && record.last() == Some(&b'\n');
            if blank {
                record.truncate(start);
            }
            if read == 0 || (blank && start > 0) {
                break is_whole_line;
            }
        };
        record.pop_if(|last| *last == b'\n');
        match (record.is_empty(), is_ended) {
            (true, _) => Ok(None),
            (false, true) => finished(record, line),
            (false, false) => self.at_the_end(record, line),
        }
    }

    fn separated(&mut self, separator: &[u8]) -> io::Result<Option<Record>> {
        let last = *separator
            .last()
            .expect("an empty separator is refused with the arguments");
        let line = self.input.line();
        let mut record = Vec::new();
        while self.until(last, &mut record)? > 0 {
            if let Some(length) = length_before(separator, &record) {
                record.truncate(length);
                return finished(record, line);
            }
        }
        if record.is_empty() {
            Ok(None)
        } else {
            self.at_the_end(record, line)
        }
    }

    /// Builds the last record when the input ends without a final line ending, blank line or separator.
    fn at_the_end(&self, record: Vec<u8>, line: u64) -> io::Result<Option<Record>> {
        Ok(finished(record, line)?.map(|record| Record {
            is_unfinished: self.input.is_growing,
            ..record
        }))
    }

    /// Reads through the next `byte`, but never much beyond the longest record.
    fn until(&mut self, byte: u8, record: &mut Vec<u8>) -> io::Result<usize> {
        let bytes_left = (RECORD_BYTES_MAX + 2).saturating_sub(record.len()) as u64;
        if bytes_left == 0 {
            return Err(too_long());
        }
        (&mut self.input).take(bytes_left).read_until(byte, record)
    }
}

impl Iterator for Records {
    type Item = io::Result<Record>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.done {
            return None;
        }
        let record = self.read().transpose();
        self.done |= !matches!(record, Some(Ok(_)));
        record
    }
}

/// Opens a file, or standard input for `-`.
pub(crate) fn open_input(path: &Path) -> io::Result<Box<dyn BufRead + Send>> {
    Ok(match path == Path::new("-") {
        true => Box::new(BufReader::new(io::stdin())),
        false => Box::new(BufReader::new(File::open(path)?)),
    })
}

/// Reads the input that [`open_input`] opens, byte for byte. One of more than `bytes_max` is refused.
pub(crate) fn read_whole(path: &Path, bytes_max: usize) -> Result<Bytes, Failure> {
    let (mut bytes, limit) = (Vec::new(), bytes_max as u64);
    let read = open_input(path).and_then(|input| input.take(limit + 1).read_to_end(&mut bytes));
    if read.map_err(|error| Failure::local(input_name(path), error))? > bytes_max {
        let (name, limit) = (input_name(path), show_size(limit));
        return Err(Failure::Refused(format!(
            "{name} exceeds the limit of {limit}; nothing was done"
        )));
    }
    Ok(bytes.into())
}

/// The name of the input that [`open_input`] opens, for people.
pub(crate) fn input_name(path: &Path) -> String {
    match path == Path::new("-") {
        true => "standard input".to_owned(),
        false => path.display().to_string(),
    }
}

/// The length of the record without the separator, if it ends with the separator.
fn length_before(separator: &[u8], record: &[u8]) -> Option<usize> {
    let mut before = record;
    for (place, byte) in separator.iter().enumerate().rev() {
        before = before.strip_suffix(&[*byte])?;
        let names_return = place > 0 && separator[place - 1] == b'\r';
        if *byte == b'\n' && !names_return {
            before = before.strip_suffix(b"\r").unwrap_or(before);
        }
    }
    Some(before.len())
}

fn finished(record: Vec<u8>, line: u64) -> io::Result<Option<Record>> {
    if record.len() > RECORD_BYTES_MAX {
        return Err(too_long());
    }
    // Leading line ends belong to the separator's line, so the record begins after them.
    let ends = record.iter().take_while(|byte| b"\r\n".contains(byte));
    let feeds = ends.filter(|byte| **byte == b'\n').count();
    Ok(Some(Record {
        body: record.into(),
        line: line + feeds as u64,
        is_unfinished: false,
    }))
}

fn too_long() -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        "a record is longer than 16 MiB, the hard limit of a message: is the separator right?",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(input: impl Into<Vec<u8>>, split: Split) -> Records {
        Records::new(Box::new(io::Cursor::new(input.into())), split)
    }

    fn records(text: &str, split: Split) -> Vec<String> {
        open(text, split)
            .map(|one| String::from_utf8(one.unwrap().body.to_vec()).unwrap())
            .collect()
    }

    #[test]
    fn lines_keep_empty_ones_and_need_no_last_line_feed() {
        assert_eq!(records("a\n\nb", Split::Lines), ["a", "", "b"]);
        assert_eq!(records("a\nb\n", Split::Lines), ["a", "b"]);
        assert!(records("", Split::Lines).is_empty());
    }

    #[test]
    fn stanzas_are_what_stands_between_blank_lines() {
        let text = "\n\nPackage: a\nSize: 1\n\n \t\nPackage: b\n\n\n";
        assert_eq!(
            records(text, Split::Stanzas),
            ["Package: a\nSize: 1", "Package: b"]
        );
        assert_eq!(records("x", Split::Stanzas), ["x"]);
        assert!(records("\n\n", Split::Stanzas).is_empty());
    }

    #[test]
    fn separators_of_several_bytes_may_overlap_their_own_beginning() {
        let split = || Split::Separator(b"--".to_vec());
        assert_eq!(records("a--b-c----d", split()), ["a", "b-c", "", "d"]);
        assert_eq!(records("a--", split()), ["a"]);
        assert_eq!(records("a\0b\0", Split::Separator(vec![0])), ["a", "b"]);
    }

    #[test]
    fn records_between_separators_keep_their_line_ends() {
        let cut = |text, separator: &str| records(text, Split::Separator(separator.into()));
        assert_eq!(cut("a\r\nb---c\r\n", "---"), ["a\r\nb", "c\r\n"]);
        let windows = "a\r\nb\r\n--\r\nc\n--\nd\r\n";
        assert_eq!(cut(windows, "\n--\n"), ["a\r\nb", "c", "d\r\n"]);
        assert_eq!(cut("a\nb\r\nc", "\r\n"), ["a\nb", "c"]);
    }

    #[test]
    fn the_whole_input_is_one_record_even_if_it_is_empty() {
        assert_eq!(records("a\n\nb\n", Split::Whole), ["a\n\nb\n"]);
        assert_eq!(records("", Split::Whole), [""]);
    }

    #[test]
    fn each_record_knows_the_line_where_it_begins() {
        let lines = |text: &str, split| -> Vec<u64> {
            open(text, split).map(|one| one.unwrap().line).collect()
        };
        assert_eq!(lines("a\n\nb", Split::Lines), [1, 2, 3]);
        assert_eq!(lines("\na\nb\n\n\nc\n", Split::Stanzas), [2, 6]);
        let dashes = Split::Separator(b"---".to_vec());
        assert_eq!(lines("a\nb\n---\r\nc\n---d", dashes), [1, 4, 5]);
    }

    #[test]
    fn a_record_beyond_the_hard_limit_is_an_error_and_the_end() {
        let text = vec![b'x'; RECORD_BYTES_MAX + 10];
        for split in [
            Split::Whole,
            Split::Lines,
            Split::Stanzas,
            Split::Separator(vec![0]),
        ] {
            let mut records = open(text.as_slice(), split);
            assert!(records.next().unwrap().is_err());
            assert!(records.next().is_none());
        }
    }
}
