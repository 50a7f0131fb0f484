//! Evaluates the filters of bindings, whose types are in `data/filter.rs`. `evaluate` walks a tree within a `budget`, and `operand` has the
//! operations on values. `json` finds values in a body, and `required` tells an index which values a filter needs.

mod budget;
mod evaluate;
mod json;
mod operand;
mod required;

pub(crate) use budget::Budget;
pub use json::json_values;
pub(crate) use required::{hashes_of, value_hash};
