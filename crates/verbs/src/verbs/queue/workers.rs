//! Looks up the consumers of queues for `queue list` and `queue show`. Both commands still show their counts if the lookup fails.

use std::collections::HashMap;

use ticketrail_client::Reason;
use ticketrail_client::proto::{ListConsumersRequest, ListConsumersResponse, QueueConsumers};

use super::Context;
use crate::failure::{Result, for_people};
use crate::queues::source::Source;
use crate::show;

/// The table of `queue show` has at most this many consumers.
const ROWS_MAX: u32 = 20;

/// The consumers that the cluster reported for each queue, and whether any may be missing.
#[derive(Debug, Default)]
pub(in crate::verbs) struct Workers {
    by_incarnation: HashMap<u64, QueueConsumers>,
    /// Whether the list is complete, so that an unlisted queue has no consumer.
    is_complete: bool,
    /// Why consumers may be missing.
    gap: Option<String>,
}

impl Workers {
    /// Fetches the workers of one queue or group, or of the whole namespace.
    pub(in crate::verbs) async fn ask(context: &Context, source: Option<&Source>) -> Self {
        let is_table = source.is_some() && !context.show.is_json();
        let Source { queue, group } = source.cloned().unwrap_or_default();
        let request = ListConsumersRequest {
            queue,
            group,
            consumers_per_queue: is_table.then_some(ROWS_MAX),
            ..ListConsumersRequest::default()
        };
        match context.client.list_consumers(request).await {
            Ok(answer) => Self::of(answer),
            // An older cluster cannot list consumers, which needs no warning.
            Err(error) if error.is(Reason::NotYet) => Self::default(),
            Err(error) => Self {
                gap: Some(for_people(&error).to_owned()),
                ..Self::default()
            },
        }
    }

    fn of(answer: ListConsumersResponse) -> Self {
        let silent = answer.unanswered_node_ids.iter();
        let silent: Vec<String> = silent.map(|id| format!("node {id}")).collect();
        let gap = match (answer.truncated, silent.is_empty()) {
            (true, _) => Some("there are too many queues for one answer".to_owned()),
            (false, false) => Some(format!("{} did not list them", silent.join(" and "))),
            (false, true) => None,
        };
        let queues = answer.queues.into_iter();
        Self {
            by_incarnation: queues.map(|queue| (queue.incarnation, queue)).collect(),
            is_complete: !answer.truncated,
            gap,
        }
    }

    /// The workers of one queue; `None` if unknown.
    pub(in crate::verbs) fn of_queue(&self, incarnation: u64) -> Option<QueueConsumers> {
        let listed = self.by_incarnation.get(&incarnation).cloned();
        listed.or_else(|| self.is_complete.then(QueueConsumers::default))
    }

    /// The number of programs that call Receive, as far as they are known.
    pub(in crate::verbs) fn receivers(&self, incarnation: u64) -> u32 {
        let listed = self.by_incarnation.get(&incarnation);
        listed.map_or(0, |workers| workers.receiver_count)
    }

    /// Prints the table of the workers of one queue or group.
    pub(in crate::verbs) async fn show_of(&self, context: &Context, incarnation: u64) -> Result {
        if let Some(workers) = self.of_queue(incarnation)
            && let Some(text) = show::consumer::text(&workers, context.clock().await?)
        {
            context.show.line(&format!("\n{text}"))?;
        }
        self.tell_gap();
        Ok(())
    }

    /// Prints a remark if the list of consumers may be incomplete.
    pub(in crate::verbs) fn tell_gap(&self) {
        if let Some(gap) = &self.gap {
            show::remark(&format!("clients that call Receive may be missing: {gap}"));
        }
    }
}
