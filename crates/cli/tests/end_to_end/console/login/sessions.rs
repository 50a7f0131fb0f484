//! How sessions begin and end, and what others can do to them.

use std::net::Ipv4Addr;

use serde_json::json;
use ticketrail_client::prost_types::Duration;
use ticketrail_client::proto::new_secret::Kind;
use ticketrail_client::proto::{AddSecretRequest, NewSecret, Right};

use super::{Browser, Cluster, PASSWORD, create};
use crate::console::http::{HOST, JSON, Served};

pub(super) async fn all(cluster: &Cluster, console: &mut Served) {
    a_page_of_another_site_can_do_nothing_in_a_session(cluster, console).await;
    a_logout_ends_its_session_and_no_other(console);
    a_session_ends_with_its_secret(cluster, console).await;
    a_wrong_login_gets_a_sentence_and_no_cookie(cluster, console);
    a_guesser_is_slowed_and_locks_nobody_out(console);
}

/// The browser sends the cookie with all of these.
async fn a_page_of_another_site_can_do_nothing_in_a_session(cluster: &Cluster, console: &Served) {
    let secret = json!({ "token": cluster.admin_token });
    let cookie = Browser::new(console).log_in(secret.clone()).header;
    let orders = json!({ "namespace": "default", "queue": "orders" });
    for (path, body) in [
        ("queue/purge", orders),
        ("logout", json!({})),
        ("login", secret),
    ] {
        let (line, body) = (format!("POST /api/{path}"), body.to_string());
        for from in [
            "origin: http://localhost:3000",
            "sec-fetch-site: cross-site",
        ] {
            let answer = console.ask(&line, &[HOST, JSON, &cookie, from], &body);
            assert_eq!((answer.code, answer.header("set-cookie")), (403, ""));
        }
        let form = [HOST, &cookie, "content-type: text/plain"];
        assert_eq!(console.ask(&line, &form, &body).code, 415);
    }
    let link = [HOST, &cookie, "sec-fetch-site: cross-site"];
    for path in ["session", "live", "users", "playground"] {
        assert_eq!(
            console.ask(&format!("GET /api/{path}"), &link, "").code,
            403
        );
    }
    assert_eq!(console.ask("GET /queues", &link, "").code, 200);
    assert_eq!(
        console.ask("GET /api/users", &[HOST, &cookie], "").code,
        200
    );
    assert_eq!(cluster.admin.queue_stats("orders").await.unwrap().ready, 1);
}

fn a_logout_ends_its_session_and_no_other(console: &Served) {
    let (leaving, staying) = (Browser::of_alice(console), Browser::of_alice(console));
    assert_ne!(leaving.header, staying.header);
    let (ending, mut going_on) = (leaving.get("live"), staying.get("live"));
    let out = leaving.post("logout", json!({}));
    assert!(out.header("set-cookie").ends_with("Max-Age=0"));
    ending.ends();
    assert_eq!(leaving.get("console").json(401)["reason"], "NOT_LOGGED_IN");
    assert_eq!(leaving.get("session").json(200)["state"], "over");
    let now = staying.get("live").event(|look| look["version"].as_u64());
    going_on.event(|look| look["version"].as_u64().filter(|later| *later > now));
    staying.post("logout", json!({})).json(200);
}

async fn a_session_ends_with_its_secret(cluster: &Cluster, console: &Served) {
    let old = create(&cluster.admin, "bob", Kind::Token(true), Right::Watch, "*").await;
    let browser = Browser::new(console).log_in(json!({ "token": old }));
    let script = Browser::bearer(console, &old);
    let looks = [browser.get("live"), script.get("live")];
    assert_eq!(looks.each_ref().map(|look| look.code), [200, 200]);
    let rotation = AddSecretRequest {
        user: "bob".to_owned(),
        secret: Some(NewSecret {
            kind: Some(Kind::Token(true)),
            valid_for: None,
        }),
        end_others_after: Some(Duration::default()),
    };
    let new = cluster.admin.add_secret(rotation).await.unwrap().token;
    looks.into_iter().for_each(|look| look.ends());
    for former in [browser, script] {
        assert_eq!(former.get("history").json(401)["reason"], "NOT_LOGGED_IN");
    }
    let mut look = Browser::bearer(console, &new).get("live");
    look.event(|look| look["queues"][0].is_object().then_some(()));
}

fn a_wrong_login_gets_a_sentence_and_no_cookie(cluster: &Cluster, console: &Served) {
    let shortened = &cluster.admin_token[..cluster.admin_token.len() - 1];
    for given in [
        json!({}),
        json!({ "user": "alice" }),
        json!({ "user": "alice", "password": PASSWORD, "token": cluster.admin_token }),
        json!({ "user": "a".repeat(129), "password": PASSWORD }),
        json!({ "user": "nobody", "password": PASSWORD }),
        json!({ "user": "anonymous", "password": PASSWORD }),
        json!({ "token": shortened }),
        json!({ "token": "two\nlines" }),
        json!({ "token": console.token }),
    ] {
        let answer = Browser::new(console).post("login", given.clone());
        let code = answer.code;
        assert!([400, 401].contains(&code), "{given}: {code}");
        assert_eq!(answer.header("set-cookie"), "", "{given}");
        let sentence = answer.json(code)["message"].as_str().unwrap().to_owned();
        assert!(
            !sentence.contains(PASSWORD) && !sentence.contains(shortened),
            "{sentence}"
        );
    }
}

fn a_guesser_is_slowed_and_locks_nobody_out(console: &mut Served) {
    console.from = Some(Ipv4Addr::new(127, 0, 0, 2));
    let guess = json!({ "user": "alice", "password": "wrong horse" });
    let mut answers = (0..20).map(|_| Browser::new(console).post("login", guess.clone()));
    let paused = answers.find(|answer| answer.code != 401).expect("a pause");
    assert_eq!(paused.json(429)["reason"], "TOO_MANY_LOGINS");
    console.from = None;
    Browser::of_alice(console).get("console").json(200);
}
