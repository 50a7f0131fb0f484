//! What exists in the cluster: a file for each kind of thing.

mod bindings;
mod declared;
mod exchanges;
mod labels;
mod namespaces;
mod queues;
mod target;

pub use bindings::Binding;
pub use labels::{Labelled, Labels};
pub use target::Target;

/// How many items a page of a listing asks for.
const PAGE_SIZE: u32 = 500;
