//! Detects the encoding of a text from its first bytes.

/// Maximum bytes that are examined if the first line does not end.
const HEAD_BYTES_MAX: usize = 64 * 1024;

/// Code points below this limit are those of Latin, Greek, Cyrillic, Hebrew, Arabic and their neighbours.
const SMALL_CODES: u32 = 0x900;

/// The byte order marks. A longer mark is listed before any that is its prefix.
const MARKS: [(&[u8], Encoding); 5] = [
    (b"\xEF\xBB\xBF", Encoding::Bytes),
    (b"\xFF\xFE\0\0", Encoding::Utf32),
    (b"\0\0\xFE\xFF", Encoding::Utf32),
    (b"\xFF\xFE", Encoding::Utf16(Order::Little)),
    (b"\xFE\xFF", Encoding::Utf16(Order::Big)),
];

/// How characters become bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    /// UTF-8 or another ASCII-compatible encoding. The bytes are passed through unchanged.
    Bytes,
    /// UTF-16, as PowerShell's `>` writes it.
    Utf16(Order),
    /// UTF-32, which is not supported. It is detected only so that the error message can name it.
    Utf32,
}

/// Which byte of a number comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// Little-endian: the least significant byte comes first.
    Little,
    /// Big-endian: the most significant byte comes first.
    Big,
}

impl Encoding {
    /// The encoding of a text that begins with a byte order mark, and the length of the mark.
    #[must_use]
    pub fn marked(head: &[u8]) -> Option<(Self, usize)> {
        let found = MARKS.iter().find(|(mark, _)| head.starts_with(mark));
        found.map(|(mark, encoding)| (*encoding, mark.len()))
    }

    /// Whether these bytes could become a byte order mark when more follow.
    #[must_use]
    pub fn may_become_a_mark(head: &[u8]) -> bool {
        MARKS
            .iter()
            .any(|(mark, _)| mark.len() > head.len() && mark.starts_with(head))
    }

    /// Whether `head` is enough to detect the encoding: it has a complete first line, including the line ending, or the maximum length.
    #[must_use]
    pub fn holds_a_line(head: &[u8]) -> bool {
        let is_whole = !head.contains(&0) || head.len().is_multiple_of(2);
        (head.contains(&b'\n') && is_whole) || head.len() >= HEAD_BYTES_MAX
    }

    /// Guesses the encoding of a text without a byte order mark. Returns UTF-16 or UTF-32 only if there is no doubt.
    /// `is_growing` means that more bytes may follow, so `head` may end in the middle of a character.
    #[must_use]
    pub fn unmarked(head: &[u8], is_growing: bool) -> Self {
        let head = &head[..head.len().min(HEAD_BYTES_MAX)];
        let order_of = |width| {
            let mut orders = [Order::Little, Order::Big].into_iter();
            orders.find(|order| is_text(head, width, *order))
        };
        // An odd length is accepted only if the text is still being written, or has whole lines of wide characters.
        let fits = |order: &Order| {
            let mut numbers = head
                .as_chunks::<2>()
                .0
                .iter()
                .map(|pair| order.number(pair));
            head.len().is_multiple_of(2) || is_growing || numbers.any(|number| number == 0x0A)
        };
        match order_of(4) {
            Some(_) => Self::Utf32,
            None => order_of(2).filter(fits).map_or(Self::Bytes, Self::Utf16),
        }
    }

    /// Moves the complete characters from `raw` to the end of `text`, as UTF-8. On an error, the text before the bad input is still added.
    ///
    /// # Errors
    /// The cause, for people.
    pub fn decode(
        self,
        raw: &mut Vec<u8>,
        text: &mut Vec<u8>,
        ended: bool,
    ) -> Result<(), &'static str> {
        match self {
            Self::Bytes => text.append(raw),
            Self::Utf16(order) => decode_utf16(order, raw, text, ended)?,
            Self::Utf32 => return Err("this text is in UTF-32: save it as UTF-8"),
        }
        Ok(())
    }
}

impl Order {
    fn number(self, bytes: &[u8]) -> u32 {
        let add = |number: u32, byte: &u8| (number << 8) | u32::from(*byte);
        match self {
            Self::Little => bytes.iter().rev().fold(0, add),
            Self::Big => bytes.iter().fold(0, add),
        }
    }
}

/// Whether these bytes are text with `width` bytes per character. There must be no control character, and one of these must hold:
/// * Most code points are small. Read as single bytes, they would have zeros and control characters between the letters.
/// * Most line ends have this width, and the bytes are not UTF-8. This detects Chinese, for example.
fn is_text(head: &[u8], width: usize, order: Order) -> bool {
    let (mut all, mut small, mut line_ends) = (0, 0, 0);
    for number in head.chunks_exact(width).map(|bytes| order.number(bytes)) {
        if number < 0x20 && !matches!(number, 0x09 | 0x0A | 0x0C | 0x0D) {
            return false;
        }
        all += 1;
        small += usize::from(number < SMALL_CODES);
        line_ends += usize::from(number == 0x0A);
    }
    let line_feeds = head.iter().filter(|byte| **byte == b'\n').count();
    // The last character may be incomplete.
    let is_no_utf8 = std::str::from_utf8(head).is_err_and(|error| error.error_len().is_some());
    small * 2 > all || (line_ends * 2 > line_feeds && is_no_utf8)
}

fn decode_utf16(
    order: Order,
    raw: &mut Vec<u8>,
    text: &mut Vec<u8>,
    ended: bool,
) -> Result<(), &'static str> {
    let unit = |pair: &[u8; 2]| order.number(pair) as u16;
    let pairs = raw.as_chunks::<2>().0;
    // Hold back a trailing high surrogate until the rest of its pair arrives.
    let is_half = |pair: &[u8; 2]| (0xD800..0xDC00).contains(&unit(pair));
    let waits = !ended && pairs.last().is_some_and(is_half);
    let whole = pairs.len() - usize::from(waits);
    for character in char::decode_utf16(pairs[..whole].iter().map(unit)) {
        let Ok(character) = character else {
            return Err(
                "here is half of a UTF-16 character (a lone surrogate), which cannot be read",
            );
        };
        text.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
    }
    raw.drain(..2 * whole);
    if ended && !raw.is_empty() {
        return Err(
            "UTF-16 has an even number of bytes, and this has one more: is the end missing?",
        );
    }
    Ok(())
}
