//! `DeleteNamespace`.

use alloc::vec::Vec;

use super::{Answer, check};
use crate::command::DeleteNamespace;
use crate::data::id::JobId;
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::policy::Policies;
use crate::data::row::LabelsOf;
use crate::state::State;

impl State {
    pub(super) fn delete_namespace(&mut self, command: &DeleteNamespace) -> Answer {
        let name = &command.namespace;
        check(
            name != limits::DEFAULT_NAMESPACE,
            "namespace",
            "not be `default`, which is always there",
        )?;
        let namespace = self.find_namespace(name)?;
        let queues = namespace.queues.len() as u64;
        let exchanges = namespace.exchanges.len() as u64;
        let schedules = namespace.schedules;
        if queues + exchanges + schedules > 0 {
            return Err(Rejection::NamespaceNotEmpty {
                queues,
                exchanges,
                schedules,
            });
        }
        if let Some(part) = self.delete_part_of_namespace(name) {
            return Ok(part);
        }
        self.remove_namespace(name);
        self.note_deleted_namespace(name);
        Ok(Outcome::Done)
    }

    /// It must have no queue, exchange or schedule.
    pub(super) fn remove_namespace(&mut self, name: &str) {
        let removed = self.namespaces.remove(&name.into()).unwrap_or_default();
        self.context.messages.meters.close(removed.meter);
        if removed.row.quota.max_deduplication_ids > 0 {
            self.count_extra_ids();
        }
        for producer in removed.producers {
            self.forget_producer(producer);
        }
        self.labels.remove(name, &LabelsOf::Namespace(name.into()));
        self.policies.set(name, Policies::default(), None);
        let jobs = self.jobs.iter();
        let jobs = jobs.filter(|(_, job)| job.namespace == name);
        for job in jobs.map(|(id, _)| *id).collect::<Vec<JobId>>() {
            self.jobs.remove(&job);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stories::script::*;
    use crate::*;

    fn command(name: &str) -> Command {
        Command::DeleteNamespace(DeleteNamespace {
            namespace: name.into(),
        })
    }

    fn in_namespace(namespace: &str) -> (Command, Command) {
        let queue = crate::command::CreateQueue {
            namespace: namespace.into(),
            queue: "q".into(),
            settings: QueueSettings::default(),
        };
        let producer = crate::command::OpenProducer {
            namespace: namespace.into(),
            name: Some("p".into()),
            fresh_id: ProducerId(1),
            expected: None,
            user: UserId::ANONYMOUS,
            may_take_over: false,
        };
        (Command::CreateQueue(queue), Command::OpenProducer(producer))
    }

    #[test]
    fn only_an_empty_one_goes_and_its_producers_with_it() {
        let mut script = Script::new();
        let create = crate::command::CreateNamespace {
            namespace: "n".into(),
        };
        script.run(Command::CreateNamespace(create));
        let (queue, producer) = in_namespace("n");
        script.run(queue);
        script.run(producer);
        let busy = Rejection::NamespaceNotEmpty {
            queues: 1,
            exchanges: 0,
            schedules: 0,
        };
        assert_eq!(script.refused(command("n")), busy);
        script.run(Command::DeleteQueue(crate::command::DeleteQueue {
            namespace: "n".into(),
            queue: "q".into(),
            if_empty: true,
            if_unused: false,
            ignores_leased: false,
        }));
        assert_eq!(script.state.producers(), 1);
        assert_eq!(script.run(command("n")), Outcome::Done);
        assert_eq!(script.state.producers(), 0);
        let gone = Rejection::NamespaceNotFound {
            namespace: "n".into(),
        };
        assert_eq!(script.refused(command("n")), gone);
        let (queue, producer) = in_namespace("n");
        assert_eq!(script.refused(queue), gone);
        assert_eq!(script.refused(producer), gone);
    }

    #[test]
    fn the_default_stays() {
        let rejection = Script::new().refused(command("default"));
        assert!(matches!(
            rejection,
            Rejection::InvalidField {
                field: "namespace",
                ..
            }
        ));
    }
}
