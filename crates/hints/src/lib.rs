//! Hints for mistakes in what people type: the name that was probably meant, and what is wrong in a TOML file.
//!
//! Called by the nodes and by the command line, which do not depend on each other. It never does IO, and knows nothing of queues.
//!
//! | folder | subject |
//! | --- | --- |
//! | `nearest` | edit distance, for "did you mean" |
//! | `permissions` | permissions as people write them |
//! | `toml_file` | the errors of the TOML parser in plain words, with a remedy |

mod nearest;
mod permissions;
mod toml_file;

pub use nearest::{edits, nearest_name};
pub use permissions::{Allow, parse_right, permission};
pub use toml_file::{TomlLocation, toml_mistake, toml_syntax_mistake, unknown_field};
