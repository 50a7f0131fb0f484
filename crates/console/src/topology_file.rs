//! The file of `ticketrail topology export` and `topology apply`, as the pages write and read it.
//!
//! The command line owns the format and depends on this crate, so it hands the format over:
//! [`Console::with_topology_file`](crate::Console::with_topology_file).

use std::fmt::Debug;

use ticketrail_client::Error;
use ticketrail_client::proto::Topology;

/// Writes and reads topology files.
pub trait TopologyFile: Debug + Send + Sync {
    /// The text of the file that declares this topology.
    fn write(&self, topology: Topology) -> String;

    /// What a file declares. The bytes are as they were saved, in any encoding that the command line reads.
    ///
    /// # Errors
    /// The mistakes in the file, one in each line of the text. Each begins with `line N:` if it has a place.
    fn read(&self, bytes: Vec<u8>) -> Result<Box<dyn Declaration>, String>;
}

/// A topology file that has been read.
pub trait Declaration: Send + Sync {
    /// What it declares.
    fn topology(&self) -> &Topology;

    /// The cluster's refusal of it, with the lines of the file that it is about. `None` if it is about no line.
    fn refusal(&self, error: &Error) -> Option<String>;
}
