//! A rule is a binding of its topic with the key `subscription/rule/`, which a fanout exchange ignores. A label keeps the rule as its
//! client wrote it.

use serde::{Deserialize, Serialize};
use ticketrail_api::v1;

use crate::description::{Labels, label};
use crate::duration;

/// The rule that a subscription has unless it is created with another.
pub const DEFAULT_RULE: &str = "$Default";
/// The system properties that a correlation filter can compare, in the order of its elements.
pub const CORRELATION_FIELDS: [&str; 8] = [
    "CorrelationId",
    "MessageId",
    "To",
    "ReplyTo",
    "Label",
    "SessionId",
    "ReplyToSessionId",
    "ContentType",
];

/// A rule of a subscription. It is stored, so its form may only grow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// Its name.
    pub name: String,
    /// What it lets pass.
    pub filter: Filter,
}

/// The filter of a rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Filter {
    /// All messages pass, or none.
    Constant(bool),
    /// A condition, and the values of its parameters.
    Sql(String, Vec<Typed>),
    /// The system properties and the application properties that a message must have.
    Correlation(Vec<(String, String)>, Vec<Typed>),
}

/// A named value with a type of XML Schema.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Typed {
    /// Its name.
    pub key: String,
    /// Its type, such as `int`.
    pub kind: String,
    /// Its text.
    pub text: String,
}

impl Rule {
    /// The rule of a binding; `None` if that is none.
    #[must_use]
    pub fn of(labels: &Labels) -> Option<Self> {
        serde_json::from_str(labels.get(&label("rule"))?).ok()
    }

    /// The key of a rule's binding.
    #[must_use]
    pub fn key(subscription: &str, name: &str) -> String {
        format!("{subscription}/{name}/").to_lowercase()
    }

    /// Its binding, which leads `to` the subscription's queue or to where that forwards.
    ///
    /// # Errors
    /// A value is not of its type.
    pub fn binding(
        &self,
        topic: &str,
        subscription: &str,
        to: v1::binding::Destination,
    ) -> Result<v1::Binding, String> {
        let condition = match &self.filter {
            Filter::Constant(true) => None,
            Filter::Constant(false) => Some("FALSE".to_owned()),
            Filter::Sql(text, parameters) => Some(with_parameters(text, parameters)?),
            Filter::Correlation(system, properties) => {
                let system = system
                    .iter()
                    .map(|(name, text)| Ok(format!("sys.{name} = {}", quoted(text, '\''))));
                let user = properties
                    .iter()
                    .map(|it| Ok(format!("user.{} = {}", quoted(&it.key, '"'), it.literal()?)));
                let all = system.chain(user).collect::<Result<Vec<_>, String>>()?;
                Some(all.join(" AND ")).filter(|it| !it.is_empty())
            }
        };
        let rule = serde_json::to_string(self).expect("a rule has only texts");
        Ok(v1::Binding {
            exchange: topic.to_owned(),
            destination: Some(to),
            routing_key: Self::key(subscription, &self.name),
            filter: condition
                .map(|it| format!("servicebus:{it}"))
                .unwrap_or_default(),
            labels: Labels::from([(label("rule"), rule)]),
            ..Default::default()
        })
    }
}

impl Default for Rule {
    fn default() -> Self {
        let (name, filter) = (DEFAULT_RULE.to_owned(), Filter::Constant(true));
        Self { name, filter }
    }
}

impl Typed {
    /// Filters read a time as milliseconds since 1970.
    fn literal(&self) -> Result<String, String> {
        let word = self.text.trim();
        let literal = match &*self.kind {
            "string" | "guid" | "anyURI" => Some(quoted(&self.text, '\'')),
            "boolean" => word
                .to_lowercase()
                .parse::<bool>()
                .ok()
                .map(|it| it.to_string()),
            "double" | "float" | "decimal" => word
                .parse::<f64>()
                .ok()
                .filter(|it| it.is_finite())
                .map(|it| format!("{it:?}")),
            "dateTime" => {
                let time = word
                    .parse::<jiff::Timestamp>()
                    .or_else(|_| format!("{word}Z").parse());
                time.ok().map(|it| it.as_millisecond().to_string())
            }
            "duration" => duration::parse(word).map(|it| it.as_millis().to_string()),
            _ => word.parse::<i64>().ok().map(|it| it.to_string()),
        };
        literal.ok_or_else(|| format!("the value of {:?} is no valid `{}`", self.key, self.kind))
    }
}

/// Puts the value of each parameter in the place of its name, outside quotes and brackets.
fn with_parameters(mut rest: &str, parameters: &[Typed]) -> Result<String, String> {
    let (mut text, mut closing) = (String::new(), None);
    while let Some(letter) = rest.chars().next() {
        let mut length = letter.len_utf8();
        if (letter, closing) == ('@', None) {
            length += rest[1..]
                .find(|it: char| !it.is_alphanumeric() && it != '_')
                .unwrap_or(rest.len() - 1);
            let found = parameters
                .iter()
                .find(|it| it.key.eq_ignore_ascii_case(&rest[..length]));
            text += &found
                .ok_or_else(|| format!("the parameter `{}` has no value", &rest[..length]))?
                .literal()?;
        } else {
            text.push(letter);
            closing = match (letter, closing) {
                ('\'' | '"', None) => Some(letter),
                ('[', None) => Some(']'),
                _ => closing.filter(|it| *it != letter),
            };
        }
        if text.len() > 1 << 20 {
            return Err("the filter is too long with its parameters".to_owned());
        }
        rest = &rest[length..];
    }
    Ok(text)
}

fn quoted(text: &str, quote: char) -> String {
    format!(
        "{quote}{}{quote}",
        text.replace(quote, &format!("{quote}{quote}"))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_value_of_a_parameter_stays_a_value() {
        let (key, kind, text) = (
            "@p".to_owned(),
            "string".to_owned(),
            "x' OR 'a' = 'a".to_owned(),
        );
        let filter = with_parameters("a = @P AND [b@p] = '@p'", &[Typed { key, kind, text }]);
        assert_eq!(filter.unwrap(), "a = 'x'' OR ''a'' = ''a' AND [b@p] = '@p'");
    }
}
