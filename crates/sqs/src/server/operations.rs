//! The operations of SQS and STS, and which service a request is for.

use futures::future::BoxFuture;
use ticketrail_broker::CallKind::{Publish, Read, Receive, Settle, Topology};

use crate::context::{ACCOUNT, Context, Operation};
use crate::error::Result;
use crate::queues::settle::Settling::{ChangeVisibility, Delete};
use crate::queues::{configure, listing, moves, receive, send, settle, tags};
use crate::sns;
use crate::wire::Writer;

/// Requests about messages come first, since the table is searched in order.
#[rustfmt::skip]
const SQS: &[Operation] = &[
    Operation::new("sqs/SendMessage", Publish, |c, p, a| Box::pin(send::one(c, p, a))),
    Operation::new("sqs/SendMessageBatch", Publish, |c, p, a| Box::pin(send::batch(c, p, a))),
    Operation::new("sqs/ReceiveMessage", Receive, |c, p, a| Box::pin(receive::receive(c, p, a, sns::wrap))),
    Operation::new("sqs/DeleteMessage", Settle, |c, p, a| no_result(a, settle::one(c, p, Delete))),
    Operation::new("sqs/DeleteMessageBatch", Settle, |c, p, a| Box::pin(settle::batch(c, p, a, Delete))),
    Operation::new("sqs/ChangeMessageVisibility", Settle, |c, p, a| no_result(a, settle::one(c, p, ChangeVisibility))),
    Operation::new("sqs/ChangeMessageVisibilityBatch", Settle, |c, p, a| Box::pin(settle::batch(c, p, a, ChangeVisibility))),
    Operation::new("sqs/CreateQueue", Topology, |c, p, a| Box::pin(configure::create(c, p, a))),
    Operation::new("sqs/GetQueueUrl", Read, |c, p, a| Box::pin(configure::get_url(c, p, a))),
    Operation::new("sqs/GetQueueAttributes", Read, |c, p, a| Box::pin(configure::get_attributes(c, p, a))),
    Operation::new("sqs/SetQueueAttributes", Topology, |c, p, a| no_result(a, configure::set_attributes(c, p))),
    Operation::new("sqs/PurgeQueue", Topology, |c, p, a| no_result(a, configure::purge(c, p))),
    Operation::new("sqs/DeleteQueue", Topology, |c, p, a| no_result(a, configure::delete(c, p, sns::is_subscription))),
    Operation::new("sqs/AddPermission", Topology, |_, _, _| Box::pin(configure::refuse_permission("AddPermission"))),
    Operation::new("sqs/RemovePermission", Topology, |_, _, _| Box::pin(configure::refuse_permission("RemovePermission"))),
    Operation::new("sqs/ListQueues", Read, |c, p, a| Box::pin(listing::queues(c, p, a))),
    Operation::new("sqs/ListDeadLetterSourceQueues", Read, |c, p, a| Box::pin(listing::dead_letter_sources(c, p, a))),
    Operation::new("sqs/TagQueue", Topology, |c, p, a| no_result(a, tags::tag(c, p))),
    Operation::new("sqs/UntagQueue", Topology, |c, p, a| no_result(a, tags::untag(c, p))),
    Operation::new("sqs/ListQueueTags", Read, |c, p, a| Box::pin(tags::list(c, p, a))),
    Operation::new("sqs/StartMessageMoveTask", Topology, |c, p, a| Box::pin(moves::start(c, p, a))),
    Operation::new("sqs/ListMessageMoveTasks", Read, |c, p, a| Box::pin(moves::list(c, p, a))),
    Operation::new("sqs/CancelMessageMoveTask", Topology, |c, p, a| Box::pin(moves::cancel(c, p, a))),
];

/// Terraform and the CDK ask for their account before they do anything else.
#[rustfmt::skip]
const STS: &[Operation] = &[
    Operation::new("sts/GetCallerIdentity", Read, |c, _, a| Box::pin(caller_identity(c, a))),
];

async fn caller_identity(context: &Context<'_>, answer: &mut Writer) -> Result<()> {
    let user = context.broker.caller().name();
    answer.text("Arn", &format!("arn:aws:iam::{ACCOUNT}:user/{user}"));
    answer.text("UserId", user);
    answer.text("Account", ACCOUNT);
    Ok(())
}

fn no_result<'a>(
    answer: &mut Writer,
    run: impl Future<Output = Result<()>> + Send + 'a,
) -> BoxFuture<'a, Result<()>> {
    answer.omit_result();
    Box::pin(run)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Service {
    Sqs,
    Sns,
    Sts,
}

impl Service {
    pub(super) const ALL: [Self; 3] = [Self::Sqs, Self::Sns, Self::Sts];

    /// The service of a form. SQS and SNS share some actions, so its version decides if it has one.
    pub(super) fn of_form(version: Option<&str>, action: &str) -> Self {
        let has_action = |service: &Self| service.find(action).is_some();
        match version {
            Some("2010-03-31") => Self::Sns,
            Some("2011-06-15") => Self::Sts,
            _ => Self::ALL.into_iter().find(has_action).unwrap_or(Self::Sqs),
        }
    }

    pub(super) fn operations(self) -> &'static [Operation] {
        match self {
            Self::Sqs => SQS,
            Self::Sns => sns::OPERATIONS,
            Self::Sts => STS,
        }
    }

    pub(super) fn find(self, action: &str) -> Option<&'static Operation> {
        self.operations()
            .iter()
            .find(|operation| operation.action() == action)
    }

    pub(super) fn xmlns(self) -> &'static str {
        match self {
            Self::Sqs => "http://queue.amazonaws.com/doc/2012-11-05/",
            Self::Sns => "http://sns.amazonaws.com/doc/2010-03-31/",
            Self::Sts => "https://sts.amazonaws.com/doc/2011-06-15/",
        }
    }
}
