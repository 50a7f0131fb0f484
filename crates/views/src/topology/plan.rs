//! Plans and applies the changes that make a namespace match a declared topology. Shared by the command line and the console.

use ticketrail_client::proto::{ApplyTopologyRequest, TopologyChange};
use ticketrail_client::{Client, Error};

/// What the request would change. Nothing is changed.
///
/// # Errors
/// As [`Client::apply_topology`].
pub async fn of(
    client: &Client,
    request: &ApplyTopologyRequest,
) -> Result<Vec<TopologyChange>, Error> {
    let mut request = request.clone();
    request.validate_only = true;
    client.apply_topology(request).await
}

/// Applies a plan that has `left` changes. If a call times out, another call makes the remaining changes.
///
/// # Errors
/// The error that stopped the work, and how many changes are left.
pub async fn carry_out(
    client: &Client,
    request: &ApplyTopologyRequest,
    mut left: usize,
) -> Result<(), (Error, usize)> {
    loop {
        let Err(error) = client.apply_topology(request.clone()).await else {
            return Ok(());
        };
        let before = left;
        let planned = of(client, request).await.map(|rest| rest.len());
        if let Ok(0) = planned {
            return Ok(());
        }
        // Planning again may have failed for the same reason. In that case, use the number of changes that the error reports as made.
        let made = error.metadata("made").and_then(|made| made.parse().ok());
        left = planned.unwrap_or(before.saturating_sub(made.unwrap_or(0)));
        let may_go_on = error.is_outcome_unknown() || error.is_retryable();
        if !may_go_on || left >= before {
            return Err((error, left));
        }
    }
}
