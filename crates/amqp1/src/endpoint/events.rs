//! What a client does on its links, and what a dialect answers.

use bytes::Bytes;

use crate::error::Error;
use crate::wire::{Map, Value, code};

/// A link's number on its connection. It is never used again.
pub type LinkId = u64;

/// What a client has done on a link.
#[derive(Debug)]
pub enum Event {
    /// It has opened the link, which waits for [`super::Endpoint::attach`] or [`super::Endpoint::detach`].
    Attach(Box<Attach>),
    /// Its receiver has changed its credit.
    Credit,
    /// Its sender has sent a whole message.
    Transfer(Transfer),
    /// Its receiver has decided on deliveries.
    Settlement(Settlement),
    /// It has ended the link, which waits for [`super::Endpoint::detach`]. `true` if it wants nothing of the link kept.
    Detach(bool),
}

/// A link as its client asks for it.
#[derive(Debug)]
pub struct Attach {
    /// Its name.
    pub name: String,
    /// Whether the client receives on it.
    pub is_receiver: bool,
    /// Whether the sender settles each message as it sends it.
    pub is_presettled: bool,
    /// The node's end: the source of a receiver, or the target of a sender.
    pub node: Option<Terminus>,
    /// The address of the client's end.
    pub own_address: Option<String>,
    /// Its properties.
    pub properties: Map,
}

/// A source or a target.
#[derive(Clone, Debug, Default)]
pub struct Terminus {
    /// What it leads to.
    pub address: Option<String>,
    /// Whether it is the coordinator of transactions.
    pub is_coordinator: bool,
    /// Whether it outlasts its link.
    pub is_durable: bool,
    /// Whether the node must make up its address.
    pub is_dynamic: bool,
    /// Whether a source leaves its messages where they are.
    pub copies: bool,
    /// A source's filters. An answer has only those that are applied.
    pub filters: Map,
    /// Its capabilities.
    pub capabilities: Vec<String>,
}

/// The answer to an [`Attach`].
#[derive(Debug, Default)]
pub struct Reply {
    /// The node's end.
    pub node: Terminus,
    /// The link's properties.
    pub properties: Map,
}

/// A message from a client.
#[derive(Debug)]
pub struct Transfer {
    /// What answers it; `None` if the client has settled it already.
    pub ticket: Option<Ticket>,
    /// Its format; 0 is the standard's.
    pub format: u32,
    /// The transaction that it belongs to.
    pub transaction: Option<Bytes>,
    /// Its bytes.
    pub payload: Bytes,
}

/// A delivery whose client waits for the node to settle it.
#[derive(Clone, Copy, Debug)]
pub struct Ticket {
    pub(super) link: LinkId,
    pub(super) id: u32,
}

/// A client's decision on deliveries of one link.
#[derive(Debug)]
pub struct Settlement {
    /// The tag of each, and its ticket unless the client has settled it.
    pub deliveries: Vec<(Bytes, Option<Ticket>)>,
    /// The decision.
    pub outcome: Outcome,
    /// The transaction with whose commit it takes effect.
    pub transaction: Option<Bytes>,
}

/// How a delivery has ended.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// It is done.
    Accepted,
    /// It is invalid, or could not be served.
    Rejected(Option<Error>),
    /// Nothing was done with it.
    Released,
    /// It goes back with changes.
    Modified {
        /// Whether its delivery counts.
        has_failed: bool,
        /// Whether this receiver does not want it again.
        is_undeliverable: bool,
        /// What to add to its annotations.
        annotations: Map,
    },
}

impl Terminus {
    pub(super) fn read(value: &Value) -> Option<Self> {
        let kind = value.code()?;
        let is_source = kind == code::SOURCE;
        let capabilities = value.at(if is_source { 10 } else { 6 }).elements().iter();
        Some(Self {
            address: value
                .at(0)
                .text()
                .filter(|_| kind != code::COORDINATOR)
                .map(str::to_owned),
            is_coordinator: kind == code::COORDINATOR,
            is_durable: value.at(1).integer() > Some(0),
            is_dynamic: value.at(4).is_true(),
            copies: is_source && value.at(6).text() == Some("copy"),
            filters: if is_source {
                value.at(7).clone().into_map()
            } else {
                Map::default()
            },
            capabilities: capabilities
                .filter_map(|it| Some(it.text()?.to_owned()))
                .collect(),
        })
    }

    /// Whether it has a capability.
    #[must_use]
    pub fn has(&self, capability: &str) -> bool {
        self.capabilities.iter().any(|it| it == capability)
    }

    pub(super) fn write(self, is_source: bool) -> Value {
        if self.is_coordinator {
            return Value::record(code::COORDINATOR, [symbols(["amqp:local-transactions"])]);
        }
        let expiry = if self.is_durable {
            "never"
        } else {
            "link-detach"
        };
        let mut fields = vec![
            self.address.map(Value::String).into(),
            Value::Uint(self.is_durable.into()),
            Value::symbol(expiry),
            Value::Uint(0),
            Value::Bool(self.is_dynamic),
            Value::Null,
        ];
        if is_source {
            let mode = self.copies.then(|| Value::symbol("copy"));
            fields.extend([mode.into(), self.filters.into(), Value::Null, Value::Null]);
        }
        fields.push(symbols(self.capabilities.iter().map(String::as_str)));
        Value::record(
            if is_source {
                code::SOURCE
            } else {
                code::TARGET
            },
            fields,
        )
    }
}

impl Outcome {
    /// `None` for a state that is no outcome.
    pub(super) fn read(state: &Value) -> Option<Self> {
        Some(match state.code()? {
            code::ACCEPTED => Self::Accepted,
            code::REJECTED => Self::Rejected(Error::read(state.at(0))),
            code::RELEASED => Self::Released,
            code::MODIFIED => Self::Modified {
                has_failed: state.at(0).is_true(),
                is_undeliverable: state.at(1).is_true(),
                annotations: state.at(2).clone().into_map(),
            },
            _ => return None,
        })
    }

    /// As the state of a delivery, perhaps within a transaction.
    #[must_use]
    pub fn state(&self, transaction: Option<&Bytes>) -> Value {
        let state = match self {
            Self::Accepted => Value::record(code::ACCEPTED, []),
            Self::Rejected(error) => Value::record(code::REJECTED, [error.as_ref().into()]),
            Self::Released => Value::record(code::RELEASED, []),
            &Self::Modified {
                has_failed,
                is_undeliverable,
                ..
            } => Value::record(
                code::MODIFIED,
                [
                    Value::Bool(has_failed),
                    Value::Bool(is_undeliverable),
                    Value::Null,
                ],
            ),
        };
        match transaction {
            Some(id) => Value::record(
                code::TRANSACTIONAL_STATE,
                [Value::Binary(id.clone()), state],
            ),
            None => state,
        }
    }
}

/// An array of symbols; null if there is none.
pub(super) fn symbols<'a>(names: impl IntoIterator<Item = &'a str>) -> Value {
    let all = Vec::from_iter(names.into_iter().map(Value::symbol));
    (!all.is_empty()).then_some(Value::Array(all)).into()
}

impl Transfer {
    /// The format of what is left of a transaction's message that was too large. It lets that transaction fail.
    pub(crate) const TOO_LARGE: u32 = u32::MAX;
}
