//! Namespaces, queues, exchanges, bindings and their labels.
//!
//! `namespaces`, `queues`, `exchanges` and `labelling` have the calls that change one thing; all create it by `declaring`.
//! `apply` makes a whole namespace as a file declares it: it reads
//! what is there (`known`), lists the changes (`plan`, `groups`), judges the caller's `rights`, tries them (`dry_run`), and then makes them.
//! `reading` has the calls that show them, with `describe` and `pages`.
//! `explain_route` tells where a message would go.
//!
//! Start at `queues`, or at `apply`.

mod apply;
mod changes;
mod declared;
mod declaring;
mod deletion;
mod describe;
mod dry_run;
mod exchanges;
pub(crate) mod explain_route;
mod groups;
mod known;
mod labelling;
mod labels;
mod namespaces;
mod nearest_binding;
mod pages;
mod plan;
mod planned_change;
mod public_form;
mod queues;
mod reading;
mod rights;
mod setting_changes;
mod undeclared;

pub use self::apply::ApplyOptions;
pub use self::declared::{DeclaredGroup, DeclaredTopology};
pub use self::pages::Page;
pub use self::queues::{DeletedQueue, QueueInfo};
