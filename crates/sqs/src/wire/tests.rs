use super::*;
use crate::error::{Error, Kind};

#[test]
fn both_formats_give_the_same_parameters() {
    let json = br#"{"Body":"a b+\u00e9","Wait":7,"Names":["x","y"],"Tags":{"k.1":""},"Gone":null}"#;
    let form = b"Body=a+b%2B%C3%A9&Name.10=y&Name.9=x&Tag.1.Key=k.1&Tag.1.Value=";
    for tree in [Tree::json(json), Tree::form(b"Wait=7", form)] {
        let tree = tree.unwrap();
        let params = tree.params();
        assert_eq!(params.required("Body").unwrap(), "a b+é");
        assert_eq!(params.integer("Wait", 0..=20).unwrap(), Some(7));
        assert!(params.integer("Wait", 0..=6).is_err() && !params.has("Gone"));
        assert_eq!(params.texts("Names", "Name").unwrap(), ["x", "y"]);
        assert_eq!(
            params.text_map("Tags", "Tag", ("Key", "Value")).unwrap(),
            [("k.1", "")]
        );
    }
}

#[test]
fn broken_and_oversized_requests_are_refused() {
    let (wide, deep) = (
        format!("{{\"a\":[{}0]}}", "0,".repeat(5_000)),
        "{\"a\":".repeat(50),
    );
    for json in ["{", "[]", "{} {}", &wide, &deep] {
        assert_eq!(
            Tree::json(json.as_bytes()).err().unwrap().kind(),
            Kind::SERIALIZATION
        );
    }
    for half_a_pair in [br#"{"a":"\ud800"}"#, br#"{"a":"\udc00"}"#] {
        assert_eq!(
            Tree::json(half_a_pair).err().unwrap().kind(),
            Kind::INVALID_MESSAGE_CONTENTS
        );
    }
    for form in [
        "a=%",
        "a=%zz",
        "a=%ff",
        "a=1&a=2",
        "a=1&a.b=2",
        "a.b=1&a=2",
        &"a.".repeat(50),
    ] {
        assert_eq!(
            Tree::form(b"", form.as_bytes()).err().unwrap().kind(),
            Kind::MALFORMED_QUERY
        );
    }
}

#[test]
fn texts_stay_texts_in_both_formats() {
    let written = |format| {
        let mut writer = Writer::new(format, "Do", "ns");
        let results = vec![("a", Ok("<\"\r{")), ("b", Err(Error::invalid("\0")))];
        writer.batch_results(("Ok.member", "No"), results, |writer, text| {
            writer.text_map("Tags", "Tag", ("K", "V"), [("&", text)]);
        });
        String::from_utf8(writer.finish("1").into()).unwrap()
    };
    let json = r#"{"Successful":[{"Id":"a","Tags":{"&":"<\"\r{"}}],"Failed":[{"Id":"b","SenderFault":true,"Code":"InvalidParameterValue","Message":"\u0000"}]}"#;
    assert_eq!(written(Format::Json), json);
    let xml = "<DoResult><Ok><member><Id>a</Id><Tag><K>&amp;</K><V>&lt;&quot;&#xD;{</V></Tag></member></Ok><No><Id>b</Id>\
        <SenderFault>true</SenderFault><Code>InvalidParameterValue</Code><Message>\u{fffd}</Message></No></DoResult>";
    assert!(written(Format::Query).contains(xml));
}

#[test]
fn a_uuid_ends_with_its_number() {
    let id = uuid(7, 0x2a);
    assert!(
        id.len() == 36 && &id[14..15] == "4" && id.ends_with("-8000-00000000002a"),
        "{id}"
    );
}
