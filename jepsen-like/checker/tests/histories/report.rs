use ticketrail_checker::history::{History, SECOND};
use ticketrail_checker::{check, report};

const CRASH: &str = r#"{"exit":{"expected":false,"last_line":"TEXT"}}"#;
const FAULT: &str = r#"{"fault":{"nemesis":"TEXT","target":"TEXT","nodes":[1]}}"#;
const PUBLISH: &str = r#"{"publish":{"items":[{"queue":"TEXT","value":7}]}}"#;

/// The report of one action per second, with markup in place of each `TEXT`.
fn page(steps: &[(&str, &str)]) -> String {
    let mut lines = String::new();
    for (time, (outcome, action)) in (0..).map(|at| at * SECOND).zip(steps) {
        lines += &format!(r#"{{"client":1,"node":1,"start":{time},"end":{time},"#);
        lines += &format!(r#""outcome":"{outcome}","error":"TEXT","action":{action}}}"#);
        lines += "\n";
    }
    let lines = lines.replace("TEXT", r#"<@>@'@\"@&@"#);
    let history = History::read(&mut lines.as_bytes()).expect("a history");
    report::html(&history, &check(&history))
}

#[test]
fn an_empty_history_is_void_with_its_reason() {
    let page = page(&[]);
    assert!(page.contains("<h1>void") && page.contains("no plan"));
}

#[test]
fn text_from_the_history_is_escaped() {
    let steps = [
        (
            "ok",
            r#"{"plan":{"command":"TEXT","cluster":"TEXT","nemeses":["TEXT"]}}"#,
        ),
        ("ok", r#"{"declare":{"queue":"TEXT","rules":{}}}"#),
        ("ok", PUBLISH),
        ("ok", FAULT),
        ("ok", PUBLISH),
        ("ok", r#""recover""#),
        ("info", PUBLISH),
        ("ok", CRASH),
    ];
    for (verdict, page) in [
        ("<h1>void", page(&steps[..7])),
        ("<h1>failed", page(&steps)),
    ] {
        assert!(page.contains(verdict) && page.contains("&#60;@&#62;@&#39;@&#34;@&#38;@"));
        for raw in ["<@", ">@", "'@", "\"@", "&@"] {
            assert!(!page.contains(raw), "{raw}");
        }
    }
}

#[test]
fn the_first_violations_appear_among_their_surroundings() {
    let mut steps = vec![("ok", FAULT), ("ok", PUBLISH), ("ok", PUBLISH)];
    steps.extend([("ok", CRASH); 50]);
    let page = page(&steps);
    for (class, line) in [("event", 1), ("neighbour", 3), ("proof", 4)] {
        assert!(page.contains(&format!("<tr class='{class}'><td>{line}<")));
    }
    assert!(page.contains("crash, 3 of 50") && !page.contains("crash, 4 of 50"));
}

#[test]
fn an_invariant_of_an_unused_feature_is_not_tested() {
    let keyed = PUBLISH.replace('7', r#"7,"key":1"#);
    let untested = |publish| page(&[("ok", publish)]).matches("not tested").count();
    assert_eq!([untested(PUBLISH), untested(&keyed)], [19, 18]);
}
