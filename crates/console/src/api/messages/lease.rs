//! Ends the lease of one message. The cluster can only end all of a holder's leases, so the page first shows how many are affected.

use axum::http::StatusCode;
use axum::routing::post;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::proto::{LeaseHolder, MessageEventKind, PeekedMessage};
use ticketrail_client::{Client, LeasesOf, MessageState};

use super::changes::MessageRef;
use super::find;
use crate::http::answer::{Answer, Refused};
use crate::shared::{QueueName, UserState};

pub(super) fn routes() -> Router {
    Router::new().route("/api/message/end-lease", post(end))
}

/// The possible holders of a message, narrowed down as far as the cluster's data allows.
#[derive(Debug, PartialEq)]
pub(super) struct Holders {
    /// The client address that the candidates share. `None` if every holder of the queue is a candidate.
    client: Option<String>,
    leases: Vec<LeasesOf>,
    /// The number of messages that the candidates hold.
    messages: u64,
}

impl Holders {
    /// Finds the possible holders of `message`. Returns `None` if the message is not in flight.
    pub(super) async fn of(
        client: &Client,
        of: &QueueName,
        message: &PeekedMessage,
    ) -> Result<Option<Self>, Refused> {
        if message.state() != MessageState::InFlight {
            return Ok(None);
        }
        let all = client
            .group(&of.queue, &of.group)
            .lease_holders()
            .await?
            .holders;
        // Treat an error as no events. The delivery event is optional anyway: a node may have forgotten it, or its release may have no events.
        let past = client.message_events(message.message_id).await;
        let mut events = past.unwrap_or_default().events.into_iter();
        let delivery = events.rfind(|event| {
            event.kind() == MessageEventKind::Delivered
                && (&event.queue, &event.group, event.offset)
                    == (&of.queue, &of.group, message.offset)
        });
        let address = delivery.map(|event| event.client).unwrap_or_default();
        Ok(Some(Self::among(&all, &address)))
    }

    /// Picks the candidates: the sole holder if there is just one, else the holders at the delivery's client `address`, else all holders.
    fn among(all: &[LeaseHolder], address: &str) -> Self {
        let address = match all {
            [only] => &only.client,
            _ => address,
        };
        let there = || all.iter().filter(|holder| holder.client == address);
        match there().map(leases_of).collect::<Option<Vec<_>>>() {
            Some(leases) if !leases.is_empty() && !address.is_empty() => Self {
                client: Some(address.to_owned()),
                leases,
                messages: there().map(|holder| holder.messages).sum(),
            },
            _ => Self {
                client: None,
                leases: vec![LeasesOf::Everybody(true)],
                messages: all.iter().map(|holder| holder.messages).sum(),
            },
        }
    }

    pub(super) fn json(&self) -> Value {
        json!({ "client": self.client, "messages": self.messages })
    }
}

/// The selector for this holder's leases. `None` if the holder is a `Receive` call whose attempt id the cluster has forgotten.
fn leases_of(holder: &LeaseHolder) -> Option<LeasesOf> {
    let (session, attempt) = (&holder.session_id, &holder.receive_attempt_id);
    if !session.is_empty() {
        return Some(LeasesOf::SessionId(session.clone()));
    }
    (!attempt.is_empty()).then(|| LeasesOf::ReceiveAttemptId(attempt.clone()))
}

#[derive(Deserialize)]
struct End {
    #[serde(flatten)]
    message: MessageRef,
    /// The client address that the page showed as the holder; absent if it showed all holders. The request fails if that has changed.
    client: Option<String>,
}

async fn end(shared: UserState, Json(wanted): Json<End>) -> Answer {
    let MessageRef { of, id, offset } = wanted.message;
    let client = shared.of(&of.namespace);
    let found = find(&client, &of, id.0, Some(offset.0)).await?;
    let holders = Holders::of(&client, &of, &found).await?;
    let Some(holders) = holders.filter(|holders| holders.client == wanted.client) else {
        let text = "that lease has already ended: refresh the message";
        return Err(Refused::new(StatusCode::CONFLICT, "LEASE_ENDED", text));
    };
    let mut ended = 0;
    for leases in holders.leases {
        ended += shared.group(&of).end_leases(leases).await?;
    }
    Ok(Json(json!({ "ended": ended })))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holder(session: &'static str, client: &str, messages: u64) -> LeaseHolder {
        LeaseHolder {
            session_id: session.into(),
            client: client.to_owned(),
            messages,
            ..LeaseHolder::default()
        }
    }

    #[test]
    fn as_few_lose_their_leases_as_can_be_told_apart() {
        let all = [
            holder("a", "here:1", 1),
            holder("b", "there:2", 2),
            holder("c", "there:2", 4),
            holder("", "forgotten:3", 8),
        ];
        for (holders, address, client, leases, messages) in [
            (&all[..], "here:1", Some("here:1"), 1, 1),
            (&all[..], "there:2", Some("there:2"), 2, 6),
            (&all[..1], "", Some("here:1"), 1, 1),
            (&all[..], "", None, 1, 15),
            (&all[..], "gone:4", None, 1, 15),
            (&all[..], "forgotten:3", None, 1, 15),
        ] {
            let found = Holders::among(holders, address);
            let told = (found.client.as_deref(), found.leases.len(), found.messages);
            assert_eq!(told, (client, leases, messages), "{address}");
            let is_everybody = found.leases == [LeasesOf::Everybody(true)];
            assert_eq!(is_everybody, client.is_none(), "{address}");
        }
    }
}
