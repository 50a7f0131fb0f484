//! Filters from their text to their verdict. A message is a JSON object, which stands for its body and for its headers.

use serde_json::{Value as Json, json};
use ticketrail_core::filter::{Field, FieldValues, Fields, Value};
use ticketrail_core::json_values;

use super::*;

fn failure(filter: &str, message: &str) -> Option<String> {
    let read = |field: &Field| {
        let path = match field {
            Field::Header(name) | Field::Property(name) => format!(".{name}"),
            Field::Body(path) => path.clone(),
        };
        FieldValues {
            values: json_values(message.as_bytes(), &path),
            bytes_read: 0,
        }
    };
    let parsed = parse(filter).unwrap_or_else(|error| panic!("{filter}: {error}"));
    reason(&parsed, &read, &mut Fields::new())
}

/// Each case is a filter, the values of `a` that pass it, and those that fail. `""` is a message without `a`.
#[track_caller]
fn check(cases: &[(&str, Json, Json)]) {
    for (filter, passing, failing) in cases {
        for (values, passes) in [(passing, true), (failing, false)] {
            for value in values.as_array().unwrap() {
                let message = if value == "" {
                    json!({})
                } else {
                    json!({"a": value, "b": 2})
                };
                let found = failure(filter, &message.to_string());
                assert_eq!(found.is_none(), passes, "{filter} for {message}: {found:?}");
            }
        }
    }
}

#[test]
#[rustfmt::skip]
fn conditions_of_sql_have_three_valued_logic() {
    check(&[
        ("a = 1", json!([1, 1.0, "1", "01", [2, 1]]), json!(["", 2, "x", true, null, {}, 1.000_000_1])),
        ("a = '1'", json!(["1"]), json!([1, "01"])),
        ("a <> 1", json!([2, "x", [2, 3]]), json!(["", 1, null, [1, 2]])),
        ("not a = 1", json!([2]), json!(["", 1])),
        ("NOT (a = 1 AND b = 3)", json!([1, null]), json!([""])),
        ("a = 1 OR missing = 1", json!([1]), json!([2])),
        ("NOT (a = 1 OR missing = 1)", json!([]), json!([1, 2])),
        ("a = 1 OR a = 2 AND b = 3", json!([1]), json!([2])),
        ("a IS NULL", json!(["", null]), json!([0, {}, [1, 2]])),
        ("a is not null", json!([0, false]), json!([""])),
        ("a", json!([true, "true"]), json!(["", false, 1])),
        ("NOT a", json!([false]), json!(["", true, 1])),
        ("a > 9", json!([10, 9.5, "10"]), json!([9, "x", true])),
        ("a >= '2027-01'", json!(["2027-01-02"]), json!(["2026-12", 3000])),
        ("9 < a AND a > b", json!([10, "10"]), json!([9])),
        ("a BETWEEN 1 AND b + 1", json!([1, 3, [0, 2]]), json!([0, 4, [0, 4]])),
        ("a NOT BETWEEN -1 AND .5", json!([-2, 1]), json!(["", -1, 0.5])),
        ("a IN ('x', 'it''s')", json!(["x", "it's"]), json!(["", "X"])),
        ("a NOT IN (1, -2)", json!([2, "x"]), json!(["", -2, "1"])),
        ("a = 9007199254740993", json!([9_007_199_254_740_993_i64]), json!([9_007_199_254_740_992_i64])),
        ("a = -9223372036854775808", json!([i64::MIN]), json!([i64::MIN + 1])),
        ("a + 1 > a", json!([1]), json!(["x"])),
        ("a * 2 > 0", json!([i64::MAX]), json!([i64::MIN])),
        ("2 + a * 3 - -b = 10L", json!([2]), json!([3])),
        ("a / 2 = 1.5 AND a % 2 = 1", json!([3]), json!([2])),
        ("1 / a IS NULL AND 1 % a IS NULL", json!([0]), json!([1])),
        ("a LIKE '_ö%z'", json!(["böz", "äözzyz"]), json!(["öz", "bözy", 1])),
        (r"a LIKE '100!%\_' ESCAPE '!'", json!([r"100%\x"]), json!([r"1000\x", "100%_"])),
        ("a NOT LIKE '%x%'", json!(["y", 1]), json!(["", "axa"])),
        ("body.a.\"x-y\".in = 1", json!([{"x-y": {"in": 1}}, [{}, {"x-y.in": [1]}]]), json!([{"x-y": 1}])),
    ]);
}

#[test]
#[rustfmt::skip]
fn policies_of_sns_have_all_operators() {
    check(&[
        (r#"{"a": ["x", 5, true, null]}"#, json!(["x", 5.0, true, null, ["y", "x"]]), json!(["", "X", "5", "true", 6])),
        (r#"{"a": [0.3, {"numeric": ["=", 3e2]}]}"#, json!([0.1 + 0.2, 300]), json!([0.300_01])),
        (r#"{"a": [{"numeric": [">", 0, "<=", 5]}]}"#, json!([0.1, 5, [9, 1]]), json!([0, 6, "1", [0, 9]])),
        (r#"{"a": [{"prefix": "a_%"}]}"#, json!(["a_%", "a_%b"]), json!(["ab%", 1])),
        (r#"{"a": [{"suffix": ".png"}, "x"]}"#, json!(["a.png.png", "x"]), json!(["a.pngs"])),
        (r#"{"a": [{"wildcard": "*.\\*"}]}"#, json!(["a.*"]), json!(["a.b"])),
        (r#"{"a": [{"equals-ignore-case": "Köln"}]}"#, json!(["KÖLN"]), json!(["Koln"])),
        (r#"{"a": [{"anything-but": ["x", 1]}]}"#, json!(["y", "1", ["x", "y"]]), json!(["", "x", 1.0, ["x"], null])),
        (r#"{"a": [{"anything-but": {"prefix": "x"}}]}"#, json!(["yx"]), json!(["", "xy"])),
        (r#"{"a": [{"cidr": "10.0.0.0/23"}, {"cidr": "2001:db8::/32"}]}"#, json!(["10.0.1.9", "2001:db8::1"]), json!(["10.0.2.0", "::1", "x"])),
        (r#"{"a": [{"exists": true}]}"#, json!([0, null]), json!([""])),
        (r#"{"a": [{"exists": false}, 1]}"#, json!(["", 1]), json!([2])),
        (r#"{"b": [2], "$or": [{"a": [1]}, {"a": [2], "c": [1]}]}"#, json!([1]), json!([2])),
        (r#"body: {"a": {"x": [1], "$or": [{"y": [1]}, {"z": [1]}]}}"#, json!([{"x": 1, "z": 1}, [{"x": 1}, {"y": 1}]]), json!([{"x": 1}, 1])),
        (r#"body: {"a": [{"exists": false}]}"#, json!(["", {"x": 1}]), json!([1])),
    ]);
}

#[test]
fn a_failure_names_what_the_message_has() {
    let filter = "region = 'eu' AND (total > 100 OR body.tags = 'vip')";
    for (message, expected) in [
        (r#"{"region": "us"}"#, "header `region` is 'us'"),
        (
            r#"{"region": "eu", "tags": ["new", 1.5]}"#,
            "header `total` is missing, and `body.tags` is ['new', 1.5]",
        ),
    ] {
        assert_eq!(failure(filter, message).unwrap(), expected);
    }
    let absent = r#"body: {"a": [{"exists": false}]}"#;
    assert_eq!(
        failure(absent, "{").unwrap(),
        "the body is empty, or no JSON object"
    );
    let unquoted = failure("a = eu", r#"{"a": "eu"}"#).unwrap();
    assert!(unquoted.contains("single quotes"), "{unquoted}");
}

#[test]
fn white_space_outside_quotes_does_not_tell_filters_apart() {
    for (text, expected) in [
        (" a = '\\  '\n  OR b\n", r"a = '\  ' OR b"),
        ("{\n  \"it's \\\"  \":  [1]}", r#"{ "it's \"  ": [1]}"#),
    ] {
        assert_eq!(parse(text).unwrap().text(), expected);
    }
}

#[test]
#[rustfmt::skip]
fn a_mistake_is_named_with_its_place_and_remedy() {
    for (filter, expected) in [
        ("größe == 1", "at `==` (character 7), write `=`"),
        ("a = 1 && b", "write AND"),
        ("a = 'x", "at `'x` (character 5), the closing quote is missing"),
        ("a = NULL", "write IS NULL"),
        ("a >", "at its end, a name or a value must follow"),
        ("(a = 1", "`)` must follow"),
        ("a + 1", "a condition must begin"),
        ("a = 1 AND 'x'", "at `'x'` (character 11), a condition must begin"),
        ("content-type = 'x'", "a name with a hyphen in double quotes"),
        ("s3-key = 'x'", "a name with a hyphen in double quotes"),
        ("body LIKE '%x%'", "name a field of the body"),
        ("body.items[0] = 1", "leave the index out"),
        ("order.total > 1", "a path begins with `body`"),
        ("properties.colour = 'x'", "the properties are priority, "),
        ("a IN (b)", "a text in single quotes or a number"),
        ("a IN (1, 'x')", "only texts, or none"),
        ("a = 1x", "no decimal number"),
        ("a LIKE 'x' ESCAPE 'ab'", "exactly one character"),
        (" ", "a name or a value must follow"),
        (r#"{"a": {"b": [1]}}"#, "does not support nested"),
        (r#"{"a": "b"}"#, "must be an object or an array"),
        (r#"{"a": []}"#, "Empty arrays"),
        (r#"{"a": [{"regex": "b"}]}"#, "Unrecognized match type regex"),
        (r#"{"a": [{"numeric": [">", 2, "<", 1]}]}"#, "Bottom must be less than top"),
        (r#"{"a": [{"cidr": "10.0.0.0/33"}]}"#, "Malformed CIDR"),
        (r#"{"$or": [{"a": [1]}]}"#, "two or more"),
        ("{", "failed to parse JSON"),
    ] {
        let error = parse(filter).unwrap_err().to_string();
        assert!(error.contains(expected), "{filter}: {error}");
    }
}

#[test]
fn huge_and_deep_filters_are_refused_without_much_work() {
    let nested =
        |open: &str, close: &str, levels| open.repeat(levels) + "a" + &close.repeat(levels);
    for (filter, expected) in [
        ("a".repeat(1 << 20), "may have 65536"),
        (
            format!("body: {{\"{}\": [1]}}", "a".repeat(600)),
            "512 bytes",
        ),
        (
            (0..200).fold("a".to_owned(), |all, n| format!("{all} OR a{n}")),
            "150 fields",
        ),
        (nested("(", ")", 30_000), "64 levels"),
        (nested("NOT ", "", 10_000), "64 levels"),
        (nested("-", "", 60_000), "64 levels"),
        (nested("1+", "", 30_000), "64 levels"),
        (nested("a OR ", "", 10_000), "10000 parts"),
        (nested("(", ") BETWEEN 1 AND 2", 60), "must precede BETWEEN"),
        (format!("body: {}", nested("{\"a\":", "}", 10_000)), "JSON"),
    ] {
        let error = parse(&filter).unwrap_err().to_string();
        assert!(error.contains(expected), "{expected}: {error}");
    }
    // Without a bound, this would take 4,000,000,000 comparisons.
    let pattern = format!("a LIKE '%{}b'", "a".repeat(20_000));
    let message = json!({"a": "a".repeat(200_000) + "b"}).to_string();
    assert!(failure(&pattern, &message).is_some());
}

/// A xorshift generator. The seed is fixed, so a failure repeats.
struct Dice(u64);

impl Dice {
    fn text(&mut self, parts: &[&str], length_max: usize) -> String {
        let length = self.below(length_max);
        (0..=length)
            .map(|_| parts[self.below(parts.len())])
            .collect()
    }

    fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 as usize % bound
    }
}

#[test]
fn random_text_is_parsed_or_refused() {
    let parts = "a|b |body.|é| AND | OR |NOT | IS |NULL| IN | LIKE | BETWEEN |(|)|,|'|'%a'|\"|=|<|>|-|+|*|/|%|.|1|0|1e|9223372036854775807";
    let (parts, mut dice, mut valid) = (Vec::from_iter(parts.split('|')), Dice(1), 0);
    for _ in 0..100_000 {
        let text = dice.text(&parts, 7);
        if parse(&text).is_ok() {
            failure(&text, r#"{"a": -9223372036854775808, "b": ["a", 0]}"#);
            valid += 1;
        }
    }
    assert!(valid > 1_000, "{valid}");
}

#[test]
fn json_is_read_as_serde_json_reads_it() {
    fn at(json: &Json, path: &str) -> Vec<Value> {
        match (json, path) {
            (Json::Array(all), _) => all.iter().flat_map(|one| at(one, path)).collect(),
            (Json::Object(_), "") => vec![Value::Object],
            (Json::Object(members), _) => members.get("a").map_or(vec![], |one| at(one, "")),
            (Json::String(text), "") => vec![Value::Text(text.clone())],
            (Json::Number(number), "") => vec![Value::number(&number.to_string()).unwrap()],
            (Json::Bool(flag), "") => vec![Value::Boolean(*flag)],
            (Json::Null, "") => vec![Value::Null],
            _ => vec![],
        }
    }
    let parts =
        r#"[|]|[|]|,|,| |"é\n\"\ud83d\ude00"|"\\"|-12 |0.5 |true|null|{}|{"\u0061":|{"b":|}|}|"|\"#;
    let (parts, mut dice, mut found) = (Vec::from_iter(parts.split('|')), Dice(2), 0);
    for _ in 0..200_000 {
        let text = dice.text(&parts, 6);
        let parsed = serde_json::from_str::<Json>(&text);
        for path in ["", ".a"] {
            let values = json_values(text.as_bytes(), path);
            match &parsed {
                Ok(json) => assert_eq!(values, at(json, path), "{text}"),
                // The escapes of a text are checked only if it is wanted.
                Err(_) => assert!(values.is_empty() || text.contains('\\'), "{text}"),
            }
            found += values.len();
        }
    }
    assert!(found > 10_000, "{found}");
    assert_eq!(json_values("[".repeat(1 << 20).as_bytes(), ""), []);
}

#[test]
#[rustfmt::skip]
fn selectors_follow_activemq() {
    check(&[
        ("jms:a > 9", json!([10, 9.5]), json!(["10", 9, ""])),
        ("stomp:a > 9", json!([10, "10"]), json!(["9", ""])),
        ("jms:NOT a", json!([false, "true"]), json!([true, ""])),
        ("jms:a = missing", json!([""]), json!([1])),
        ("jms:a <> missing", json!([1]), json!([""])),
        ("jms:a NOT IN ('x')", json!(["y"]), json!(["x", 1, ""])),
        ("jms:a = 0x10 OR a = 010 OR a-b = 1", json!([16, 8, 3]), json!([10])),
    ]);
}

#[test]
fn a_selector_loses_its_comments_and_cannot_escape_its_parentheses() {
    let filter = Dialect::Jms.filter("a = '--' -- why\n/* ) */", Some("o'x"));
    let expected =
        "jms:(a = '--'   ) AND (JMSXProducerClientID IS NULL OR JMSXProducerClientID <> 'o''x')";
    assert_eq!(filter.as_deref(), Ok(expected));
    assert!(parse(expected).is_ok());
    for (selector, why) in [
        ("a) OR (b", "AND, OR or the end"),
        ("XPATH '//a'", "XPath"),
        ("REGEX('a', b)", "functions"),
        ("JMSRedelivered", "not supported"),
        ("JMSDeliveryMode = 2", "'PERSISTENT'"),
    ] {
        let error = Dialect::Jms.filter(selector, Some("x")).unwrap_err();
        assert!(error.to_string().contains(why), "{selector}: {error}");
    }
}
