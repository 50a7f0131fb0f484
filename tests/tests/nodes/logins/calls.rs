//! The calls of `UserService`.

use ticketrail_proto::v1::Right;

use super::*;
use crate::streams::{Consume, open};
use crate::support::{Cluster, PATIENCE, allow, allow_in, item};

#[tokio::test]
async fn nobody_locks_himself_or_the_cluster_out() {
    let cluster = Cluster::start(1).await;
    let delete = |name: &str| v1::DeleteUserRequest {
        name: name.to_owned(),
    };
    let ada = cluster.user("ada", &[allow(Right::Admin, "")]).await;
    let answer = cluster.users(0).delete_user(delete("anonymous")).await;
    refused(answer, Reason::WouldLockOut);
    let weaken = v1::UpdateUserRequest {
        name: "anonymous".to_owned(),
        disallow: vec![allow(Right::Admin, "")],
        ..Default::default()
    };
    refused(
        cluster.users(0).update_user(weaken.clone()).await,
        Reason::WouldLockOut,
    );
    ada.users(0).update_user(weaken).await.unwrap();
    refused(
        ada.users(0).delete_user(delete("ada")).await,
        Reason::LastAdmin,
    );
}

#[tokio::test]
async fn wrong_input_is_named_and_makes_no_user() {
    let cluster = Cluster::start_closed(1).await;
    let user = |name: &str, permissions: Vec<v1::Permission>, kind| v1::CreateUserRequest {
        name: name.to_owned(),
        permissions,
        secret: new_secret(name, kind, None).secret,
        ..Default::default()
    };
    let with = |permission| user("a", vec![permission], Kind::Token(true));
    for (request, field) in [
        (user("a:b", vec![], Kind::Token(true)), "name"),
        (user("a", vec![], Kind::Token(false)), "secret"),
        (
            user("a", vec![], Kind::Password("short".to_owned())),
            "secret.password",
        ),
        (with(allow(Right::Unspecified, "a")), "permissions[0].right"),
        (with(allow(Right::Publish, "")), "permissions[0].name"),
        (
            with(allow_in("shop", Right::Admin, "")),
            "permissions[0].namespace",
        ),
    ] {
        let said = refused(
            cluster.users(0).create_user(request).await,
            Reason::InvalidField,
        );
        assert!(said.contains(field), "{said}");
    }
    let mut request = v1::ListUsersRequest {
        page_size: Some(1),
        page_token: String::new(),
    };
    for (name, is_last) in [("admin", false), ("anonymous", true)] {
        let page = cluster
            .users(0)
            .list_users(request.clone())
            .await
            .unwrap()
            .into_inner();
        assert_eq!(
            (&*page.users[0].name, page.next_page_token.is_empty()),
            (name, is_last)
        );
        request.page_token = page.next_page_token;
    }
}

#[tokio::test]
async fn the_audit_log_has_each_change_of_a_user_and_no_secret() {
    let cluster = Cluster::start_closed(1).await;
    let billing = cluster.user("billing", &[]).await;
    for _ in 0..2 {
        cluster
            .allow("billing", &[allow(Right::Publish, "orders*")])
            .await;
    }
    let mut request = v1::ListAuditEntriesRequest {
        name: "bill*".to_owned(),
        page_size: Some(1),
        ..Default::default()
    };
    for (action, words, is_last) in [
        ("UpdateUser", "allowed publish `orders*`", false),
        ("CreateUser", "with token", true),
    ] {
        let page = cluster.users(0).list_audit_entries(request.clone()).await;
        let page = page.unwrap().into_inner();
        let entry = &page.entries[0];
        assert_eq!((&*entry.user, &*entry.action), ("admin", action));
        assert!(
            entry.detail.contains(words) && entry.address.starts_with("127.0.0.1:"),
            "{entry:?}"
        );
        assert!(!entry.detail.contains(&billing.token[22..40]));
        assert_eq!(page.next_page_token.is_empty(), is_last);
        request.page_token = page.next_page_token;
    }
}

#[tokio::test]
async fn an_explanation_names_the_permission_that_allows_or_the_nearest_one() {
    let cluster = Cluster::start_closed(1).await;
    let rights = [
        allow(Right::Consume, "invoices"),
        allow(Right::Publish, "orders*"),
    ];
    cluster.user("billing", &rights).await;
    for (name, allowed) in [("orders.new", true), ("order", false)] {
        let request = v1::ExplainAccessRequest {
            user: "billing".to_owned(),
            wanted: Some(allow(Right::Publish, name)),
        };
        let answer = cluster
            .users(0)
            .explain_access(request)
            .await
            .unwrap()
            .into_inner();
        assert_eq!(
            (answer.allowed, &*answer.permission.unwrap().name),
            (allowed, "orders*")
        );
    }
}

#[tokio::test]
async fn a_node_tells_which_secrets_are_used_what_anonymous_does_and_who_is_refused() {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    let billing = cluster.user("billing", &[]).await;
    let publish = v1::PublishRequest {
        items: vec![item("orders", "x")],
        ..Default::default()
    };
    cluster.publisher(0).publish(publish).await.unwrap();
    for _ in 0..2 {
        let answer = billing
            .users(0)
            .list_users(v1::ListUsersRequest::default())
            .await;
        refused(answer, Reason::NotAllowed);
    }
    let request = v1::GetLoginActivityRequest::default();
    let seen = cluster
        .users(0)
        .get_login_activity(request)
        .await
        .unwrap()
        .into_inner();
    assert_eq!(
        (&*seen.secret_uses[0].user, &*seen.secret_uses[0].host),
        ("billing", "127.0.0.1")
    );
    assert_eq!(
        (&*seen.refusals[0].user, seen.refusals[0].count),
        ("billing", 2)
    );
    let wanted = Some(allow_in("default", Right::Publish, "orders"));
    assert!(
        seen.anonymous_uses.iter().any(|used| used.wanted == wanted),
        "{seen:?}"
    );
}

#[tokio::test]
async fn a_consumer_from_before_the_first_user_is_among_those_without_a_login() {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    let _stream = Consume::open_on(cluster.channel(0), open(1)).await.unwrap();
    cluster.user("billing", &[]).await;
    let wanted = Some(allow_in("default", Right::Consume, "orders"));
    let is_listed = async || {
        let request = v1::GetLoginActivityRequest::default();
        let seen = cluster.users(0).get_login_activity(request).await.unwrap();
        let uses = &seen.get_ref().anonymous_uses;
        uses.iter().any(|used| used.wanted == wanted)
    };
    let listed = async { while !is_listed().await {} };
    tokio::time::timeout(PATIENCE, listed).await.unwrap();
}
