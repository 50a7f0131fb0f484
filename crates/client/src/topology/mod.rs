//! The calls that manage namespaces, queues, exchanges, bindings, policies and schedules, with a file for each kind of resource.

mod bindings;
mod declared;
mod exchange_options;
mod exchanges;
mod labels;
mod namespaces;
mod policies;
mod queue_options;
mod queues;
mod schedule_options;
mod schedules;
mod target;
mod tuned;

pub use bindings::Binding;
pub use exchange_options::ExchangeOptions;
pub use labels::{Labelled, Labels};
pub use queue_options::QueueOptions;
pub use schedule_options::ScheduleOptions;
pub use target::Target;

/// How many items a page of a listing asks for.
pub(crate) const PAGE_SIZE: u32 = 500;
