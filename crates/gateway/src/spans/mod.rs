//! Exports the spans `publish` (with `commit` inside), `deliver` and `settle`, in the trace that a message's `traceparent` names.
//!
//! Only sampled messages get spans. Exporting needs the feature `otlp` and the setting `tracing.otlp_endpoint`.

#[cfg(not(feature = "otlp"))]
mod off;
#[cfg(feature = "otlp")]
mod otlp;

#[cfg(not(feature = "otlp"))]
pub use off::{Delivered, Publishing, Settling, Spans};
#[cfg(feature = "otlp")]
pub use otlp::{Delivered, Publishing, Settling, Spans};
