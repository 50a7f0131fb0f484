//! Idempotent producers are opened and deleted.

use ticketrail_core::command::{DeleteProducer, OpenProducer, ProducerPast};
use ticketrail_core::{Command, Outcome, ProducerId};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::publish::Producer;
use crate::broker::Broker;
use crate::broker::state::{Written, done};
use crate::input::namespace::namespace_or_default;

impl Broker {
    /// Opens a producer: by name, fencing who had it, or a new one. Also its last sequence.
    ///
    /// # Errors
    /// Bad name; no such namespace; too many; the name is not as `expected`.
    pub async fn open_producer(
        &self,
        namespace: &str,
        name: Option<String>,
        expected: Option<ProducerPast>,
        deadline: Instant,
    ) -> Result<Written<(Producer, u64)>, Problem> {
        let namespace = namespace_or_default(namespace).to_owned();
        let fresh_id = ProducerId(self.random());
        let command = Command::OpenProducer(OpenProducer {
            namespace,
            name,
            fresh_id,
            expected,
        });
        self.write(command, deadline, |outcome| match *outcome {
            Outcome::Producer {
                id,
                epoch,
                last_sequence,
            } => Some((Producer { id, epoch }, last_sequence)),
            _ => None,
        })
        .await
    }

    /// Forgets a named producer.
    ///
    /// # Errors
    /// No such namespace or name.
    pub async fn delete_producer(
        &self,
        namespace: &str,
        name: String,
        deadline: Instant,
    ) -> Result<Written<()>, Problem> {
        let namespace = namespace_or_default(namespace).to_owned();
        let command = Command::DeleteProducer(DeleteProducer { namespace, name });
        self.write(command, deadline, done).await
    }
}
