//! The arguments of `ticketrail cancel`.

use std::fmt;

use clap::Args;

use super::Consent;

/// Cancel delayed messages before their delivery time
///
/// A message that was published to an exchange may wait in several queues. Without --queue it is cancelled in all of them. The
/// command lists these queues first, and at a terminal it asks for confirmation.
///
/// For a message that is ready or in flight, use `ticketrail message cancel`.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Example:\n  ticketrail cancel 17 20-29 --queue jobs")]
pub(crate) struct Cancel {
    /// The message ids that `publish` printed, separated by spaces or commas. 20-29 is a range
    #[arg(required = true, value_name = "ID", value_delimiter = ',', value_parser = parse_ids)]
    pub(crate) ids: Vec<Ids>,
    /// Cancel the messages only in this queue [default: in all queues]
    #[arg(long, value_name = "QUEUE")]
    pub(crate) queue: Option<String>,
    #[command(flatten)]
    pub(crate) consent: Consent,
}

/// A range of consecutive message ids or offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ids {
    pub(crate) first: u64,
    pub(crate) last: u64,
}

impl Ids {
    /// The distinct ids in these ranges; `None` if there are more than `most`.
    pub(crate) fn each(of: &[Self], most: u64) -> Option<Vec<u64>> {
        let counts = of
            .iter()
            .map(|ids| (ids.last - ids.first).saturating_add(1));
        if counts.fold(0, u64::saturating_add) > most {
            return None;
        }
        let mut all: Vec<u64> = of.iter().flat_map(|ids| ids.first..=ids.last).collect();
        all.sort_unstable();
        all.dedup();
        Some(all)
    }
}

impl fmt::Display for Ids {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.first == self.last {
            true => write!(f, "{}", self.first),
            false => write!(f, "{}-{}", self.first, self.last),
        }
    }
}

pub(super) fn parse_ids(text: &str) -> Result<Ids, String> {
    let one = in_sqs_id(text).map(|id| Ids {
        first: id,
        last: id,
    });
    let ids = one.or_else(|| range(text)).filter(|ids| ids.first > 0);
    ids.ok_or_else(|| format!("`{text}` is not an id: write 17, or 20-29 for 20 to 29"))
}

pub(super) fn parse_id(text: &str) -> Result<u64, String> {
    let id = in_sqs_id(text).or_else(|| text.parse().ok());
    id.filter(|id| *id > 0).ok_or_else(|| {
        format!("`{text}` is not an id: write a number from 1, or a MessageId of SQS")
    })
}

/// The id at the end of a `MessageId` of the SQS port, which is all that the logs of its clients have.
fn in_sqs_id(text: &str) -> Option<u64> {
    let (_, number) = text
        .rsplit_once("-8000-")
        .filter(|(start, number)| (start.len(), number.len()) == (18, 12))?;
    u64::from_str_radix(number, 16).ok()
}

pub(super) fn parse_offsets(text: &str) -> Result<Ids, String> {
    range(text).ok_or_else(|| format!("`{text}` is not an offset: write 17, or 0-9 for 0 to 9"))
}

fn range(text: &str) -> Option<Ids> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let (first, last) = (first.parse().ok()?, last.parse().ok()?);
    (first <= last).then_some(Ids { first, last })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_read_as_they_are_written() {
        for text in ["17", "20-29"] {
            assert_eq!(parse_ids(text).unwrap().to_string(), text);
        }
        for text in ["", "0", "29-20", "a", "1-", "-1", "1-2-3"] {
            assert!(parse_ids(text).is_err(), "{text}");
        }
    }

    #[test]
    fn ranges_of_ids_are_each_of_them_once() {
        let ids = |first, last| Ids { first, last };
        let each = Ids::each(&[ids(7, 7), ids(2, 4), ids(3, 5)], 7);
        assert_eq!(each.unwrap(), [2, 3, 4, 5, 7]);
        assert_eq!(Ids::each(&[ids(1, u64::MAX), ids(1, u64::MAX)], 7), None);
    }
}
