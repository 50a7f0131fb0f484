//! A closed cluster: the login, the pages of a user with one right, and those of an administrator.

use tempfile::TempDir;
use ticketrail_client::proto::new_secret::Kind;
use ticketrail_client::proto::{
    CreateUserRequest, NewSecret, Permission, Right, UpdateUserRequest,
};
use ticketrail_client::{ANONYMOUS, Client, Login, QueueSettings};

use super::MARKUP;
use super::browser::{Browser, ENTER, Kit};
use crate::docs::dev::Dev;

const PASSWORD: &str = "correct horse";
const MAY_PURGE: &str = "[...document.querySelectorAll('button')].some((one) => one.textContent === 'Purge…' && !one.disabled)";

/// It has a cluster of its own, because the other stories need an open one.
pub(super) async fn all(kit: &Kit) {
    let folder = TempDir::new().unwrap();
    let dev = Dev::start(folder.path(), &["--nodes", "1"]).await;
    let endpoints = dev.endpoints();
    let open = Client::connect(endpoints.split(',').take(1)).await.unwrap();
    for queue in ["orders", "salaries"] {
        let settings = QueueSettings::default();
        open.create_queue(queue, settings).await.unwrap();
    }
    let token = create(&open, "admin", Kind::Token(true), on(Right::Admin, "")).await;
    let password = Kind::Password(PASSWORD.to_owned());
    create(&open, "alice", password, on(Right::Publish, "orders")).await;
    let admin = open.with_login(Some(Login::Token(token.clone()))).unwrap();

    let browser = Browser::open(kit, &dev.console()).await;
    browser.says("salaries").await;
    admin.delete_user(ANONYMOUS).await.unwrap();
    browser.says("requires authentication").await;
    a_user_sees_and_does_what_she_may(&browser, &admin).await;
    an_administrator_sees_users_and_what_they_did(&browser, &token).await;
    pages_begin_in_the_users_namespace_and_claim_nothing_while_they_load(&browser, &admin).await;
    browser.close().await;
}

async fn pages_begin_in_the_users_namespace_and_claim_nothing_while_they_load(
    browser: &Browser,
    admin: &Client,
) {
    admin.create_namespace("bank").await.unwrap();
    let (bank, settings) = (admin.with_namespace("bank"), QueueSettings::default());
    bank.create_queue("transfers", settings).await.unwrap();
    let permission = Permission {
        namespace: "bank".to_owned(),
        ..on(Right::Watch, "*")
    };
    let token = create(admin, "teller", Kind::Token(true), permission).await;
    let note_all_frames = "window.shown = ''; new MutationObserver(() => { shown += document.body?.textContent; })\
        .observe(document, { subtree: true, childList: true })";
    browser.before_each_page(note_all_frames).await;
    // A login stays on the page at which it was asked for.
    browser.click("Overview").await;
    browser.click("Log out").await;
    browser.says("Or with a token").await;
    browser.write("Token", &token).await;
    browser.click("Log in with the token").await;
    browser.says("transfers").await;
    browser
        .is("document.querySelector('.map')?.textContent.includes('transfers') ?? false")
        .await;
    browser
        .is("shown.includes('dead letters…') && !/no queue/i.test(shown)")
        .await;
}

async fn a_user_sees_and_does_what_she_may(browser: &Browser, admin: &Client) {
    browser.is_accessible("the login").await;
    browser.write("User", "alice").await;
    browser.write("Password", "wrong horse").await;
    browser.press(ENTER).await;
    browser
        .is("document.querySelector('.failure .bad') !== null")
        .await;
    browser.write("Password", PASSWORD).await;
    browser.click("Log in with the password").await;
    browser.says("orders").await;
    let text = browser.text().await;
    for unseen in ["salaries", "Users", "Playground"] {
        assert!(!text.contains(unseen), "{text}");
    }
    assert_eq!(browser.ask("document.cookie").await, "");

    browser.go("/queues/default/orders").await;
    browser.says("needs the permission operate on orders").await;
    browser.says("needs the permission peek on orders").await;
    assert_eq!(browser.ask(MAY_PURGE).await, false);
    let more = UpdateUserRequest {
        name: "alice".to_owned(),
        allow: vec![on(Right::Operate, "ord*")],
        ..UpdateUserRequest::default()
    };
    admin.update_user(more).await.unwrap();
    browser.is(MAY_PURGE).await;

    browser.go("/queues/default/salaries").await;
    browser.says("user allow alice watch salaries").await;
    browser.click("Log out").await;
}

async fn an_administrator_sees_users_and_what_they_did(browser: &Browser, token: &str) {
    browser.says("Or with a token").await;
    browser.write("Token", token).await;
    browser.click("Log in with the token").await;
    browser.says("salaries").await;
    browser.click("Users").await;
    browser.says("last used at").await;
    browser.says(MARKUP).await;
    browser.is_accessible("the users").await;
    browser.click("See the audit log").await;
    browser.says("CreateUser").await;
    browser.says("watch salaries in default").await;
    browser.is_accessible("the audit log").await;
    browser.write("By the user", "alice").await;
    browser.click("Show the entries").await;
    browser.says("No entry matches.").await;
}

fn on(right: Right, name: &str) -> Permission {
    Permission {
        right: right.into(),
        name: name.to_owned(),
        ..Permission::default()
    }
}

/// Tells its token, if it has one.
async fn create(client: &Client, name: &str, secret: Kind, permission: Permission) -> String {
    let request = CreateUserRequest {
        name: name.to_owned(),
        description: MARKUP.to_owned(),
        permissions: vec![permission],
        secret: Some(NewSecret {
            kind: Some(secret),
            valid_for: None,
        }),
        ..CreateUserRequest::default()
    };
    client.create_user(request).await.unwrap().token
}
