//! The format of topology files, as the console gets it.

use std::io::Cursor;

use ticketrail_client::Error;
use ticketrail_client::proto::Topology;
use ticketrail_console::{Declaration, TopologyFile};

use super::mistakes;
use super::read::Declared;
use super::write::Document;
use crate::records::read_text;

/// The file that `topology export` writes and `topology apply` reads.
#[derive(Debug)]
pub(crate) struct Format;

impl TopologyFile for Format {
    fn write(&self, topology: Topology) -> String {
        Document::new(topology).text()
    }

    fn read(&self, bytes: Vec<u8>) -> Result<Box<dyn Declaration>, String> {
        let text = read_text(Box::new(Cursor::new(bytes))).map_err(|error| error.to_string())?;
        Ok(Box::new(Declared::read(&text)?))
    }
}

impl Declaration for Declared {
    fn topology(&self) -> &Topology {
        &self.topology
    }

    fn refusal(&self, error: &Error) -> Option<String> {
        let Some(mistakes) = mistakes(error, self) else {
            let line = self.line(error.field()?)?;
            return Some(format!("line {line}: {}", error.message()));
        };
        // A page has no such option.
        Some(mistakes.replace("--delete-others", "deleting what the file does not declare"))
    }
}
