//! AMQP 0-9-1, as RabbitMQ's clients speak it. This crate has the encoding only: no node serves the protocol.
//!
//! | folder | subject |
//! | --- | --- |
//! | `limits` | the bounds of this crate |
//! | `wire` | frames, methods, properties and tables as bytes, without IO |
//!
//! Start reading at `wire/frame.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod limits;
pub mod wire;
