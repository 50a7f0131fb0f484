use serde_json::{Value, json};
use ticketrail_api::v1::PasswordHashAlgorithm::{RabbitmqMd5, RabbitmqSha256, RabbitmqSha512};

use super::expression::patterns;
use super::names::matches;
use super::*;
use crate::{Import, Pattern};

fn hash_of_length(length: usize) -> String {
    STANDARD.encode(vec![7_u8; length])
}

fn users_of(file: &Value) -> Vec<ImportedUser> {
    let import = Import::read(&file.to_string(), "default", true);
    import.unwrap().users
}

/// An export in which the user `app` has these permissions: configure, write and read.
fn export([configure, write, read]: [&str; 3]) -> Value {
    let named = |names: &[&str]| {
        Vec::from_iter(names.iter().map(|name| json!({"vhost": "/", "name": name})))
    };
    json!({
        "users": [{"name": "app", "password_hash": hash_of_length(36)}],
        "vhosts": [{"name": "/"}],
        "permissions": [{"user": "app", "vhost": "/", "configure": configure, "write": write, "read": read}],
        "queues": named(&["celery", "jobs", "orders.new", "old.orders", "twin"]),
        "exchanges": named(&["celery", "orders", "twin"]),
        "bindings": [{"vhost": "/", "source": "celery", "destination": "celery", "destination_type": "queue"}],
    })
}

/// The patterns of one right of the first user, sorted and joined by spaces.
fn granted(file: &Value, right: Right) -> String {
    let permissions = users_of(file).remove(0).request.unwrap().permissions;
    let of_right = permissions.into_iter().filter(|one| one.right() == right);
    let mut names = Vec::from_iter(of_right.map(|one| one.name));
    names.sort();
    names.join(" ")
}

fn withheld(file: &Value) -> String {
    let all = users_of(file).remove(0).withheld;
    Vec::from_iter(all.into_iter().map(|one| one.what)).join("; ")
}

#[test]
fn an_expression_becomes_the_patterns_within_it() {
    for (expression, expected, is_complete) in [
        ("", "", true),
        ("^$", "", true),
        (".*", "*", true),
        ("^.*$", "*", true),
        (".+", "*", true),
        ("^a|", "*", true),
        ("^orders", "orders*", true),
        (r"^orders\..*", "orders.*", true),
        ("^(a|b)$", "a b", true),
        ("^größe$", "größe", true),
        (
            r"^(?:amq.default|jobs(\.DQ)?)$",
            "amq.default jobs jobs.DQ",
            true,
        ),
        ("orders", "orders*", false),
        ("^a|b$", "a*", false),
        (r"^(celery.*|.*\.pidbox)$", "celery*", false),
        ("^orders*", "order*", false),
        ("^orders.+", "", false),
        ("^q[0-9]$", "", false),
        (r"^(?!amq\.).*", "", false),
        (r"^a\*$", "", false),
        ("^grö?", "", false),
        (r"^\<a", "", false),
        ("*", "", false),
    ] {
        let (found, is_all) = patterns(expression);
        assert_eq!(
            (found.join(" ").as_str(), is_all),
            (expected, is_complete),
            "{expression}"
        );
    }
    assert_eq!(patterns(&"(a|b)".repeat(40)), (Vec::new(), false));
}

#[test]
fn no_pattern_matches_a_name_that_its_expression_does_not() {
    let parts = [
        "", "^", "$", "a", "b?", ".", ".*", "a*", "|", "(a|^b)", r"\*",
    ];
    let names = [
        "a", "b", ".", "*", "aa", "ab", "ba", "a.", "a*", "*a", "aba",
    ];
    for number in 0..parts.len().pow(3) {
        let part = |place: u32| parts[number / parts.len().pow(place) % parts.len()];
        let expression = [part(0), part(1), part(2)].concat();
        let (found, _) = patterns(&expression);
        if found.is_empty() {
            continue;
        }
        let regex = Pattern::new(&expression).unwrap();
        for name in names {
            let is_granted = found.iter().any(|one| matches(one, name));
            assert!(
                !is_granted || regex.matches(name).unwrap(),
                "{expression} {name}"
            );
        }
    }
}

#[test]
fn a_whole_virtual_host_is_granted_with_nothing_left_out() {
    let file = export([".*"; 3]);
    for right in Right::all() {
        let is_granted =
            ["configure", "publish", "consume", "peek", "operate"].contains(&right.word());
        assert_eq!(granted(&file, right), if is_granted { "*" } else { "" });
    }
    assert_eq!(withheld(&file), "");
}

#[test]
fn each_right_stays_within_what_the_user_could_do() {
    let dramatiq = r"^(jobs.*|amq\.default)$";
    // The permissions, then the patterns of publish, consume and operate.
    for (permissions, expected) in [
        (["", "", ""], ["", "", ""]),
        (["^orders.*"; 3], ["orders*", "orders*", ""]),
        (["", ".*", ".*"], ["*", "*", ""]),
        (["", "", ".*"], ["", "*", ""]),
        (["", "^orders", "^orders"], ["orders*", "orders*", ""]),
        // A publisher gets no queue, and a consumer no exchange.
        (["", "^orders", ""], ["orders", "", ""]),
        (["", "", "^orders"], ["", "orders.new", ""]),
        (["", "^(celery|twin)$", ""], ["celery", "", ""]),
        (["", "", "^(jobs|twin)$"], ["", "jobs", ""]),
        // The default exchange reaches every queue, and no other exchange.
        (
            ["", r"^amq\.default$", ""],
            ["jobs old.orders orders.new", "", ""],
        ),
        (
            [dramatiq; 3],
            ["jobs* old.orders orders.new", "jobs*", "jobs*"],
        ),
        (
            ["orders"; 3],
            ["old.orders orders*", "old.orders orders*", ""],
        ),
    ] {
        let file = export(permissions);
        let found =
            [Right::Publish, Right::Consume, Right::Operate].map(|right| granted(&file, right));
        assert_eq!(found, expected, "{permissions:?}");
    }
}

#[test]
fn what_is_withheld_is_listed() {
    for (permissions, expected) in [
        (["", "^orders$", ""], ""),
        (["", "^orders", ""], "a part of `publish`"),
        (["^jobs"; 3], "purging"),
        (["", ".*", ".*"], "purging; adding bindings"),
        (["jobs$", "", ""], "a part of configure `jobs$`"),
        (
            ["", r"^amq\.default$", ""],
            "publishing to any queue through the default exchange",
        ),
    ] {
        let found = withheld(&export(permissions));
        assert_eq!(found.replace(" in namespace `default`", ""), expected);
    }
    let purging = users_of(&export(["^jobs"; 3])).remove(0).withheld.remove(0);
    let remedy = &purging.remedy[0];
    assert_eq!(
        (remedy.right(), remedy.name.as_str()),
        (Right::Operate, "jobs*")
    );
}

#[test]
fn a_prefix_does_not_reach_the_delayed_messages_of_other_exchanges() {
    let built_in = "amq.direct amq.fanout amq.headers amq.match amq.topic";
    assert_eq!(granted(&export([r"^amq\."; 3]), Right::Configure), built_in);
}

#[test]
fn a_topic_permission_takes_its_exchange_out_of_the_patterns() {
    let mut file = export(["^orders"; 3]);
    file["topic_permissions"] =
        json!([{"user": "app", "vhost": "/", "exchange": "orders", "write": "^eu", "read": ".*"}]);
    assert_eq!(granted(&file, Right::Publish), "");
    assert_eq!(granted(&file, Right::Consume), "orders*");
    assert!(withheld(&file).contains("write `^eu` on the topic exchange `orders`"));
    file["permissions"] = export([".*"; 3])["permissions"].clone();
    let published = granted(&file, Right::Publish);
    assert!(
        published.ends_with("amq.topic celery jobs old.orders orders.new twin"),
        "{published}"
    );
}

#[test]
fn only_listed_virtual_hosts_are_granted_and_the_important_rights_come_first() {
    let mut file = export([".*"; 3]);
    let hosts = Vec::from_iter(
        (0..30)
            .map(|n| format!("team-{n}"))
            .chain(["team*".to_owned()]),
    );
    let everything = |vhost: &str| json!({"user": "app", "vhost": vhost, "configure": ".*", "write": ".*", "read": ".*"});
    file["vhosts"] = hosts.iter().map(|name| json!({"name": name})).collect();
    file["permissions"] = hosts
        .iter()
        .map(String::as_str)
        .chain(["unlisted"])
        .map(everything)
        .collect();
    let permissions = users_of(&file).remove(0).request.unwrap().permissions;
    assert_eq!(permissions.len(), PERMISSIONS_MAX);
    assert!(
        permissions
            .iter()
            .all(|one| one.namespace.starts_with("team-"))
    );
    assert_eq!(granted(&file, Right::Consume), ["*"; 30].join(" "));
    for part in ["in `team*`", "in `unlisted`", "some of `operate` in"] {
        assert!(withheld(&file).contains(part), "{part}");
    }
}

#[test]
fn a_hash_is_known_by_its_name_or_its_length() {
    let algorithm = |name: Option<&str>, hash: String| {
        let file =
            json!({"users": [{"name": "app", "password_hash": hash, "hashing_algorithm": name}]});
        match users_of(&file).remove(0).request.ok()?.secret?.kind? {
            Kind::PasswordHash(hash) => Some(hash.algorithm()),
            _ => None,
        }
    };
    let sha512 = Some("rabbit_password_hashing_sha512");
    assert_eq!(algorithm(sha512, hash_of_length(68)), Some(RabbitmqSha512));
    assert_eq!(algorithm(None, hash_of_length(36)), Some(RabbitmqSha256));
    assert_eq!(algorithm(None, hash_of_length(20)), Some(RabbitmqMd5));
    assert_eq!(algorithm(sha512, hash_of_length(36)), None);
    assert_eq!(algorithm(Some("my_plugin"), hash_of_length(36)), None);
    assert_eq!(algorithm(None, String::new()), None);
    assert_eq!(algorithm(None, "not base64".to_owned()), None);
}

#[test]
fn names_limits_and_tags_give_no_more_than_they_did() {
    let hash = hash_of_length(36);
    let users = users_of(&json!({"users": [
        {"name": "a", "password_hash": hash, "tags": "administrator, impersonator", "limits": {"max-connections": 5}},
        {"name": "b", "password_hash": hash, "tags": ["management"], "limits": {"max-connections": -1}},
        {"name": "c", "password_hash": hash, "limits": {"max-connections": 0}},
        {"name": "d:e", "password_hash": hash},
    ]}));
    let limits = users
        .iter()
        .map(|user| Some(user.request.as_ref().ok()?.max_connections));
    assert_eq!(Vec::from_iter(limits), [Some(5), Some(0), None, None]);
    let permissions = &users[0].request.as_ref().unwrap().permissions;
    assert_eq!(
        Vec::from_iter(permissions.iter().map(Permission::right)),
        [Right::Impersonate]
    );
    assert_eq!(users[0].unused_tags, ["administrator"]);
}
