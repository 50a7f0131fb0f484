//! The last line that a command wrote, as plain text.

/// How many bytes at the end of a command's output are kept. A longer last line loses its beginning.
const TAIL_BYTES: usize = 16 * 1024;
const ESCAPE: char = '\u{1b}';

#[derive(Debug, Default)]
pub(super) struct LastLine {
    tail: Vec<u8>,
}

impl LastLine {
    pub(super) fn add(&mut self, chunk: &[u8]) {
        let chunk = &chunk[chunk.len().saturating_sub(TAIL_BYTES)..];
        let excess = (self.tail.len() + chunk.len()).saturating_sub(TAIL_BYTES);
        self.tail.drain(..excess);
        self.tail.extend_from_slice(chunk);
    }

    /// All lines that are kept, without colours.
    pub(super) fn tail(&self) -> String {
        let tail = String::from_utf8_lossy(&self.tail);
        Vec::from_iter(tail.lines().map(without_controls)).join("\n")
    }

    /// The last line that is not empty. A carriage return ends a line, too: progress bars draw over theirs.
    pub(super) fn text(&self) -> Option<String> {
        let tail = String::from_utf8_lossy(&self.tail);
        let mut lines = tail.rsplit(['\n', '\r']).map(plain);
        lines.find(|line| !line.is_empty())
    }
}

fn plain(line: &str) -> String {
    without_controls(line).trim().to_owned()
}

/// Strips colours and other control sequences.
fn without_controls(line: &str) -> String {
    let mut text = String::new();
    let mut characters = line.chars().peekable();
    while let Some(character) = characters.next() {
        if character == ESCAPE && characters.next_if_eq(&'[').is_some() {
            // In ECMA-48, a control sequence ends with a character from `@` to `~`.
            characters.find(|end| ('@'..='~').contains(end));
        } else if character.is_control() {
            text.push(' ');
        } else {
            text.push(character);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(chunks: &[&[u8]]) -> Option<String> {
        let mut line = LastLine::default();
        chunks.iter().for_each(|chunk| line.add(chunk));
        assert!(line.tail.len() <= TAIL_BYTES);
        line.text()
    }

    #[test]
    fn it_is_the_last_line_that_says_something() {
        let cases: [(&[&[u8]], Option<&str>); 6] = [
            (&[b"begun\n  no g", b"as\r\n\n \n"], Some("no gas")),
            (&[b"10 %\r20 %\rno gas"], Some("no gas")),
            (&[b"\x1b[1;31mno\tgas\x1b[0m\n\x1b[0m"], Some("no gas")),
            (&[b"no \xff gas"], Some("no \u{fffd} gas")),
            (&[b"\n\n"], None),
            (&[], None),
        ];
        for (chunks, line) in cases {
            assert_eq!(of(chunks).as_deref(), line, "{chunks:?}");
        }
    }

    #[test]
    fn only_the_end_of_much_output_is_kept() {
        let much = b"working\n".repeat(TAIL_BYTES);
        assert_eq!(of(&[&much, &much, b"no gas"]).as_deref(), Some("no gas"));
    }
}
