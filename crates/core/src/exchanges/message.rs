//! What routing reads of a message.

use crate::data::exchange::Headers;
use crate::data::filter::{Field, FieldReader, Fields};
use crate::filters::Budget;

/// The headers and fields of one message, each read when it is first asked for.
pub(crate) struct LazyMessage<'a> {
    read_headers: &'a dyn Fn() -> Headers,
    read_field: FieldReader<'a>,
    headers: Option<Headers>,
    fields: Fields,
}

impl<'a> LazyMessage<'a> {
    pub(crate) fn new(read_headers: &'a dyn Fn() -> Headers, read_field: FieldReader<'a>) -> Self {
        Self {
            read_headers,
            read_field,
            headers: None,
            fields: Fields::new(),
        }
    }

    pub(super) fn headers(&mut self) -> &Headers {
        self.headers.get_or_insert_with(self.read_headers)
    }

    /// Reads these fields, and returns all that are known. `None` if the budget is used up.
    pub(super) fn fields<'f>(
        &mut self,
        wanted: impl IntoIterator<Item = &'f Field>,
        budget: &mut Budget,
    ) -> Option<&Fields> {
        for field in wanted {
            if !self.fields.contains_key(field) {
                let found = (self.read_field)(field);
                let (values, bytes) = (found.values.len(), found.bytes_read);
                self.fields.insert(field.clone(), found);
                budget.hops(values.max(1))?;
                budget.bytes(bytes as usize)?;
            }
            budget.steps(1)?;
        }
        Some(&self.fields)
    }

    /// Whether anything was read, so that the route depends on the message.
    pub(crate) fn was_read(&self) -> bool {
        self.headers.is_some() || !self.fields.is_empty()
    }

    /// The fields that were read.
    pub(crate) fn into_fields(self) -> Fields {
        self.fields
    }
}
