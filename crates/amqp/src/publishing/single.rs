//! One publish without a channel, for the HTTP API. It has the rules of a channel with confirms.

use ticketrail_broker::{AuthorizedBroker, PublisherEvent, Trace};
use ticketrail_core::Rejection;
use ticketrail_core::command::{Allowance, RunOptions};
use ticketrail_core::version::RUN_OPTIONS;
use ticketrail_gateway::sessions::ConnectionHost;
use ticketrail_proto::v1;

use super::content::{Checker, Content};
use crate::exception::Exception;
use crate::topology::Topology;

/// Returns whether the message has reached a queue. What a channel would answer with a nack is an error.
pub(crate) async fn publish_one(
    topology: &Topology,
    broker: &AuthorizedBroker,
    login: Option<&str>,
    mut content: Content,
) -> Result<bool, Exception> {
    let (gateway, namespace) = (topology.gateway(), topology.namespace());
    content.resolve_reply_to(None)?;
    let open = v1::PublishOpen {
        namespace: namespace.to_owned(),
        ..Default::default()
    };
    let host = ConnectionHost::of_publisher(gateway);
    let mut publisher = broker.replying_publisher(&open, host).await?;
    let mut checker = Checker::new(broker.clone());
    let checked = checker.item(topology, login, &content).await?;
    let rules = RunOptions {
        skips_full_queues: true,
        allowance: Allowance::HalfIfTemporary,
        ..RunOptions::NONE
    };
    let rules = broker.is_upgraded_to(RUN_OPTIONS).then_some(&rules);
    let (item, options) = checked.with_rules(rules, broker.limits_bodies(namespace));
    let (first, trace) = (publisher.next_sequence(), Trace::default());
    // A publisher that refuses the message says why in its last event.
    let sending = publisher.send_with(first, vec![item], vec![options], &trace, None);
    sending.await;
    loop {
        let event = publisher.next().await;
        let problem = match event {
            PublisherEvent::Decided(_, published) => {
                match published.refused.first().map(|one| &one.rejection) {
                    None => return Ok(true),
                    Some(Rejection::Unroutable { .. }) => return Ok(false),
                    Some(rejection) => Some(publisher.refusal(rejection)),
                }
            }
            PublisherEvent::Paused(_) | PublisherEvent::Resumed | PublisherEvent::GoAway => {
                continue;
            }
            PublisherEvent::Refused(refused) => refused.into_iter().next().map(|(_, why)| why),
            PublisherEvent::Ended(end) => end.err(),
        };
        return Err(problem.unwrap_or_else(|| gateway.shutting_down()).into());
    }
}
