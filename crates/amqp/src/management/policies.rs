//! `PUT /api/policies/VHOST/NAME`, the only change that this API makes: the delivery limit of one quorum queue.

use bytes::Bytes;
use http::StatusCode;
use ticketrail_broker::{Name, Problem, Valid, queue_settings};
use ticketrail_core::QueueSettings;
use ticketrail_gateway::http::{RequestBody, read_body};
use ticketrail_proto::v1;
use ticketrail_rabbitmq::{DeliveryLimitPolicy, Queue, QueueType, namespace_of};

use super::answer::{self, Answer};
use super::limits::BODY_BYTES_MAX;
use super::request::Request;

impl Request<'_> {
    /// Makes the policy a setting of its queue. The policy itself is not kept.
    pub(super) async fn put_policy(
        &self,
        virtual_host: &str,
        body: RequestBody,
    ) -> Result<Answer, Problem> {
        let body = read_body(body, BODY_BYTES_MAX, false, self.broker.admission())
            .await
            .ok();
        let Some(policy) = body.and_then(|(body, _)| DeliveryLimitPolicy::read(&body)) else {
            return Ok(unsupported());
        };
        let name = Name::new(namespace_of(virtual_host), &policy.queue, "pattern")?;
        let declared = Queue::of(&self.broker.queue(name, self.deadline).await?);
        if declared.queue_type() != QueueType::Quorum {
            return Ok(unsupported());
        }
        let settings = v1::QueueSettings {
            max_deliveries: Some(policy.max_deliveries(&declared)),
            ..v1::QueueSettings::default()
        };
        let update = queue_settings::update(Some(&settings), &["max_deliveries".to_owned()])?;
        let change = |now: &QueueSettings| Valid::changes(&update, name.into(), now);
        self.broker
            .change_queue(name.into(), change, None, self.deadline)
            .await?;
        Ok(answer::with_status(StatusCode::NO_CONTENT, Bytes::new()))
    }
}

fn unsupported() -> Answer {
    let reason = "a policy may only set `delivery-limit` of one quorum queue, with a pattern such as `^orders$`; make other changes with \
        `ticketrail queue update`";
    answer::error(StatusCode::BAD_REQUEST, "bad_request", reason)
}
