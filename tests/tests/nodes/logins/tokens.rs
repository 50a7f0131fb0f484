//! A closed cluster, and tokens.

use ticketrail_proto::v1::Right;
use ticketrail_server::RawTls;

use super::*;
use crate::support::{Cluster, allow, authorized};

#[tokio::test]
async fn a_closed_cluster_tells_a_stranger_only_that_it_is_healthy() {
    // Its start has asked for the health without a login.
    let cluster = Cluster::start_closed(1).await;
    let stranger = cluster.anonymous();
    let me = who(&stranger.channel(0)).await.unwrap();
    assert_eq!((&*me.user.unwrap().name, me.open), ("anonymous", false));
    let status = stranger
        .cluster(0)
        .get_cluster(v1::GetClusterRequest {})
        .await;
    assert!(refused(status, Reason::NotLoggedIn).contains("ticketrail login"));
    let users = stranger
        .users(0)
        .list_users(v1::ListUsersRequest::default())
        .await;
    assert!(refused(users, Reason::NotLoggedIn).contains("`admin`"));
    assert_eq!(name(&cluster.channel(0)).await, "admin");
}

#[tokio::test]
async fn a_new_user_works_on_every_node_at_once() {
    let cluster = Cluster::start_closed(3).await;
    for round in 0..5 {
        let user = cluster.user(&format!("user {round}"), &[]).await;
        for place in (0..3).rev() {
            assert_eq!(name(&user.channel(place)).await, format!("user {round}"));
        }
    }
}

#[tokio::test]
async fn a_wrong_a_shortened_and_a_foreign_token_have_their_sentences() {
    let cluster = Cluster::start_closed(1).await;
    let token = cluster.user("billing", &[]).await.token;
    let wrong = format!("{}{}", &token[..70], "0".repeat(16));
    for (presented, words) in [
        (wrong.as_str(), "not accepted"),
        (&token[..70], "shortened: it has 70 characters"),
        ("eyJhbGciOi", "not a Ticketrail token"),
    ] {
        let answer = who(&cluster.with_token(presented).channel(0)).await;
        let said = refused(answer, Reason::NotLoggedIn);
        assert!(said.contains(words), "{said}");
        assert!(
            !said.contains("billing") && !said.contains(&token[22..40]),
            "{said}"
        );
    }
}

#[tokio::test]
async fn the_token_of_a_proxy_is_ignored_while_there_are_no_users() {
    let cluster = Cluster::start(1).await;
    let headers = ["Bearer eyJhbGciOi", "Basic cHJveHk6c2VjcmV0", "Negotiate a"];
    let proxied = headers.map(|header| authorized(cluster.anonymous().channel(0), header));
    for channel in &proxied {
        assert_eq!(name(channel).await, "anonymous");
    }
    cluster.user("billing", &[]).await;
    for channel in &proxied {
        refused(who(channel).await, Reason::NotLoggedIn);
    }
}

#[tokio::test]
async fn a_token_ends_at_its_time_in_an_idle_cluster_and_ends_its_stream() {
    let cluster = Cluster::start_closed(1).await;
    let lasting = cluster.user("billing", &[]).await;
    let request = new_secret("billing", Kind::Token(true), None);
    let added = cluster
        .users(0)
        .add_secret(request)
        .await
        .unwrap()
        .into_inner();
    let brief = cluster.with_token(&added.token);
    let watch = v1::WatchClusterRequest::default();
    let mut seen = brief
        .cluster(0)
        .watch_cluster(watch)
        .await
        .unwrap()
        .into_inner();
    let end = v1::EndSecretRequest {
        user: "billing".to_owned(),
        secret_id: added.secret_id,
        after: Some(Duration::from_millis(300).try_into().unwrap()),
    };
    cluster.users(0).end_secret(end).await.unwrap();
    let ends = async {
        while seen.message().await?.is_some() {}
        Ok(())
    };
    let ended = tokio::time::timeout(PATIENCE, ends).await.unwrap();
    refused(ended, Reason::NotLoggedIn);
    let said = refused(who(&brief.channel(0)).await, Reason::NotLoggedIn);
    assert!(said.contains("expired at"), "{said}");
    assert_eq!(name(&lasting.channel(0)).await, "billing");
}

#[tokio::test]
async fn an_open_connection_follows_its_user() {
    let cluster = Cluster::start_closed(1).await;
    let channel = cluster
        .user("billing", &[allow(Right::Watch, "*")])
        .await
        .channel(0);
    assert_eq!(name(&channel).await, "billing");
    cluster
        .update_user("billing", |update| update.disabled = Some(true))
        .await;
    refused(who(&channel).await, Reason::NotLoggedIn);
    cluster
        .update_user("billing", |update| update.disabled = Some(false))
        .await;
    assert_eq!(name(&channel).await, "billing");
    let delete = v1::DeleteUserRequest {
        name: "billing".to_owned(),
    };
    cluster.users(0).delete_user(delete).await.unwrap();
    cluster.user("billing", &[]).await;
    refused(who(&channel).await, Reason::NotLoggedIn);
}

#[tokio::test]
async fn a_user_has_no_more_connections_than_it_may() {
    let cluster = Cluster::start_closed(1).await;
    let billing = cluster.user("billing", &[]).await;
    cluster
        .update_user("billing", |update| update.max_connections = Some(1))
        .await;
    let (first, second) = (billing.channel(0), billing.channel(0));
    assert_eq!(name(&first).await, "billing");
    let said = refused(who(&second).await, Reason::Overloaded);
    assert!(said.contains("--max-connections"), "{said}");
    assert_eq!(name(&first).await, "billing");
    drop(first);
    until("a free place", async || who(&second).await.is_ok()).await;
}

#[tokio::test]
async fn a_secret_in_plain_is_refused_and_told_to_be_changed() {
    // With this setting, loopback counts as any other address.
    let (settings, connector, _) = super::certificates::of_a_new_ca();
    let settings = RawTls {
        plain_loopback: Some(false),
        ..settings
    };
    let cluster = Cluster::start_with_tls(vec![settings], connector).await;
    let token = cluster.user("billing", &[]).await.token;
    let plain = crate::support::channel(&cluster.nodes[0].client_address);
    let answer = who(&authorized(plain.clone(), &format!("Bearer {token}"))).await;
    assert!(refused(answer, Reason::NotLoggedIn).contains("change it now"));
    let another = new_secret("billing", Kind::Token(true), None);
    let answer = UserServiceClient::new(plain).add_secret(another).await;
    refused(answer, Reason::TlsRequired);
}
