//! Namespaces, queues, exchanges, bindings, their labels, and policies.
//!
//! `namespaces`, `queues`, `exchanges`, `policies` and `labelling` have the calls that change a single resource. Creation goes through `declaring`.
//! `apply` makes a whole namespace match a topology file: it reads the existing resources (`known`), lists the changes (`plan`, `groups`,
//! `schedules`, `declared_policies`), checks the caller's `rights`, tests the changes (`dry_run`), and then applies them.
//! `reading` has the read-only calls, which use `describe`, `describe_positions` and `pages`.
//! `explain_route` shows where a message would go. `protocols` has the calls for protocols that compare declarations themselves,
//! and `outlines` those for a protocol that keeps its attributes in a queue's settings and labels.
//! `stream_outlines` reads streams for a protocol that shows them as topics. `placeholders` lets bindings outlive their queue.
//! `group_queues` has the names by which consumer groups are consumed as queues.
//!
//! Start at `queues`, or at `apply`.

mod apply;
mod changes;
mod create_shard;
mod declared;
mod declared_policies;
mod declaring;
mod deletion;
mod describe;
mod describe_positions;
mod dry_run;
mod exchanges;
pub(crate) mod explain_route;
pub(crate) mod group_queues;
mod groups;
mod known;
mod labelling;
mod labels;
mod namespaces;
mod nearest_binding;
pub(crate) mod outlines;
mod pages;
mod placeholders;
mod plan;
mod planned_change;
mod policies;
pub(crate) mod protocols;
mod public_form;
mod queues;
mod reading;
mod rights;
mod schedules;
mod setting_changes;
mod shards;
pub(crate) mod stream_outlines;
mod undeclared;

pub use self::apply::ApplyOptions;
pub use self::declared::{DeclaredGroup, DeclaredTopology};
pub use self::pages::Page;
pub use self::policies::ChangedPolicy;
pub use self::queues::{DeletedQueue, QueueInfo};
