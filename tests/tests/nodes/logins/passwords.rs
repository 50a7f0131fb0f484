//! Passwords, and what happens after wrong ones.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures::future::join_all;

use super::*;
use crate::support::{Cluster, authorized};

const PASSWORD: &str = "correct horse";

fn with_password(cluster: &Cluster, user: &str, password: &str) -> Channel {
    let pair = STANDARD.encode(format!("{user}:{password}"));
    authorized(cluster.anonymous().channel(0), &format!("Basic {pair}"))
}

async fn with_alice() -> Cluster {
    let cluster = Cluster::start_closed(1).await;
    let password = Kind::Password(PASSWORD.to_owned());
    cluster.user_with("alice", &[], password).await;
    cluster
}

#[tokio::test]
async fn a_wrong_password_an_unknown_user_and_a_disabled_one_get_the_same_answer() {
    let cluster = with_alice().await;
    assert_eq!(
        name(&with_password(&cluster, "alice", PASSWORD)).await,
        "alice"
    );
    let said = async |user: &str, password: &str| {
        let answer = who(&with_password(&cluster, user, password)).await;
        refused(answer, Reason::NotLoggedIn)
    };
    let wrong = said("alice", "incorrect horse").await;
    assert_eq!(said("bob", PASSWORD).await, wrong);
    cluster
        .update_user("alice", |update| update.disabled = Some(true))
        .await;
    assert_eq!(said("alice", PASSWORD).await, wrong);
}

#[tokio::test]
async fn many_wrong_passwords_are_paused_and_who_is_logged_in_notices_nothing() {
    let cluster = with_alice().await;
    let logged_in = with_password(&cluster, "alice", PASSWORD);
    assert_eq!(name(&logged_in).await, "alice");
    let mistyped = with_password(&cluster, "alice", "incorrect horse");
    let answers = join_all((0..30).map(|_| who(&mistyped))).await;
    let is_paused = |answer: &Result<_, Status>| {
        let status = answer.as_ref().unwrap_err();
        status.message().contains("too many wrong passwords")
    };
    assert!(answers.iter().any(is_paused), "{answers:?}");
    assert_eq!(name(&logged_in).await, "alice");
    assert_eq!(name(&cluster.channel(0)).await, "admin");
    let again = with_password(&cluster, "alice", PASSWORD);
    until("the end of the pause", async || who(&again).await.is_ok()).await;
}

#[tokio::test]
async fn many_connections_with_the_right_password_all_get_in() {
    let cluster = with_alice().await;
    let channels = Vec::from_iter((0..40).map(|_| with_password(&cluster, "alice", PASSWORD)));
    assert_eq!(join_all(channels.iter().map(name)).await, ["alice"; 40]);
}

#[tokio::test]
async fn a_password_gives_its_user_a_brief_token_and_a_new_password_and_no_more() {
    let cluster = with_alice().await;
    let mut alice = UserServiceClient::new(with_password(&cluster, "alice", PASSWORD));
    let days = |days: u64| Some(Duration::from_secs(days * 86_400));
    for request in [
        new_secret("alice", Kind::Token(true), None),
        new_secret("alice", Kind::Token(true), days(31)),
        new_secret("admin", Kind::Token(true), days(1)),
        new_secret("alice", Kind::CertificateName("a".to_owned()), days(1)),
    ] {
        refused(alice.add_secret(request).await, Reason::NotAllowed);
    }
    let brief = new_secret("alice", Kind::Token(true), days(30));
    let added = alice.add_secret(brief.clone()).await.unwrap().into_inner();
    assert_eq!(
        name(&with_password(&cluster, "", &added.token)).await,
        "alice"
    );
    let mut by_token = cluster.with_token(&added.token).users(0);
    refused(by_token.add_secret(brief).await, Reason::NotAllowed);
    let log_out = v1::EndSecretRequest {
        user: "alice".to_owned(),
        secret_id: added.secret_id,
        after: None,
    };
    by_token.end_secret(log_out).await.unwrap();
    refused(
        by_token.who_am_i(v1::WhoAmIRequest {}).await,
        Reason::NotLoggedIn,
    );

    let replace = v1::AddSecretRequest {
        end_others_after: Some(prost_types::Duration::default()),
        ..new_secret("alice", Kind::Password("battery staple".to_owned()), None)
    };
    alice.add_secret(replace).await.unwrap();
    refused(
        alice.who_am_i(v1::WhoAmIRequest {}).await,
        Reason::NotLoggedIn,
    );
    let renewed = with_password(&cluster, "alice", "battery staple");
    assert_eq!(name(&renewed).await, "alice");
}

#[tokio::test]
async fn a_password_with_an_end_gives_its_user_nothing_that_lasts_longer() {
    const HOUR: Duration = Duration::from_secs(3_600);
    let cluster = Cluster::start_closed(1).await;
    cluster.user("guest", &[]).await;
    let brief = new_secret("guest", Kind::Password(PASSWORD.to_owned()), Some(HOUR));
    let end_of = |added: tonic::Response<v1::AddSecretResponse>| {
        let newest = added.into_inner().user.unwrap().secrets.pop().unwrap();
        newest.ends_at.unwrap().seconds
    };
    let end = end_of(cluster.users(0).add_secret(brief).await.unwrap());
    let mut guest = UserServiceClient::new(with_password(&cluster, "guest", PASSWORD));
    for request in [
        new_secret("guest", Kind::Token(true), Some(24 * HOUR)),
        new_secret("guest", Kind::Password("battery staple".to_owned()), None),
    ] {
        let own = end_of(guest.add_secret(request).await.unwrap());
        assert!(own.abs_diff(end) <= PATIENCE.as_secs(), "{own}, {end}");
    }
}
