//! Both formats of Amazon's protocols behind one way to read and one to write, so that each operation is written once.
//!
//! JSON has lists and maps. A form spells them with numbers, as in `Attribute.1.Name`, and XML with repeated elements. Their names differ
//! from those in JSON, so the methods for lists and maps take both.

mod params;
#[cfg(test)]
mod tests;
mod text;
mod tree;
mod writer;

pub(crate) use self::params::Params;
pub(crate) use self::text::{hex, is_allowed_text, is_plain_name, page_token, uuid};
pub(crate) use self::tree::Tree;
pub(crate) use self::writer::Writer;

/// How a request is spelt, and so its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Json,
    /// A form, which is answered in XML.
    Query,
}
