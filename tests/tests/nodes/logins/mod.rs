//! Who gets in, and the calls on users. What a user may then do is in `rights_messages`, `rights_names` and `rights_table`.

mod calls;
mod certificates;
mod metrics;
mod passwords;
mod restarts;
mod tokens;

use std::fmt::Debug;
use std::time::Duration;

use ticketrail_proto::error::{Reason, reason_of};
use ticketrail_proto::v1;
use ticketrail_proto::v1::new_secret::Kind;
use ticketrail_proto::v1::user_service_client::UserServiceClient;
use tokio::time::{Instant, sleep};
use tonic::Status;
use tonic::transport::Channel;

use crate::support::PATIENCE;

async fn who(channel: &Channel) -> Result<v1::WhoAmIResponse, Status> {
    let mut users = UserServiceClient::new(channel.clone());
    Ok(users.who_am_i(v1::WhoAmIRequest {}).await?.into_inner())
}

async fn name(channel: &Channel) -> String {
    who(channel).await.unwrap().user.unwrap().name
}

/// The sentence of a refusal, which must have this reason.
#[track_caller]
fn refused<T: Debug>(answer: Result<T, Status>, reason: Reason) -> String {
    let status = answer.unwrap_err();
    assert_eq!(reason_of(&status), Some(reason), "{status:?}");
    status.message().to_owned()
}

fn new_secret(user: &str, kind: Kind, valid_for: Option<Duration>) -> v1::AddSecretRequest {
    v1::AddSecretRequest {
        user: user.to_owned(),
        secret: Some(v1::NewSecret {
            kind: Some(kind),
            valid_for: valid_for.map(|span| span.try_into().unwrap()),
        }),
        end_others_after: None,
    }
}

async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let end = Instant::now() + PATIENCE;
    while !is_so().await {
        assert!(Instant::now() < end, "waited for {what}");
        sleep(Duration::from_millis(20)).await;
    }
}
