//! A message as its sender gives it.

use bytes::Bytes;
use prost::Message as _;
use sha2::{Digest, Sha256};
use ticketrail_proto::v1;

use super::attributes::{Attribute, Attributes};
use super::{GROUP_HEADER, Stored, headers};
use crate::context::Context;
use crate::error::{Error, Kind, Result};
use crate::limits::{ID_BYTES_MAX, TRACE_HEADER_BYTES_MAX};
use crate::wire::{Params, hex, is_allowed_text};

pub(crate) struct Draft<'a> {
    pub(crate) body: &'a str,
    pub(crate) attributes: Attributes,
    pub(crate) group_id: Option<&'a str>,
    pub(crate) deduplication_id: Option<&'a str>,
    /// The topic that it is published to, if any.
    pub(crate) topic: &'a str,
    pub(crate) stored: Stored,
}

/// How a FIFO queue or topic finds duplicates.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fifo {
    /// A message without a deduplication id gets the hash of its body.
    pub(crate) by_content: bool,
    /// An id counts only within its group.
    pub(crate) per_group: bool,
}

impl<'a> Draft<'a> {
    /// Reads a message. SQS and SNS have different names for the body, and for the attributes in a form.
    pub(crate) fn read(params: Params<'a>, body_name: &str, attributes_form: &str) -> Result<Self> {
        let body = params.required(body_name)?;
        if !is_allowed_text(body) {
            let message = "Invalid characters found. Valid unicode characters are #x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | \
                #x10000 to #x10FFFF";
            return Err(Error::new(Kind::INVALID_MESSAGE_CONTENTS, message));
        }
        let attributes = params.map("MessageAttributes", attributes_form, ("Name", "Value"))?;
        Ok(Self {
            body,
            attributes: Attributes::read(attributes)?,
            group_id: id_of(params, "MessageGroupId")?,
            deduplication_id: id_of(params, "MessageDeduplicationId")?,
            topic: "",
            stored: Stored::default(),
        })
    }

    /// Its size, as Amazon counts it.
    pub(crate) fn bytes(&self) -> usize {
        self.body.len() + self.attributes.bytes()
    }

    /// Checks that it has the ids which a FIFO queue needs.
    pub(crate) fn check_fifo(&self, fifo: Fifo) -> Result<()> {
        if self.group_id.is_none() {
            return Err(Error::missing("MessageGroupId"));
        }
        if self.deduplication_id.is_none() && !fifo.by_content {
            let message = "The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly";
            return Err(Error::invalid(message));
        }
        Ok(())
    }

    pub(crate) fn into_message(
        mut self,
        context: &Context<'_>,
        fifo: Option<Fifo>,
    ) -> Result<v1::Message> {
        context.gateway.limits.check_body(self.body.len())?;
        let mut properties = v1::Properties::default();
        match (fifo, self.group_id, self.deduplication_id) {
            (Some(fifo), group, id) => {
                self.check_fifo(fifo)?;
                let group = group.unwrap_or_default();
                let mut id = id.map_or_else(|| hex(&Sha256::digest(self.body)), str::to_owned);
                // The ids of two topics must not meet in a queue that subscribes to both.
                if fifo.per_group || !self.topic.is_empty() {
                    let scope = if fifo.per_group { group } else { "" };
                    // None of these has a space.
                    let scoped = hex(&Sha256::digest(format!("{} {scope} {id}", self.topic)));
                    self.stored.deduplication_id = std::mem::replace(&mut id, scoped);
                }
                (properties.group_key, properties.deduplication_id) = (group.to_owned(), id);
            }
            (None, _, Some(id)) => {
                let why = "The request include parameter that is not valid for this queue type";
                return Err(Error::invalid_value("MessageDeduplicationId", id, why));
            }
            (None, Some(group), None) => self.attributes.add(Attribute::text(GROUP_HEADER, group)),
            (None, None, None) => {}
        }
        // X-Ray passes a trace on in this header.
        if self.stored.trace_header.is_empty()
            && let Some(trace) = context.header("x-amzn-trace-id")
            && trace.len() <= TRACE_HEADER_BYTES_MAX
        {
            self.stored.trace_header = trace.to_owned();
        }
        let caller = context.broker.caller();
        if !caller.is_anonymous() {
            self.stored.sender = caller.name().to_owned();
        }
        let aws = Bytes::from(self.stored.encode_to_vec());
        properties.extra = (!aws.is_empty()).then(|| {
            Box::new(v1::ExtraProperties {
                aws,
                ..Default::default()
            })
        });
        Ok(v1::Message {
            body: Bytes::copy_from_slice(self.body.as_bytes()),
            headers: self.attributes.0.into_iter().map(headers::store).collect(),
            properties: Some(properties)
                .filter(|properties| *properties != v1::Properties::default()),
        })
    }
}

/// Reads the id of a group, a deduplication or a receive attempt.
pub(crate) fn id_of<'a>(params: Params<'a>, name: &str) -> Result<Option<&'a str>> {
    match params.text(name)? {
        Some(id)
            if !(1..=ID_BYTES_MAX).contains(&id.len())
                || !id.bytes().all(|byte| byte.is_ascii_graphic()) =>
        {
            let why = format!(
                "{name} can only include alphanumeric and punctuation characters. 1 to {ID_BYTES_MAX} in length"
            );
            Err(Error::invalid_value(name, id, why))
        }
        id => Ok(id),
    }
}
