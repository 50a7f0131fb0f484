//! Records on disk, package `ticketrail.store.v1`.
#![allow(missing_docs, unreachable_pub, clippy::all)]

tonic::include_proto!("ticketrail.store.v1");
