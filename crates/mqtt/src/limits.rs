//! The bounds of this crate.

use std::time::Duration;

/// The deliveries that a client has not acknowledged.
pub(crate) const MQTT_IN_FLIGHT_MAX: u32 = 200;
/// The topic filters of a session.
pub(crate) const MQTT_FILTERS_MAX: usize = 1_000;
/// How often a new subscription looks for retained messages that have changed while it copied them.
pub(crate) const RETAINED_ROUNDS_MAX: usize = 3;
/// How often a node looks for wills whose connections have ended.
pub(crate) const ORPHANS_LOOK_EVERY: Duration = Duration::from_secs(1);
