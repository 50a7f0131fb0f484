//! Tests that a text splits into the same messages whatever its encoding and line endings, and however slowly it arrives.

use std::collections::VecDeque;
use std::io::{self, BufRead, Read};

use crate::records::{Records, Split};

/// An input that yields a fixed number of bytes at a time.
struct Slow {
    chunks: VecDeque<Vec<u8>>,
    /// Whether the input ends after its bytes; if not, reading further is a bug.
    ends: bool,
}

impl Slow {
    fn new(bytes: &[u8], at_a_time: usize) -> Self {
        let chunks = bytes.chunks(at_a_time).map(<[u8]>::to_vec).collect();
        Self { chunks, ends: true }
    }
}

impl BufRead for Slow {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.chunks.front().is_some_and(Vec::is_empty) {
            self.chunks.pop_front();
        }
        assert!(self.ends || !self.chunks.is_empty(), "it waits for more");
        Ok(self.chunks.front().map_or(&[][..], Vec::as_slice))
    }

    fn consume(&mut self, length: usize) {
        if let Some(chunk) = self.chunks.front_mut() {
            chunk.drain(..length);
        }
    }
}

impl Read for Slow {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        unreachable!("it is read by its buffer")
    }
}

/// The messages, and the error that followed them.
fn cut(input: Slow, split: Split) -> (Vec<Vec<u8>>, Option<String>) {
    let (mut bodies, mut wrong) = (Vec::new(), None);
    for record in Records::new(Box::new(input), split) {
        match record {
            Ok(record) => bodies.push(record.body.to_vec()),
            Err(error) => wrong = Some(error.to_string()),
        }
    }
    (bodies, wrong)
}

/// A text encoding, as (name, byte order mark, function that encodes one character).
type Saved = (&'static str, &'static [u8], fn(char) -> Vec<u8>);

const SAVED: [Saved; 6] = [
    ("UTF-8", b"", utf8),
    ("UTF-8 with a mark", b"\xEF\xBB\xBF", utf8),
    ("UTF-16 LE with a mark", b"\xFF\xFE", utf16_little),
    ("UTF-16 BE with a mark", b"\xFE\xFF", utf16_big),
    ("UTF-16 LE", b"", utf16_little),
    ("UTF-16 BE", b"", utf16_big),
];

fn utf8(character: char) -> Vec<u8> {
    character.to_string().into_bytes()
}

fn utf16_little(character: char) -> Vec<u8> {
    let mut units = [0; 2];
    let units = character.encode_utf16(&mut units).iter();
    units.flat_map(|unit| unit.to_le_bytes()).collect()
}

fn utf16_big(character: char) -> Vec<u8> {
    let mut units = [0; 2];
    let units = character.encode_utf16(&mut units).iter();
    units.flat_map(|unit| unit.to_be_bytes()).collect()
}

fn save(text: &str, mark: &[u8], write: fn(char) -> Vec<u8>) -> Vec<u8> {
    let characters = text.chars().flat_map(write);
    mark.iter().copied().chain(characters).collect()
}

/// The chunk sizes, in bytes, in which the test input is delivered.
static PACES: [usize; 5] = [1, 2, 3, 7, usize::MAX];

#[test]
fn marks_encodings_and_line_ends_change_no_message() {
    let texts = [
        "one",
        "one\ntwo\n",
        "\n\none; Grüße\n\n\nдва; 中文 🙂\n--\nlast, without an end",
        "Package: a\nSize: 1\n\nPackage: b\n",
    ];
    let separator = |text: &str| Split::Separator(text.as_bytes().to_vec());
    let every_end = ["\n", "\r\n", "\r"];
    for (split, line_ends) in [
        (Split::Lines, &every_end[..]),
        (Split::Stanzas, &every_end[..]),
        (separator("\n--\n"), &every_end[..2]),
        (separator("; "), &every_end[..]),
    ] {
        for text in texts {
            let (bodies, wrong) = cut(Slow::new(text.as_bytes(), usize::MAX), split.clone());
            assert_eq!(wrong, None);
            for (name, mark, write) in SAVED {
                // Skip the small chunk sizes for UTF-16 without a byte order mark: it is detected only from the bytes that have arrived so far.
                let paces = match name {
                    "UTF-16 LE" | "UTF-16 BE" if split == separator("; ") => &PACES[4..],
                    "UTF-16 LE" | "UTF-16 BE" => &PACES[1..],
                    _ => &PACES[..],
                };
                for (line_end, pace) in line_ends
                    .iter()
                    .flat_map(|line_end| paces.iter().map(move |pace| (*line_end, *pace)))
                {
                    let saved = save(&text.replace('\n', line_end), mark, write);
                    let found = cut(Slow::new(&saved, pace), split.clone());
                    let expected = match split {
                        Split::Separator(_) => with_line_ends(&bodies, line_end),
                        _ => bodies.clone(),
                    };
                    let what = format!("{text:?}, {name}, {line_end:?}, {split:?}, pace {pace}");
                    assert_eq!(found, (expected, None), "{what}");
                }
            }
        }
    }
}

#[test]
fn wherever_a_growing_text_is_cut_off_it_gives_its_whole_messages_and_no_others() {
    let text = "one; Grüße\n\nдва; 中文 🙂\n two\n--\nlast\n\n";
    let whole = |bytes: &[u8], split: &Split| -> Vec<_> {
        let records = Records::new(Box::new(Slow::new(bytes, usize::MAX)), split.clone());
        let records = records.growing(true).map(Result::unwrap);
        let records = records.filter(|record| !record.is_unfinished);
        records.map(|record| record.body).collect()
    };
    let separator = Split::Separator(b"\n--\n".to_vec());
    for (split, count, line_ends) in [
        (Split::Lines, 7, &["\n", "\r\n", "\r"][..]),
        (Split::Stanzas, 2, &["\n", "\r\n", "\r"]),
        (separator, 1, &["\n", "\r\n"]),
    ] {
        for (name, mark, write) in SAVED {
            for line_end in line_ends {
                let saved = save(&text.replace('\n', line_end), mark, write);
                let all = whole(&saved, &split);
                assert_eq!(all.len(), count, "{name}, {line_end:?}, {split:?}");
                for length in 0..saved.len() {
                    let found = whole(&saved[..length], &split);
                    let what = format!("{name}, {line_end:?}, {split:?}, {length} bytes");
                    assert!(all.starts_with(&found), "{what}: {found:?}");
                }
            }
        }
    }
}

fn with_line_ends(bodies: &[Vec<u8>], line_end: &str) -> Vec<Vec<u8>> {
    let texts = bodies.iter().map(|body| std::str::from_utf8(body).unwrap());
    texts
        .map(|text| text.replace('\n', line_end).into_bytes())
        .collect()
}

#[test]
fn bytes_that_are_no_text_of_these_kinds_pass() {
    let cases: [(&[u8], &[&[u8]]); 7] = [
        // Latin-1.
        (b"caf\xE9\nna\xEFve\n", &[b"caf\xE9", b"na\xEFve"]),
        // A lone carriage return does not end a line if the text also has line feeds.
        (b"10%\r20%\rdone\nnext\n", &[b"10%\r20%\rdone", b"next"]),
        // Two kinds of line end.
        (b"a\nb\r\nc\n", &[b"a", b"b", b"c"]),
        // Zero bytes in single-byte text, which must not be mistaken for UTF-16.
        (b"ab\0\n", &[b"ab\0"]),
        (b"hello\0\nyou\0\n", &[b"hello\0", b"you\0"]),
        (b"a\0b\0\n", &[b"a\0b\0"]),
        (b"\xEF\xBB\xBF", &[]),
    ];
    for (input, expected) in cases {
        let (found, wrong) = cut(Slow::new(input, usize::MAX), Split::Lines);
        assert_eq!((found, wrong), (owned(expected), None));
    }
}

fn owned(bodies: &[&[u8]]) -> Vec<Vec<u8>> {
    bodies.iter().map(|body| body.to_vec()).collect()
}

#[test]
fn chinese_is_told_from_bytes_without_a_mark() {
    let text = "上海 中文\n北京\n";
    for write in [utf16_little, utf16_big] {
        let (found, wrong) = cut(Slow::new(&save(text, b"", write), usize::MAX), Split::Lines);
        assert_eq!(
            (found, wrong),
            (owned(&["上海 中文".as_bytes(), "北京".as_bytes()]), None)
        );
    }
}

#[test]
fn separators_that_no_editor_shows_may_stand_behind_a_mark() {
    let input = b"\xEF\xBB\xBFHost: a\r\n\r\n\0b\r";
    let (found, _) = cut(Slow::new(input, usize::MAX), Split::Separator(vec![0]));
    assert_eq!(found, owned(&[b"Host: a\r\n\r\n", b"b\r"]));
}

#[test]
fn one_whole_body_is_never_changed() {
    for input in [
        &b"\xEF\xBB\xBFa\r\n"[..],
        b"\xFF\xFEa\0",
        b"\xFF\xFE\0\0",
        b"a\rb",
    ] {
        let (found, wrong) = cut(Slow::new(input, usize::MAX), Split::Whole);
        assert_eq!((found, wrong), (vec![input.to_vec()], None));
    }
}

#[test]
fn what_cannot_be_read_is_named_behind_what_can() {
    let utf16 =
        |text: &str, more: &[u8]| [save(text, b"\xFF\xFE", utf16_little).as_slice(), more].concat();
    let utf32 = |mark: &[u8]| [mark, &b"a\0\0\0b\0\0\0\n\0\0\0"[..]].concat();
    let cases = [
        (
            utf16("a\nb\n", b"c"),
            2,
            "line 3: UTF-16 has an even number",
        ),
        (b"a\0\n\0b".to_vec(), 1, "line 2: UTF-16 has an even number"),
        (utf16("a\n", b"\x00\xD8b\0\n\0"), 1, "line 2: here is half"),
        (utf16("a\nb", b"\x00\xD8"), 1, "line 2: here is half"),
        (utf32(b"\xFF\xFE\0\0"), 0, "line 1: this text is in UTF-32"),
        (utf32(b"\0\0\xFE\xFF"), 0, "line 1: this text is in UTF-32"),
        (utf32(b""), 0, "line 1: this text is in UTF-32"),
    ];
    for (input, before, cause) in cases {
        for at_a_time in [4, usize::MAX] {
            let (found, wrong) = cut(Slow::new(&input, at_a_time), Split::Lines);
            let wrong = wrong.unwrap_or_default();
            assert!(found.len() == before && wrong.starts_with(cause), "{wrong}");
        }
    }
}

#[test]
fn a_message_that_is_there_does_not_wait_for_more() {
    let separator = |byte| Split::Separator(vec![byte]);
    let cases: [(&[u8], Split); 9] = [
        (b"\n", Split::Lines),
        (b"one\n", Split::Lines),
        (b"one\r\n", Split::Lines),
        (b"10%\rone\n", Split::Lines),
        (b"\xEF\xBB\xBFone\n", Split::Lines),
        (b"\xFF\xFEo\0\n\0", Split::Lines),
        (b"one\n\n", Split::Stanzas),
        (b"10%\rone;", separator(b';')),
        (b"one\0", separator(0)),
    ];
    for (input, split) in cases {
        let mut input = Slow::new(input, usize::MAX);
        input.ends = false;
        let mut records = Records::new(Box::new(input), split);
        assert!(records.next().unwrap().is_ok());
    }
}
