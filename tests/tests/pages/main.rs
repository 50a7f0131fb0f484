//! What the pages say, compared with the sources: links, names of files and tests, and the tables of errors, limits and alerts.
//!
//! Their code blocks need a cluster, and are run by `docs` in the test `processes`.
#![allow(clippy::unwrap_used, missing_docs)]

mod facts;
mod links;
mod mentions;
