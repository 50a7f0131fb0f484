//! The Atom documents of the administration API.

use std::fmt::Write as _;

use roxmltree::{Document, Node};
use ticketrail_azure::{CORRELATION_FIELDS, Description, Filter, Kind, Rule, Typed};

use crate::error::{INVALID, Result, unsupported};

const ATOM: &str = "http://www.w3.org/2005/Atom";
const CONNECT: &str = "http://schemas.microsoft.com/netservices/2010/10/servicebus/connect";
const INSTANCE: &str = "http://www.w3.org/2001/XMLSchema-instance";

/// What the body of a `PUT` describes.
pub(super) enum Given {
    /// A subscription may come with its first rule.
    Entity(Description, Option<Rule>),
    Rule(Rule),
}

/// The parser refuses a document type, and with that all entities that a document defines.
pub(super) fn read(body: &[u8]) -> Result<Given> {
    let text =
        str::from_utf8(body).map_err(|_| INVALID.because("the body must be XML in UTF-8"))?;
    let document = Document::parse(text).map_err(|error| {
        INVALID.because(format!("the body is no XML that is allowed here: {error}"))
    })?;
    let described =
        child(document.root_element(), "content").and_then(|it| it.first_element_child());
    let described = described.ok_or_else(|| {
        INVALID.because("the body must be an Atom entry with a description as its content")
    })?;
    let mut description = Description::new(match described.tag_name().name() {
        "QueueDescription" => Kind::Queue,
        "TopicDescription" => Kind::Topic,
        "SubscriptionDescription" => Kind::Subscription,
        "RuleDescription" => return Ok(Given::Rule(read_rule(described)?)),
        _ => {
            return Err(INVALID
                .because("the body must describe a queue, a topic, a subscription or a rule"));
        }
    });
    if child(described, "AuthorizationRules").is_some_and(|it| it.first_element_child().is_some()) {
        return Err(unsupported(
            "the authorization rules of an entity",
            "create a user with an access key",
        ));
    }
    // An update sends the counts and times back, which are no attributes.
    for element in described
        .children()
        .filter(|it| it.is_element() && !it.has_attribute((INSTANCE, "nil")))
    {
        if let Some(text) = element.text() {
            description.set(element.tag_name().name(), text)?;
        }
    }
    let rule = child(described, "DefaultRuleDescription")
        .filter(Node::has_children)
        .map(read_rule)
        .transpose()?;
    Ok(Given::Entity(description, rule))
}

fn child<'a, 'b>(parent: Node<'a, 'b>, name: &str) -> Option<Node<'a, 'b>> {
    parent.children().find(|it| it.tag_name().name() == name)
}

fn text_of(parent: Node<'_, '_>, name: &str) -> Option<String> {
    child(parent, name)?.text().map(str::to_owned)
}

fn type_of<'a>(node: Node<'a, '_>) -> &'a str {
    let name = node.attribute((INSTANCE, "type")).unwrap_or_default();
    name.rsplit(':').next().unwrap_or_default()
}

fn read_rule(rule: Node<'_, '_>) -> Result<Rule> {
    if child(rule, "Action")
        .and_then(|it| text_of(it, "SqlExpression"))
        .is_some()
    {
        return Err(unsupported(
            "the actions of rules",
            "set the property when you send",
        ));
    }
    let typed = |pair: Node<'_, '_>| {
        let value = child(pair, "Value")?;
        Some(Typed {
            key: text_of(pair, "Key")?,
            kind: Some(type_of(value))
                .filter(|it| !it.is_empty())
                .unwrap_or("string")
                .to_owned(),
            text: value.text().unwrap_or_default().to_owned(),
        })
    };
    let pairs = |filter, name| {
        let all = child(filter, name)
            .into_iter()
            .flat_map(|it| it.children().filter(Node::is_element));
        all.map(typed)
            .collect::<Option<Vec<_>>>()
            .ok_or_else(|| INVALID.because(format!("each of `{name}` needs a key and a value")))
    };
    let filter = match child(rule, "Filter").map(|it| (it, type_of(it))) {
        None | Some((_, "TrueFilter")) => Filter::Constant(true),
        Some((_, "FalseFilter")) => Filter::Constant(false),
        Some((filter, "SqlFilter")) => Filter::Sql(
            text_of(filter, "SqlExpression").unwrap_or_default(),
            pairs(filter, "Parameters")?,
        ),
        Some((filter, "CorrelationFilter")) => {
            let system = CORRELATION_FIELDS
                .into_iter()
                .filter_map(|name| Some((name.to_owned(), text_of(filter, name)?)));
            Filter::Correlation(system.collect(), pairs(filter, "Properties")?)
        }
        Some(_) => {
            return Err(INVALID.because("a filter must be an SQL filter or a correlation filter"));
        }
    };
    let name = text_of(rule, "Name").unwrap_or_else(|| Rule::default().name);
    Ok(Rule { name, filter })
}

/// XML cannot hold most control characters, not even escaped.
pub(super) fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '<' | '>' | '&' | '"' | '\r' => _ = write!(out, "&#{};", u32::from(letter)),
            '\t' | '\n' => out.push(letter),
            _ if letter < ' ' || matches!(letter, '\u{fffe}' | '\u{ffff}') => {
                out.push(char::REPLACEMENT_CHARACTER)
            }
            _ => out.push(letter),
        }
    }
    out
}

pub(super) fn element(name: &str, text: &str) -> String {
    format!("<{name}>{}</{name}>", escaped(text))
}

/// An entry whose content is the element `kind`, with `inside` in it.
pub(super) fn entry(base: &str, path: &str, title: &str, kind: &str, inside: &str) -> String {
    let (id, title, now) = (
        escaped(&format!("{base}/{path}")),
        escaped(title),
        time(None),
    );
    format!(
        "<entry xmlns=\"{ATOM}\"><id>{id}</id><title type=\"text\">{title}</title><published>{now}</published><updated>{now}</updated>\
         <link rel=\"self\" href=\"{id}\"/><content type=\"application/xml\"><{kind} xmlns=\"{CONNECT}\" xmlns:i=\"{INSTANCE}\">{inside}</{kind}>\
         </content></entry>"
    )
}

/// Service Bus answers with an empty one for a queue or topic that does not exist.
pub(super) fn feed(url: &str, next: Option<String>, entries: &[String]) -> String {
    let (id, now, entries) = (escaped(url), time(None), entries.concat());
    let next = next
        .map(|it| format!("<link rel=\"next\" href=\"{}\"/>", escaped(&it)))
        .unwrap_or_default();
    format!(
        "<feed xmlns=\"{ATOM}\"><title type=\"text\">Entities</title><id>{id}</id><updated>{now}</updated><link rel=\"self\" href=\"{id}\"/>{next}{entries}</feed>"
    )
}

/// Without milliseconds since 1970, it is now.
pub(super) fn time(ms: Option<i64>) -> String {
    let time = ms.and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    format!("{:.3}", time.unwrap_or_else(jiff::Timestamp::now))
}

pub(super) fn write_rule(rule: &Rule) -> String {
    let pairs = |name: &str, all: &[Typed]| {
        let pair = |Typed { key, kind, text }: &Typed| {
            let (key, kind, text) = (element("Key", key), escaped(kind), escaped(text));
            format!(
                "<KeyValueOfstringanyType>{key}<Value i:type=\"d6p1:{kind}\" xmlns:d6p1=\"http://www.w3.org/2001/XMLSchema\">{text}</Value></KeyValueOfstringanyType>"
            )
        };
        if all.is_empty() {
            String::new()
        } else {
            format!(
                "<{name}>{}</{name}>",
                String::from_iter(all.iter().map(pair))
            )
        }
    };
    let sql = |text| element("SqlExpression", text) + &element("CompatibilityLevel", "20");
    let (kind, inside) = match &rule.filter {
        Filter::Constant(true) => ("TrueFilter", sql("1=1")),
        Filter::Constant(false) => ("FalseFilter", sql("1=0")),
        Filter::Sql(text, parameters) => {
            ("SqlFilter", sql(text) + &pairs("Parameters", parameters))
        }
        Filter::Correlation(system, properties) => {
            let system = CORRELATION_FIELDS
                .iter()
                .filter_map(|name| Some(element(name, &system.iter().find(|it| it.0 == *name)?.1)));
            (
                "CorrelationFilter",
                String::from_iter(system) + &pairs("Properties", properties),
            )
        }
    };
    format!(
        "<Filter i:type=\"{kind}\">{inside}</Filter><Action i:type=\"EmptyRuleAction\"/>{}",
        element("Name", &rule.name)
    )
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn refusal(body: &str) -> String {
        read(body.as_bytes())
            .err()
            .unwrap()
            .problem
            .message()
            .to_owned()
    }

    #[test]
    fn entities_are_refused_and_deep_nesting_takes_no_stack() {
        assert!(refusal("<!DOCTYPE a [<!ENTITY b SYSTEM 'b.txt'>]><a>&b;</a>").contains("DTD"));
        for open in [
            "<a>",
            "<a b='/>'>",
            "<a><!--</a>-->",
            "<a><![CDATA[</a>]]>",
            "<a><?b </a>?>",
        ] {
            assert!(refusal(&open.repeat(30_000)).contains("no XML"), "{open}");
        }
    }

    proptest! {
        #[test]
        fn a_rule_is_read_as_it_was_written(name in "\\PC+", text in "\\PC+") {
            let typed = Typed { key: name.clone(), kind: "string".to_owned(), text: text.clone() };
            let rule = Rule { name, filter: Filter::Sql(text, vec![typed]) };
            let written = entry("", "", "", "RuleDescription", &write_rule(&rule));
            prop_assert!(matches!(read(written.as_bytes()), Ok(Given::Rule(it)) if it == rule));
        }

        #[test]
        fn no_text_makes_it_panic(parts in prop::collection::vec("</?(entry|content|RuleDescription|Filter|Value)>|&[a-z#0-9]{1,4};|.", 0..20)) {
            drop(read(parts.concat().as_bytes()));
        }
    }
}
