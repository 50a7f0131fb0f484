//! The headers of messages in runs of the model. Messages themselves are never made, so model and core read theirs here.

use ticketrail_core::MessageHeaders;
use ticketrail_core::exchange::Headers;

use super::dice::Dice;

/// Names of headers, few enough to be met again in bindings.
pub(super) const NAMES: [&str; 3] = ["colour", "size", "urgent"];
/// Their values.
pub(super) const VALUES: [&[u8]; 3] = [b"", b"\x01red", b"\x02large"];

/// Draws the headers of each message from its place in its entry: always the same ones. The decisions in `tests/fixtures` were made
/// with these, so they stay as they are.
#[derive(Clone, Copy, Debug, Default)]
pub struct DrawnHeaders;

impl MessageHeaders for DrawnHeaders {
    fn headers(&self, place: u32, item: u32) -> Headers {
        let mut dice = Dice::new(u64::from(place) << 32 | u64::from(item));
        let mut headers = Headers::new();
        for name in NAMES {
            if !dice.one_in(3) {
                headers.push((name.to_owned(), dice.pick(&VALUES).to_vec()));
            }
        }
        headers
    }

    fn content(&self, place: u32, item: u32) -> u64 {
        u64::from(place ^ item) % 2
    }
}
