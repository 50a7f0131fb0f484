//! Files that went through an editor, or whose writer was killed.

use ticketrail_checker::history::History;
use ticketrail_checker::{Verdict, check};

use crate::story::{lines, read};

#[test]
fn a_byte_order_mark_crlf_and_empty_lines_keep_the_line_numbers() {
    let text = lines("publish 1; drained").join("\r\n\r\n \n");
    let analysis = check(&read(&format!("\u{feff}{text}\r\n\n")));
    assert_eq!(analysis.violations[0].lines, [1, 4]);
}

#[test]
fn an_empty_file_is_void() {
    assert_eq!(check(&read("")).verdict(), Verdict::Void);
}

#[test]
fn an_unreadable_line_is_named() {
    let lines = lines("publish 1; publish 2 end=0; publish 3 outcome=maybe");
    let [good, backwards, unknown] = [0, 1, 2].map(|at| lines[at].as_bytes());
    let truncated = (1..good.len()).map(|length| &good[..length]);
    for bad in truncated.chain([backwards, unknown, b"\xff", b"\0\0", b"{}"]) {
        let file = [good, bad].join(&b'\n');
        let error = History::read(&mut &file[..]).expect_err("a bad line");
        assert!(error.to_string().starts_with("line 2 is not"), "{error}");
    }
}
