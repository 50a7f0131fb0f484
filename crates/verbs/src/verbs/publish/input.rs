//! Reads the messages of an input, each with its position in it.

use std::io;

use bytes::Bytes;
use ticketrail_views::text::units::show_count;
use tokio::sync::mpsc;

use super::resume_advice::{lacks_field, unreadable};
use super::{keys, source, split};
use crate::args::Publish;
use crate::failure::Result;
use crate::records::{Record, Records, Split};

/// How many records wait between the reader and the producer.
const RECORDS_AHEAD: usize = 1_024;

/// Where a message begins in the input.
#[derive(Debug, Clone, Copy)]
pub(super) struct InputPosition {
    /// The message's number, from 1.
    pub(super) number: u64,
    pub(super) line: u64,
}

impl InputPosition {
    pub(super) fn in_words(self, args: &Publish) -> String {
        let (number, line) = (show_count(self.number), show_count(self.line));
        match split(args) {
            Split::Whole => source(args),
            Split::Lines => format!("line {line} of {}", source(args)),
            _ => format!("message {number} of {} (line {line})", source(args)),
        }
    }
}

/// The messages of the input. They are read on a thread of its own, since files and pipes block.
pub(super) struct Input<'a> {
    args: &'a Publish,
    records: mpsc::Receiver<io::Result<Record>>,
    taken: u64,
    unfinished: Option<InputPosition>,
    /// The first blank record of an input of JSON. Only blank ones may follow it.
    blank: Option<InputPosition>,
}

impl<'a> Input<'a> {
    pub(super) fn new(args: &'a Publish, records: Records) -> Self {
        let (sender, receiver) = mpsc::channel(RECORDS_AHEAD);
        tokio::task::spawn_blocking(move || {
            for record in records {
                if sender.blocking_send(record).is_err() {
                    return;
                }
            }
        });
        Self {
            args,
            records: receiver,
            taken: 0,
            unfinished: None,
            blank: None,
        }
    }

    /// How many messages were read so far.
    pub(super) fn taken(&self) -> u64 {
        self.taken
    }

    /// The position of the input's last message, if it was left out because it is still being written.
    pub(super) fn unfinished(&self) -> Option<InputPosition> {
        self.unfinished
    }

    pub(super) async fn next(&mut self) -> Result<Option<(InputPosition, Bytes)>> {
        while let Some(read) = self.records.recv().await {
            let record = read.map_err(|error| unreadable(self.args, self.taken, &error))?;
            let place = InputPosition {
                number: self.taken + 1,
                line: record.line,
            };
            if record.is_unfinished {
                self.unfinished = Some(place);
                break;
            }
            if place.number > self.args.skip {
                if self.is_blank_json(&record) {
                    self.blank = self.blank.or(Some(place));
                    continue;
                }
                // `--skip` counts blank records, so leaving one out here would make the advice on where to continue wrong.
                if let Some(blank) = self.blank {
                    let lack = "is empty, which is allowed only at the end of the input";
                    return Err(lacks_field(self.args, blank, lack));
                }
                let checked = keys::check(&self.args.keys, &record.body);
                checked.map_err(|lack| lacks_field(self.args, place, &lack))?;
            }
            self.taken += 1;
            return Ok(Some((place, record.body)));
        }
        Ok(None)
    }

    fn is_blank_json(&self, record: &Record) -> bool {
        keys::needs_json(&self.args.keys)
            && record.body.trim_ascii().is_empty()
            && split(self.args) != Split::Whole
    }
}
