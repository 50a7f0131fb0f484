//! The parts of operations on a pipeline: workers that turn each input into one output, in transactions with their positions.

use serde::{Deserialize, Serialize};

use super::{Delivery, Value};

/// What a transaction does for one input. It also moves the group's position behind that input.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Step {
    /// The input's partition.
    pub queue: String,
    /// The input's offset there.
    pub offset: u64,
    /// The input's body.
    pub input: Value,
    /// The body that goes to the outputs and to the compacted table. Each attempt has a new one.
    pub output: Value,
    /// Its key in the table. All inputs of a key are in one partition.
    pub key: u64,
}

/// What a reader of committed records got. It begins at the first offset, and never goes back.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Observation {
    /// Its name.
    pub reader: String,
    /// It reads the compacted table, and not the outputs.
    pub table: bool,
    /// The records.
    pub records: Vec<Delivery>,
    /// It has now read to the end, and the workers have finished.
    pub complete: bool,
}
