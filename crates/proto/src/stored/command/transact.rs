//! The stored form of `Transact`.

use bytes::Bytes;
use ticketrail_core::command::Transact;

use super::publish::{publish, publish_from, request, request_from};
use super::settle::{settle, settle_from};
use crate::store;
use crate::stored::error::{DecodeError, required};

pub(super) fn transact(transact: &Transact, messages: &[Bytes]) -> store::Transact {
    store::Transact {
        namespace: transact.namespace.clone(),
        request: transact.request.map(request),
        settle: Some(settle(&transact.settle)),
        publish: Some(publish(&transact.publish, messages)),
    }
}

pub(super) fn transact_from(transact: store::Transact) -> Result<Transact, DecodeError> {
    Ok(Transact {
        namespace: transact.namespace,
        request: transact.request.map(request_from).transpose()?,
        settle: settle_from(required(transact.settle, "Transact.settle")?)?,
        publish: publish_from(required(transact.publish, "Transact.publish")?)?,
    })
}
