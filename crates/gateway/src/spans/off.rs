//! No-op stand-ins for builds without the feature `otlp`.
#![allow(missing_docs, reason = "`otlp.rs` documents the methods")]

use std::ops::RangeInclusive;

use ticketrail_broker::{Published, Trace};
use ticketrail_core::NodeId;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;

/// A no-op stand-in for the span exporter.
#[derive(Debug)]
pub struct Spans {}

/// A no-op stand-in for the spans of a batch that is being published.
#[derive(Debug)]
pub struct Publishing {}

/// A no-op stand-in for the spans of a stream's unsettled deliveries.
#[derive(Debug, Default)]
pub struct Delivered {}

/// A no-op stand-in for the spans of settlements that are being committed.
#[derive(Debug, Default)]
pub struct Settling {}

impl Spans {
    pub fn start(_endpoint: Option<&str>, _node: NodeId) -> Result<Self, String> {
        Ok(Self {})
    }

    pub async fn stop(&self) {}

    pub fn publishing(&self, _items: &[v1::PublishItem], _trace: &Trace) -> Publishing {
        Publishing {}
    }

    pub fn deliver(&self, _queue: &str, _deliveries: &[v1::Delivery]) -> Delivered {
        Delivered {}
    }
}

impl Publishing {
    pub fn split_off(&mut self, _count: usize) -> Self {
        Self {}
    }

    pub fn handed_over(&mut self) {}

    pub fn done(self, _result: Result<&Published, &Problem>) {}
}

impl Delivered {
    pub fn add(&mut self, _more: Self) {}

    pub fn forget(&mut self, _ids: &[u64]) {}

    pub fn settle(&mut self, _ids: RangeInclusive<u64>, _kind: i32, _into: &mut Settling) {}
}

impl Settling {
    pub fn done(self, _result: Result<(), &Problem>) {}
}
