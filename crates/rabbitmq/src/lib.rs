//! Translates RabbitMQ's declarations into Ticketrail's settings, and back.
//!
//! Called by the AMQP port, by RabbitMQ's HTTP API and by `topology import`, so that all three agree. It uses no IO.
//!
//! Labels under `tr.amqp.` keep each declaration as its client made it. A later declaration is compared with the labels, not with the
//! settings. So an operator can change settings without breaking a program, as a policy does in RabbitMQ.
//!
//! Start reading at [`Queue`].
#![cfg_attr(test, allow(clippy::unwrap_used))]

// A folder uses only folders that stand before it in this table.
//
// | folder | subject |
// | --- | --- |
// | `error` | why a declaration is refused |
// | `declaration` | arguments, and the labels that keep them |
// | `virtual_host` | virtual hosts as namespaces |
// | `queue` | queues and streams |
// | `exchange` | exchanges |
// | `binding` | the arguments of a binding |
// | `pattern` | regular expressions for names |
// | `policy` | policies |
// | `import` | exports of definitions, with their policies and users |

mod binding;
mod declaration;
mod error;
mod exchange;
mod import;
mod pattern;
mod policy;
mod queue;
#[cfg(test)]
mod tests;
mod virtual_host;

pub use binding::{arguments_as_headers, binding_arguments, headers_rule, take_filter};
pub use declaration::{Arguments, LABEL_PREFIX, Labels, Translation};
pub use error::{Inequivalent, Refusal};
pub use exchange::Exchange;
pub use import::{
    DeliveryLimitPolicy, Import, ImportError, ImportedHost, ImportedPolicy, ImportedUser, LeftOut,
    Withheld,
};
pub use pattern::{BadPattern, Pattern};
pub use policy::{BadPolicy, Policy};
pub use queue::{ConsumerRules, DEFAULT_TYPE_LABEL, Queue, QueueType, parse_age};
pub use virtual_host::{namespace_of, virtual_host_of};

/// The release of RabbitMQ whose behaviour is offered. Frameworks decide by it what they may use.
pub const VERSION: &str = "4.2.5";
