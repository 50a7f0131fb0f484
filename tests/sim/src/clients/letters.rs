//! What an owner does with dead letters: sends them back, slowly enough for leaders to change meanwhile, takes that back, deletes
//! them, and lets them go through an exchange.

use ticketrail_broker::{Committed, JobRequest, MessageFilter, Valid};
use ticketrail_core::command::JobChange;
use ticketrail_core::limits::DEFAULT_NAMESPACE;
use ticketrail_core::{
    Binding, BindingRule, DeadLetter, Destination, ExchangeSettings, ExchangeType, JobId, JobTask,
    QueueChanges, Rate, State,
};

use super::{Client, DEAD, Told, WORK};
use crate::names;

/// Dead letters may go through this exchange, which leads to their queue and nowhere else.
pub(super) const GRAVES: &str = "graves";

impl Client {
    /// Begins work on the dead letters, or steers what is under way.
    pub(super) async fn work_on_letters(&mut self) {
        match self.dice.below(10) {
            0..=4 => {
                let to = self.dice.percent(20).then(|| DeadLetter::queue(WORK));
                self.begin(JobTask::Redrive { to }).await;
            }
            5 => self.begin(JobTask::Delete).await,
            6 | 7 => self.undo().await,
            _ => {
                let changes = [JobChange::Pause, JobChange::Resume, JobChange::Cancel];
                let change = *self.dice.pick(&changes);
                if let Some(job) = self.some_job() {
                    self.change_job(job, change).await;
                }
            }
        }
    }

    /// Sends all of them back as fast as it goes; for the end, when all is to be emptied.
    pub(crate) async fn redrive(&mut self) {
        self.start(JobTask::Redrive { to: None }, None).await;
    }

    /// Some letters a second, or all at once.
    async fn begin(&mut self, task: JobTask) {
        let rate = Rate(self.dice.between(1_000, 20_000));
        let rate = self.dice.percent(70).then_some(rate);
        self.start(task, rate).await;
    }

    async fn start(&mut self, task: JobTask, rate: Option<Rate>) {
        let told = self
            .call(|broker, deadline| async move {
                let all = MessageFilter::default();
                broker
                    .start_job(
                        names::queue("", DEAD),
                        broker.valid(JobRequest { task, rate }),
                        &all,
                        deadline,
                    )
                    .await
            })
            .await;
        self.began(&told);
    }

    /// Takes back what a job sent, if it was one that sends.
    async fn undo(&mut self) {
        let Some(job) = self.some_job() else {
            return;
        };
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .undo_redrive(names::namespace(""), job, deadline)
                    .await
            })
            .await;
        self.began(&told);
    }

    /// Stops a job, lets it go on, or ends it, if it has not ended.
    pub(crate) async fn change_job(&mut self, job: JobId, change: JobChange) {
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .change_job(names::namespace(""), job, change, deadline)
                    .await
            })
            .await;
        self.wrote(&told);
    }

    fn began<T>(&self, told: &Told<Committed<T>>) {
        self.wrote(told);
        let has_begun = matches!(told, Told::Done(_));
        self.history
            .count(|counts| counts.jobs += u64::from(has_begun));
    }

    /// One that a node knows, one of the last; now and then it may be of another namespace.
    fn some_job(&mut self) -> Option<JobId> {
        let node = self.network.running().into_iter().next()?;
        let anywhere = self.dice.percent(20);
        let known = |state: &State| -> Vec<JobId> {
            let jobs = state.jobs();
            let jobs = jobs.filter(|(_, job)| anywhere || job.namespace == DEFAULT_NAMESPACE);
            jobs.map(|(id, _)| id).collect()
        };
        let known = node.broker.replica().with_state(known);
        let back = self.dice.between(1, 3) as usize;
        known.get(known.len().saturating_sub(back)).copied()
    }

    /// Has them go through an exchange from now on, or not any more. A cluster that is still being upgraded cannot do that, and
    /// says so.
    pub(super) async fn change_way_of_letters(&mut self) {
        let direct = DeadLetter::queue(DEAD);
        let through_exchange = DeadLetter {
            exchange: GRAVES.to_owned(),
            routing_key: None,
        };
        let is_there = self.dice.percent(70) && self.declare_graves().await;
        let target = if is_there { through_exchange } else { direct };
        let changes = QueueChanges {
            dead_letter: Some(Some(target)),
            ..QueueChanges::default()
        };
        self.update(WORK, changes).await;
    }

    /// Whether the exchange and its binding are known to be there.
    async fn declare_graves(&mut self) -> bool {
        let settings = ExchangeSettings {
            kind: ExchangeType::Fanout,
            ..ExchangeSettings::default()
        };
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .create_exchange(
                        names::name("", GRAVES),
                        broker.valid(settings),
                        Valid::no_labels(),
                        deadline,
                    )
                    .await
            })
            .await;
        if !self.changed(&told, &[]) {
            return false;
        }
        let binding = Binding {
            exchange: GRAVES.to_owned(),
            to: Destination::Queue(DEAD.to_owned()),
            rule: BindingRule::default(),
        };
        self.bind(binding, &[]).await
    }
}
