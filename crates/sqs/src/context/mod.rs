//! An admitted request, as its operation sees it.

mod addresses;
mod publish;

use futures::future::BoxFuture;
use http::request::Parts;
use ticketrail_broker::{AuthorizedBroker, CallKind};
use ticketrail_gateway::Gateway;
use ticketrail_gateway::listen::Connection;
use ticketrail_gateway::runtime::Notices;
use tokio::time::Instant;

pub(crate) use self::addresses::{
    ACCOUNT, DEFAULT_REGION, name_in_arn, name_in_url, sequence_number,
};
use crate::error::Result;
use crate::wire::{Params, Writer};

/// Tells the operator what is kept without effect.
pub(crate) static NOTICES: Notices =
    Notices::new("an SQS or SNS client set something that has no effect");

/// The settings of the port.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The namespace of the clients whose access key names none.
    pub namespace: String,
    /// What the URLs of queues begin with. By default it is the address that the client has asked.
    pub url: Option<String>,
    /// Whether attributes about encryption are kept without effect. Otherwise they are refused.
    pub keep_encryption_attributes: bool,
}

pub(crate) struct Context<'a> {
    pub(crate) gateway: &'a Gateway,
    pub(crate) connection: &'a Connection,
    pub(crate) settings: &'a Settings,
    pub(crate) broker: AuthorizedBroker,
    /// The [`Operation::method`] of the request.
    pub(crate) method: &'static str,
    pub(crate) namespace: &'a str,
    /// The region in the ARNs of the answer.
    pub(crate) region: &'a str,
    pub(crate) head: &'a Parts,
    /// When the request had been read. It stays the same if the operation is run again.
    pub(crate) arrived: Instant,
    pub(crate) deadline: Instant,
}

type Run = for<'a> fn(&'a Context<'a>, Params<'a>, &'a mut Writer) -> BoxFuture<'a, Result<()>>;

/// An action of SQS or SNS. It is run again if it fails for lack of a leader or of capacity, so each of its steps must be repeatable.
pub(crate) struct Operation {
    /// Its name in the metrics: the service, a slash and the action.
    pub(crate) method: &'static str,
    pub(crate) kind: CallKind,
    pub(crate) run: Run,
}

impl Operation {
    pub(crate) const fn new(method: &'static str, kind: CallKind, run: Run) -> Self {
        Self { method, kind, run }
    }

    pub(crate) fn action(&self) -> &'static str {
        &self.method["sqs/".len()..]
    }
}

impl Context<'_> {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.head.headers.get(name)?.to_str().ok()
    }
}
