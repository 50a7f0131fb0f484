//! The committed code of `ticketrail-api` is what the protos generate. With `TICKETRAIL_WRITE_FIXTURES=1` the test writes it.

use std::path::Path;
use std::{env, fs};

const GENERATED: &str = include_str!(concat!(env!("OUT_DIR"), "/ticketrail.v1.rs"));

#[test]
fn the_generated_rust_code_is_that_of_the_protos() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../src/generated/ticketrail.v1.rs");
    // Git may check the file out with CRLF.
    let is_current =
        || fs::read_to_string(&path).is_ok_and(|code| code.lines().eq(GENERATED.lines()));
    // A file that is written again makes cargo build every crate again.
    if env::var_os("TICKETRAIL_WRITE_FIXTURES").is_some() && !is_current() {
        fs::write(&path, GENERATED).expect("the checkout can be written");
    }
    assert!(
        is_current(),
        "crates/api/src/generated differs from proto/ticketrail/v1: run `clients/generate rust`"
    );
}
