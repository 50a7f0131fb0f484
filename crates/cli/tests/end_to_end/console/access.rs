//! Access control. Host names are only header values here: each request goes to the test's own console.

use serde_json::json;
use ticketrail_console::NodeOrder;
use tokio::sync::mpsc;

use super::http::{HOST, JSON, Served};
use super::{Shop, has};

pub(super) async fn all(shop: &Shop) {
    other_pages_change_and_read_nothing(shop).await;
    behind_a_proxy_only_its_own_pages_change_something(shop);
    each_answer_tells_the_browser_what_is_allowed(shop);
    where_others_reach_it_only_its_own_token_lets_in(shop).await;
    nodes_are_stopped_only_where_somebody_can(shop).await;
}

async fn other_pages_change_and_read_nothing(shop: &Shop) {
    let before = shop.ready("orders").await;
    let orders = json!({ "namespace": "shop", "queue": "orders" }).to_string();
    let purge = |headers: &[&str]| shop.console.ask("POST /api/queue/purge", headers, &orders);
    for from in [
        "origin: http://localhost:3000",
        "origin: http://localhost.example",
        "origin: http://notlocalhost",
        "origin: http://localhos",
        "origin: null",
        "sec-fetch-site: same-site",
    ] {
        assert_eq!(purge(&[HOST, JSON, from]).code, 403, "{from}");
    }
    for host in [
        "localhost.example",
        "notlocalhost",
        "127.example",
        "192.0.2.1",
        "[::12]",
    ] {
        assert_eq!(purge(&[&format!("host: {host}"), JSON]).code, 421, "{host}");
    }
    let plain = purge(&[HOST, "content-type: text/plain; application/json"]);
    assert_eq!(plain.json(415)["reason"], "NOT_ALLOWED");
    for path in ["messages", "live", "playground", "letters/summary"] {
        let headers = [HOST, "sec-fetch-site: cross-site"];
        let read = shop.console.ask(&format!("GET /api/{path}"), &headers, "");
        assert_eq!(read.code, 403, "{path}");
    }
    assert_eq!(shop.ready("orders").await, before);
}

/// As nginx does by default, the proxy has replaced `Host`.
fn behind_a_proxy_only_its_own_pages_change_something(shop: &Shop) {
    let orders = json!({ "namespace": "shop", "queue": "orders" }).to_string();
    for (origin, proof, code) in [
        ("https://mq.example", "sec-fetch-site: same-origin", 200),
        ("http://localhost:8080", "sec-fetch-site: same-origin", 200),
        ("http://192.0.2.1:8080", "ticketrail-page: 1", 200),
        ("http://192.0.2.1:8080", "accept: */*", 403),
        ("https://wiki.example", "sec-fetch-site: same-site", 403),
        (
            "https://wiki.example",
            "x-forwarded-host: wiki.example",
            403,
        ),
        ("null", "ticketrail-page: 1", 403),
        // Any site can let its name lead to the proxy.
        ("http://192.0.2.1.example", "ticketrail-page: 1", 403),
    ] {
        let headers = [HOST, JSON, &format!("origin: {origin}"), proof];
        let answer = shop
            .console
            .ask("POST /api/queue/resume", &headers, &orders);
        assert_eq!(answer.code, code, "{origin}, {proof}");
    }
    let by_name = ["host: mq.example", "sec-fetch-site: same-origin"];
    assert_eq!(shop.console.ask("GET /", &by_name, "").code, 421);
    let events = shop.console.get("live", &json!({}));
    assert_eq!(events.header("x-accel-buffering"), "no");
}

fn each_answer_tells_the_browser_what_is_allowed(shop: &Shop) {
    for (line, code, cache) in [
        ("GET /", 200, "no-cache"),
        ("GET /api/console", 200, "no-store"),
        ("GET /api/nothing", 404, "no-store"),
        ("GET /api/queue/purge", 405, "no-store"),
        ("POST /api/publish", 415, "no-store"),
    ] {
        let answer = shop.console.ask(line, &[HOST], "");
        assert_eq!((answer.code, answer.header("cache-control")), (code, cache));
        assert_eq!(answer.header("x-content-type-options"), "nosniff");
        assert_eq!(answer.header("referrer-policy"), "no-referrer");
        let policy = answer.header("content-security-policy");
        for part in [
            "default-src 'none';",
            "script-src 'self';",
            "frame-ancestors 'none'",
        ] {
            assert!(policy.contains(part), "{line}: {policy}");
        }
    }
    // More connections than the console allows at a time, so each must free its slot.
    for _ in 0..520 {
        shop.get("console", json!({}));
    }
}

async fn where_others_reach_it_only_its_own_token_lets_in(shop: &Shop) {
    let one = Served::start(&shop.client, "0.0.0.0:0", None).await;
    let other = Served::start(&shop.client, "0.0.0.0:0", None).await;
    assert_eq!(one.token.len(), 32);
    let enter = |console: &Served, token: &str| {
        console.ask(&format!("GET /cluster?token={token}"), &[HOST], "")
    };
    let with = |header: &str| one.ask("GET /api/console", &[HOST, header], "").code;
    let longer = format!("{}0", one.token);
    let another_end = format!("{}x", &one.token[..31]);
    let another_start = format!("x{}", &one.token[1..]);
    for wrong in [
        "",
        &one.token[..31],
        &longer,
        &another_end,
        &another_start,
        &other.token,
    ] {
        assert_eq!(enter(&one, wrong).code, 401);
        assert_eq!(with(&format!("authorization: Bearer {wrong}")), 401);
    }
    assert_eq!(one.post("queue/purge", &json!({})).code, 401);
    assert_eq!(with(&format!("authorization: Bearer {}", one.token)), 200);
    assert_eq!(with(&format!("authorization: bearer  {}", one.token)), 200);

    let [own, others] = [&one, &other].map(|console| {
        let entered = enter(console, &console.token);
        assert_eq!(
            (entered.code, entered.header("location")),
            (303, "/cluster")
        );
        let (cookie, rules) = entered.header("set-cookie").split_once("; ").unwrap();
        assert_eq!(rules, "Path=/; HttpOnly; SameSite=Strict");
        cookie.to_owned()
    });
    let link = format!("GET /search?q=a%20b&token={}", one.token);
    assert_eq!(
        one.ask(&link, &[HOST], "").header("location"),
        "/search?q=a%20b"
    );
    // Without the cookie a browser gets the empty page, and neither its scripts nor any figure.
    for (path, kind) in [
        ("/cluster", "text/html"),
        ("/api/console", "application/json"),
    ] {
        let answer = one.ask(&format!("GET {path}"), &[HOST, "accept: text/html"], "");
        assert_eq!((answer.code, answer.header("set-cookie")), (401, ""));
        assert!(answer.header("content-type").starts_with(kind), "{path}");
    }
    assert_eq!(one.ask("GET /assets/app.js", &[HOST], "").code, 401);
    // A browser brings the cookies of both, also when another page asks.
    let both = format!("cookie: {others}; {own}");
    assert_eq!(with(&both), 200);
    assert_eq!(
        with(&format!("cookie: a=b\r\ncookie: city=Zürich; {own}")),
        200
    );
    assert_eq!(with(&format!("cookie: {others}")), 401);
    let headers = [HOST, JSON, &both, "origin: http://localhost:3000"];
    assert_eq!(one.ask("POST /api/queue/purge", &headers, "{}").code, 403);
    tokio::join!(one.stop(), other.stop());
}

async fn nodes_are_stopped_only_where_somebody_can(shop: &Shop) {
    let order = |start: bool| json!({ "node": 2, "start": start });
    assert_eq!(
        shop.answered(409, "node", order(false))["reason"],
        "NO_SUCH_POWER"
    );
    let (orders, mut taken) = mpsc::channel::<NodeOrder>(1);
    tokio::spawn(async move {
        while let Some(order) = taken.recv().await {
            let outcome = match order.start {
                true => Err(format!("node {} runs", order.node_id)),
                false => Ok(()),
            };
            order.done.send(outcome).unwrap();
        }
    });
    let console = Served::start(&shop.client, "127.0.0.1:0", Some(orders)).await;
    let about = console.get("console", &json!({})).json(200);
    has(&about, json!({ "namespace": "shop", "starts_nodes": true }));
    console.post("node", &order(false)).json(200);
    assert_eq!(
        console.post("node", &order(true)).json(409)["message"],
        "node 2 runs"
    );
    console.stop().await;
}
