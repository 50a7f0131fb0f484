//! The parameters after the `?` of a request.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use ticketrail_broker::Problem;

#[derive(Clone)]
pub(super) struct Query(BTreeMap<String, String>);

impl Query {
    pub(super) fn parse(text: &str) -> Self {
        Self(
            form_urlencoded::parse(text.as_bytes())
                .into_owned()
                .collect(),
        )
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.0
            .get(name)
            .map(String::as_str)
            .filter(|text| !text.is_empty())
    }

    pub(super) fn flag(&self, name: &str) -> bool {
        self.text(name)
            .is_some_and(|text| text.eq_ignore_ascii_case("true"))
    }

    pub(super) fn number(&self, name: &str, max: usize) -> Result<Option<usize>, Problem> {
        let parse = |text: &str| {
            let number = text
                .parse()
                .ok()
                .filter(|number| (1..=max).contains(number));
            number.ok_or_else(|| Problem::invalid_field(name, format!("a number from 1 to {max}")))
        };
        self.text(name).map(parse).transpose()
    }

    /// The fields of `object` that the parameter `columns` names, or all of them.
    pub(super) fn columns_of(&self, object: Value) -> Value {
        let Some(columns) = self.text("columns") else {
            return object;
        };
        let mut chosen = json!({});
        for path in columns.split(',') {
            if let Some(value) = field(&object, path) {
                *path
                    .split('.')
                    .fold(&mut chosen, |parent, key| &mut parent[key]) = value.clone();
            }
        }
        chosen
    }
}

/// The field at a path such as `message_stats.publish_details.rate`.
pub(super) fn field<'a>(object: &'a Value, path: &str) -> Option<&'a Value> {
    path.split('.')
        .try_fold(object, |parent, key| parent.get(key))
}
