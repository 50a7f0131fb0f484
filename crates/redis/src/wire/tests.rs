use bytes::BytesMut;

use super::*;
use crate::limits::{ARGUMENTS_MAX, LINE_BYTES_MAX};

const BYTES_MAX: usize = 1_000;

/// The requests in `input`, each with its words joined by `|`. The input arrives in pieces of this size.
fn decoded(input: &[u8], piece_bytes: usize) -> Result<Vec<String>, WireError> {
    let (mut decoder, mut buffer) = (Decoder::new(BYTES_MAX), BytesMut::new());
    let mut requests = Vec::new();
    for piece in input.chunks(piece_bytes) {
        buffer.extend_from_slice(piece);
        while let Some(request) = decoder.decode(&mut buffer)? {
            requests.push(request.words.join(&b'|').escape_ascii().to_string());
        }
    }
    Ok(requests)
}

#[test]
fn requests_are_the_same_however_they_are_cut() {
    let input = b"*3\r\n$5\r\nLPUSH\r\n$0\r\n\r\n$4\r\n\r\n*\xff\r\n*0\r\n*-1\r\n\r\n  PING \n\
        echo \"a \\x41\\n\\xZ\" 'it\\'s' x\"y z\" ''\r\n$3\r\n*1\r\n$4\r\nunfi";
    let requests = [
        r"LPUSH||\r\n*\xff",
        "PING",
        r"echo|a A\nxZ|it\'s|xy z|",
        "$3",
    ];
    for piece_bytes in 1..=input.len() {
        assert_eq!(decoded(input, piece_bytes).unwrap(), requests);
    }
}

#[test]
fn broken_requests_are_refused_before_their_bytes_arrive() {
    let two_halves = format!("*2\r\n$600\r\n{}\r\n$600\r\n", "x".repeat(600));
    for (input, error) in [
        ("*x\r\n", WireError::Count),
        ("*99999999999999999999\r\n", WireError::Count),
        ("*1000000\r\n", WireError::TooManyArguments(ARGUMENTS_MAX)),
        ("*1\r\n:", WireError::NoBulk(b':')),
        ("*1\r\n$-1\r\n", WireError::Length),
        ("*1\r\n$1\r\nabc", WireError::Length),
        ("*1\r\n$2147483648\r\n", WireError::Length),
        ("*1\r\n$5000000\r\n", WireError::TooLarge(BYTES_MAX)),
        (&two_halves, WireError::TooLarge(BYTES_MAX)),
        (&"x".repeat(LINE_BYTES_MAX), WireError::LongLine),
        ("a \"b\r\n", WireError::Quotes),
        ("a 'b'c\r\n", WireError::Quotes),
    ] {
        for piece_bytes in [1, input.len()] {
            assert_eq!(decoded(input.as_bytes(), piece_bytes), Err(error));
        }
    }
}

#[test]
fn numbers_have_one_spelling() {
    assert_eq!(integer(b"-9223372036854775808"), Some(i64::MIN));
    for text in [
        "",
        "-",
        "-0",
        "+1",
        "01",
        " 1",
        "1.0",
        "9223372036854775808",
    ] {
        assert_eq!(integer(text.as_bytes()), None, "{text}");
    }
}

#[test]
fn replies_follow_the_version_and_no_error_breaks_its_line() {
    let encoded = |version| {
        let bytes = &mut BytesMut::new();
        let mut encoder = Encoder { bytes, version };
        encoder.map(1);
        encoder.id(100, 0);
        encoder.null();
        encoder.null_array();
        encoder.verbatim("hi");
        encoder.error("ERR a\r\n+OK");
        str::from_utf8(bytes).unwrap().replace("\r\n", "|")
    };
    assert_eq!(
        encoded(Version::Resp2),
        "*2|$5|100-0|$-1|*-1|$2|hi|-ERR a  +OK|"
    );
    assert_eq!(
        encoded(Version::Resp3),
        "%1|$5|100-0|_|_|=6|txt:hi|-ERR a  +OK|"
    );
}
