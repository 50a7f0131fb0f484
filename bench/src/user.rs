//! Closes a cluster of Ticketrail, and keeps the token of the user that the loads run as. The token lives only in this process.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use ticketrail_client::proto::new_secret::Kind;
use ticketrail_client::proto::{CreateUserRequest, NewSecret, Permission, Right};
use ticketrail_client::{ANONYMOUS, Client, Login, Reason};

/// The queues of the loads that the user runs.
const PATTERNS: [&str; 2] = ["flow*", "sync*"];
/// `operate` only purges a queue after its load.
const RIGHTS: [Right; 4] = [
    Right::Publish,
    Right::Consume,
    Right::Configure,
    Right::Operate,
];
/// A new cluster knows users a moment after it serves.
const UPGRADED_WITHIN: Duration = Duration::from_secs(30);

static LOGIN: Mutex<Option<Login>> = Mutex::new(None);

/// None while the running cluster is open.
pub(crate) fn login() -> Option<Login> {
    LOGIN.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

/// For new servers.
pub(crate) fn forget() {
    *LOGIN.lock().unwrap_or_else(PoisonError::into_inner) = None;
}

/// Afterwards a load without the login fails, and is not measured as a user's.
pub(crate) async fn close(endpoints: &[String]) -> Result<()> {
    let anonymous = Client::connect(endpoints).await?;
    let admin = create(&anonymous, "admin", vec![permission(Right::Admin, "")]).await?;
    let admin = anonymous.with_login(Some(admin))?;
    let on = |pattern| RIGHTS.map(|right| permission(right, pattern));
    let user = create(&admin, "bench", PATTERNS.into_iter().flat_map(on).collect()).await?;
    admin.delete_user(ANONYMOUS).await?;
    ensure!(!admin.who_am_i().await?.open, "the cluster is still open");
    *LOGIN.lock().unwrap_or_else(PoisonError::into_inner) = Some(user);
    Ok(())
}

async fn create(client: &Client, name: &str, permissions: Vec<Permission>) -> Result<Login> {
    let request = CreateUserRequest {
        name: name.to_owned(),
        permissions,
        secret: Some(NewSecret {
            kind: Some(Kind::Token(true)),
            valid_for: None,
        }),
        ..CreateUserRequest::default()
    };
    let begun = Instant::now();
    loop {
        match client.create_user(request.clone()).await {
            Err(error) if error.is(Reason::NotYet) && begun.elapsed() < UPGRADED_WITHIN => {
                tokio::time::sleep(Duration::from_millis(250)).await;
            }
            created => return Ok(Login::Token(created?.token)),
        }
    }
}

fn permission(right: Right, name: &str) -> Permission {
    Permission {
        right: right.into(),
        name: name.to_owned(),
        ..Permission::default()
    }
}
