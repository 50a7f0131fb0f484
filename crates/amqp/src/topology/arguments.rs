//! The arguments of a declaration, in the form that the crate `rabbitmq` reads.

use serde_json::Value as Json;
use ticketrail_rabbitmq::{Arguments, Refusal};

use crate::exception::{Code, Exception};
use crate::notices;
use crate::wire::{Table, Value};

/// Converts a table. Integers lose their width, so clients in different languages make equal declarations.
pub(super) fn arguments(table: &Table) -> Arguments {
    let mut arguments = Arguments::new();
    for (key, value) in table.iter() {
        // RabbitMQ reads the first of several equal keys.
        arguments
            .entry(String::from_utf8_lossy(key.bytes()))
            .or_insert_with(|| json(value));
    }
    arguments
}

/// Logs the arguments of `method` that have no effect. The notice leaves out the subject, whose name may be new each time.
pub(super) fn note_ignored<'a>(method: &str, names: impl IntoIterator<Item = &'a String>) {
    for name in names {
        notices::once(format!("the argument `{name}` of {method} has no effect"));
    }
}

pub(crate) fn json(value: Value) -> Json {
    match value {
        Value::Bool(value) => value.into(),
        Value::I8(value) => value.into(),
        Value::U8(value) => value.into(),
        Value::I16(value) => value.into(),
        Value::U16(value) => value.into(),
        Value::I32(value) => value.into(),
        Value::U32(value) => value.into(),
        Value::I64(value) => value.into(),
        Value::F32(value) => value.into(),
        Value::F64(value) => value.into(),
        Value::Timestamp(value) => value.into(),
        Value::Decimal { scale, digits } => (f64::from(digits) / 10_f64.powi(scale.into())).into(),
        Value::String(bytes) | Value::Bytes(bytes) => String::from_utf8_lossy(&bytes).into(),
        Value::Array(array) => array.iter().map(json).collect(),
        Value::Table(table) => arguments(&table).into(),
        Value::Null => Json::Null,
    }
}

impl From<Refusal> for Exception {
    fn from(refusal: Refusal) -> Self {
        Self::new(Code::PreconditionFailed, refusal.to_string())
    }
}
