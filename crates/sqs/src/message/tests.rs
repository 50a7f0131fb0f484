use serde_json::json;
use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value as Kind;

use super::*;
use crate::error::Result;
use crate::wire::Tree;

fn read(name: &str, data_type: &str, text: &str) -> Result<Attributes> {
    let field = if data_type.starts_with("Binary") {
        "BinaryValue"
    } else {
        "StringValue"
    };
    let request = json!({ "A": { name: { "DataType": data_type, field: text } } }).to_string();
    Attributes::read(
        Tree::json(request.as_bytes())?
            .params()
            .map("A", "", ("", ""))?,
    )
}

#[test]
fn the_checksum_covers_the_whole_type() {
    let attributes = read("timestamp", "Number.java.lang.Long", "1493147359900").unwrap();
    assert_eq!(
        attributes.md5().unwrap(),
        "2e2e4876d8e0bd6b8c2c8f556831c349"
    );
}

#[test]
fn attributes_are_received_as_they_were_sent() {
    let numbers = [
        "7",
        "-0",
        "007",
        "1.50",
        "0.1",
        "1e3",
        "+1",
        "12345678901234567890123456789012345678",
    ];
    let numbers = numbers
        .into_iter()
        .flat_map(|text| [("Number", text), ("Number.int", text)]);
    for (data_type, text) in numbers.chain([
        ("String", "7"),
        ("String.Array", "[]"),
        ("Binary.gif", "AAE="),
    ]) {
        let sent = read("a", data_type, text).unwrap();
        let headers = sent.iter().cloned().map(headers::store).collect();
        assert_eq!(
            Content::of(&v1::Message {
                headers,
                ..Default::default()
            })
            .attributes,
            sent
        );
    }
}

#[test]
fn what_amazon_forbids_is_refused() {
    for name in ["", "a b", ".a", "a.", "a..b", "aws.x", "Amazon.x"] {
        assert!(read(name, "String", "x").is_err(), "{name}");
    }
    for text in ["", "x", "NaN", "inf", "1e127", "1e-999", &"1".repeat(39)] {
        assert!(read("a", "Number", text).is_err(), "{text}");
    }
    assert!(read("a", "Strings", "x").is_err() && read("a", "String", "\0").is_err());
}

#[test]
fn what_other_protocols_allow_arrives_in_a_form_that_sqs_allows() {
    let header = |key: &str, kind: Kind, label: &str| v1::Header {
        key: key.into(),
        value: Some(kind.into()),
        type_label: label.into(),
    };
    let content = Content::of(&v1::Message {
        body: vec![0xff].into(),
        headers: vec![
            header("amqp", Kind::Integer(7), "I"),
            header("changed", Kind::Text("x".into()), "Number"),
            header("control", Kind::Text("\0".into()), ""),
            header("empty", Kind::Text(String::new()), ""),
            header("flag", Kind::Boolean(true), ""),
            header("nan", Kind::Real(f64::NAN), ""),
            header("ö\u{ffff}", Kind::Integer(1), ""),
        ],
        properties: Some(v1::Properties {
            reply_to: "answers".into(),
            ..Default::default()
        }),
    });
    assert_eq!(content.body, "/w==");
    let shown = content.attributes.iter().map(|one| match &one.value {
        Value::Text(text) => format!("{} {} {text}", one.name, one.data_type),
        Value::Binary(bytes) => format!("{} {} {:?}", one.name, one.data_type, &bytes[..]),
    });
    let expected = [
        "amqp Number 7",
        "changed String x",
        "control Binary.text [0]",
        "flag String.boolean true",
        "nan String NaN",
        "reply_to String answers",
        "ticketrail.body_encoding String base64",
        r#"ticketrail.headers String {"empty":{"Type":"String","Value":""},"ö\uffff":{"Type":"Number","Value":"1"}}"#,
    ];
    assert_eq!(Vec::from_iter(shown), expected);
}
