//! Logins, while a cluster is closed step by step. Each request goes to the test's own consoles.

mod seeing;
mod sessions;

use serde_json::{Value, json};
use ticketrail_client::proto::new_secret::Kind;
use ticketrail_client::proto::{CreateUserRequest, NewSecret, Permission, Right};
use ticketrail_client::{ANONYMOUS, Client, Login, Publication, QueueSettings};

use super::http::{Answer, HOST, JSON, Served};
use super::{has, until};
use crate::dev::{Dev, base_port};

const PASSWORD: &str = "correct horse";

/// A cluster with the queues `orders` and `salaries`. `alice` has a password, and may publish to `orders`.
struct Cluster {
    admin: Client,
    admin_token: String,
}

/// Asks a console, with a cookie or a token.
struct Browser<'a> {
    console: &'a Served,
    header: String,
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_asks_for_a_login_and_shows_what_that_user_may_see() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::with_nodes(folder.path(), base_port(), 1);
    let anonymous = Client::connect([&dev.endpoints]).await.unwrap();
    let cluster = Cluster::prepare(&anonymous).await;
    // It was started with an administrator's login, which it must not lend.
    let mut console = Served::start(&cluster.admin, "0.0.0.0:0", None).await;

    the_token_stays_until_the_cluster_is_closed(&cluster, &console).await;
    on_loopback_a_console_lends_its_login_for_its_token(&cluster, &anonymous).await;
    seeing::all(&cluster, &console).await;
    sessions::all(&cluster, &mut console).await;
    console.stop().await;
}

async fn the_token_stays_until_the_cluster_is_closed(cluster: &Cluster, console: &Served) {
    let (stranger, script) = (
        Browser::new(console),
        Browser::bearer(console, &console.token),
    );
    let alice = json!({ "user": "alice", "password": PASSWORD });
    assert_eq!(stranger.post("login", alice.clone()).code, 401);
    let as_anonymous = json!({ "state": "without_login", "user": ANONYMOUS });
    until("the console knows who it is", async || {
        script.get("session").json(200)["user"].is_string()
    })
    .await;
    has(&script.get("session").json(200), as_anonymous);
    let mut look = script.get("live");
    look.event(|look| look.to_string().contains("salaries").then_some(()));
    let besides = script.log_in(alice);
    assert_eq!(besides.get("session").json(200)["user"], "alice");

    cluster.admin.delete_user(ANONYMOUS).await.unwrap();
    look.ends();
    for browser in [&stranger, &script] {
        for path in ["live", "history", "console", "users", "nothing"] {
            assert_eq!(browser.get(path).json(401)["reason"], "NOT_LOGGED_IN");
        }
        let shut_out = json!({ "state": "needs_login", "user": null });
        has(&browser.get("session").json(200), shut_out);
    }
    for page in ["GET /queues", "GET /assets/login.js"] {
        assert_eq!(console.ask(page, &[HOST], "").code, 200);
    }
    besides.get("console").json(200);
    besides.post("logout", json!({})).json(200);
}

async fn on_loopback_a_console_lends_its_login_for_its_token(
    cluster: &Cluster,
    anonymous: &Client,
) {
    let lending = Served::start(&cluster.admin, "127.0.0.1:0", None).await;
    let owner = Browser::bearer(&lending, &lending.token);
    owner.get("users").json(200);
    for path in ["users", "session"] {
        assert_eq!(Browser::new(&lending).get(path).code, 401);
    }

    let plain = Served::start(anonymous, "127.0.0.1:0", None).await;
    assert_eq!(plain.token, "");
    assert_eq!(Browser::new(&plain).get("users").code, 401);
    let elsewhere = ["host: console.example", JSON];
    assert_eq!(plain.ask("POST /api/login", &elsewhere, "{}").code, 421);
    users_log_in_through_proxies_and_tunnels(cluster, &plain);
    tokio::join!(lending.stop(), plain.stop());
}

fn users_log_in_through_proxies_and_tunnels(cluster: &Cluster, console: &Served) {
    let secret = json!({ "token": cluster.admin_token }).to_string();
    let cookies = [
        [HOST, "origin: http://mq.example", "ticketrail-page: 1"],
        [
            "host: mq.example",
            "origin: https://mq.example:8443",
            "sec-fetch-site: same-origin",
        ],
        [
            "host: localhost:7491",
            "origin: http://localhost:7491",
            "accept: */*",
        ],
        [
            "host: localhost:7492",
            "origin: http://localhost:7492",
            "accept: */*",
        ],
    ]
    .map(|[host, origin, proof]| {
        let answer = console.ask("POST /api/login", &[host, origin, proof, JSON], &secret);
        assert_eq!(answer.code, 200, "{origin}");
        let cookie = format!(
            "cookie: {}",
            answer.header("set-cookie").split(';').next().unwrap()
        );
        console
            .ask("GET /api/users", &[host, &cookie], "")
            .json(200);
        cookie.split_once('=').unwrap().0.to_owned()
    });
    assert_ne!(cookies[2], cookies[3], "two tunnels share their cookies");
    let token = format!("authorization: bearer {}", cluster.admin_token);
    console
        .ask("GET /api/users", &["host: mq.example", &token], "")
        .json(200);
}

impl Cluster {
    async fn prepare(anonymous: &Client) -> Self {
        for queue in ["orders", "salaries"] {
            let settings = QueueSettings::default();
            anonymous.create_queue(queue, settings).await.unwrap();
            let message = Publication::to_queue(queue, "body");
            anonymous.publish([message]).await.unwrap();
        }
        let admin_token = create(anonymous, "admin", Kind::Token(true), Right::Admin, "").await;
        let password = Kind::Password(PASSWORD.to_owned());
        create(anonymous, "alice", password, Right::Publish, "orders").await;
        let admin = anonymous.with_login(Some(Login::Token(admin_token.clone())));
        Self {
            admin: admin.unwrap(),
            admin_token,
        }
    }
}

/// Creates a user with one permission, and returns its token if it has one.
async fn create(client: &Client, user: &str, secret: Kind, right: Right, name: &str) -> String {
    let request = CreateUserRequest {
        name: user.to_owned(),
        permissions: vec![Permission {
            right: right.into(),
            name: name.to_owned(),
            ..Permission::default()
        }],
        secret: Some(NewSecret {
            kind: Some(secret),
            valid_for: None,
        }),
        ..CreateUserRequest::default()
    };
    client.create_user(request).await.unwrap().token
}

impl<'a> Browser<'a> {
    fn new(console: &'a Served) -> Self {
        let header = "accept: */*".to_owned();
        Self { console, header }
    }

    fn bearer(console: &'a Served, token: &str) -> Self {
        let header = format!("authorization: Bearer {token}");
        Self { console, header }
    }

    fn of_alice(console: &'a Served) -> Self {
        Self::new(console).log_in(json!({ "user": "alice", "password": PASSWORD }))
    }

    /// A browser that has only the cookie of the new session.
    fn log_in(&self, secret: Value) -> Self {
        let answer = self.post("login", secret);
        let set = answer.header("set-cookie").to_owned();
        answer.json(200);
        let (cookie, rules) = set.split_once("; ").unwrap();
        assert_eq!(rules, "Path=/; HttpOnly; SameSite=Lax");
        Self {
            console: self.console,
            header: format!("cookie: {cookie}"),
        }
    }

    fn get(&self, path: &str) -> Answer {
        let line = format!("GET /api/{path}");
        self.console.ask(&line, &[HOST, &self.header], "")
    }

    fn post(&self, path: &str, body: Value) -> Answer {
        let (line, headers) = (format!("POST /api/{path}"), [HOST, JSON, &self.header]);
        self.console.ask(&line, &headers, &body.to_string())
    }
}
