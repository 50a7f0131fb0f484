//! How a [`TransactionRefusal`] travels in the details of a status.

use prost::Message;
use prost_types::Any;
use tonic::Status;

use crate::v1::TransactionRefusal;

const TYPE_URL: &str = "type.googleapis.com/ticketrail.v1.TransactionRefusal";

/// The field `details` of `google.rpc.Status`.
#[derive(Message)]
struct Details {
    #[prost(message, repeated, tag = "3")]
    details: Vec<Any>,
}

impl TransactionRefusal {
    /// The refusal in the details of a status. `None` if it has none.
    #[must_use]
    pub fn from_status(status: &Status) -> Option<Self> {
        let all = Details::decode(status.details()).ok()?.details;
        let own = all.into_iter().find(|any| any.type_url == TYPE_URL)?;
        Self::decode(&*own.value).ok()
    }

    /// Encodes this refusal as a status detail. Append the bytes to an encoded `google.rpc.Status`.
    #[must_use]
    pub fn to_detail(&self) -> Vec<u8> {
        let own = Any {
            type_url: TYPE_URL.to_owned(),
            value: self.encode_to_vec(),
        };
        Details { details: vec![own] }.encode_to_vec()
    }
}
