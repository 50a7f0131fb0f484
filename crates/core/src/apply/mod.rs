//! One file per command: its check, its effect, its tests.
//!
//! Each effect begins only when every check has passed, so that a [`Rejection`] leaves no trace.

mod admit_node;
mod advance_job;
mod attach_consumer;
mod bootstrap;
mod cancel_delayed;
mod change_job;
mod create_binding;
mod create_exchange;
mod create_labelled;
mod create_namespace;
mod create_queue;
mod delete_binding;
mod delete_exchange;
mod delete_namespace;
mod delete_producer;
mod delete_queue;
mod detach_consumer;
mod effort;
mod end_leases;
pub(crate) mod entry;
mod forward_dead_letters;
mod node_booted;
mod open_producer;
mod publish;
mod purge_queue;
mod receive;
mod remove_messages;
mod retire_node;
mod sessions_lost;
mod set_prefetch;
mod set_version;
mod settle;
mod start_job;
mod update_exchange;
mod update_labels;
mod update_queue;

use crate::command::Command;
use crate::data::exchange::MessageHeaders;
use crate::data::id::Position;
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::settings::{DeadLetter, Overflow, QueueSettings, RetryBackoff};
use crate::state::State;

pub(crate) type Answer = Result<Outcome, Rejection>;

impl State {
    pub(crate) fn command(
        &mut self,
        at: Position,
        command: &Command,
        headers: &dyn MessageHeaders,
    ) -> Answer {
        if let Command::Bootstrap(bootstrap) = command {
            return self.bootstrap(bootstrap);
        }
        if self.bootstrap.is_none() {
            return Err(Rejection::NotBootstrapped);
        }
        match command {
            Command::Bootstrap(bootstrap) => self.bootstrap(bootstrap),
            Command::SetVersion(command) => self.set_version(command),
            Command::CreateNamespace(command) => self.create_namespace(command),
            Command::DeleteNamespace(command) => self.delete_namespace(command),
            Command::CreateQueue(command) => self.create_queue(command),
            Command::UpdateQueue(command) => self.update_queue(command),
            Command::DeleteQueue(command) => self.delete_queue(command),
            Command::PurgeQueue(command) => self.purge_queue(command),
            Command::ForwardDeadLetters(command) => self.forward_dead_letters(command),
            Command::StartJob(command) => self.start_job(command),
            Command::AdvanceJob(command) => self.advance_job(command),
            Command::ChangeJob(command) => self.change_job(command),
            Command::CancelDelayed(command) => self.cancel_delayed(command),
            Command::EndLeases(command) => self.end_leases_of(command),
            Command::RemoveMessages(command) => self.remove_messages(command),
            Command::CreateExchange(command) => self.create_exchange(command),
            Command::UpdateExchange(command) => self.update_exchange(command),
            Command::DeleteExchange(command) => self.delete_exchange(command),
            Command::CreateBinding(command) => self.create_binding(command),
            Command::DeleteBinding(command) => self.delete_binding(command),
            Command::CreateLabelled(command) => self.create_labelled(command),
            Command::UpdateLabels(command) => self.update_labels(command),
            Command::OpenProducer(command) => self.open_producer(command),
            Command::DeleteProducer(command) => self.delete_producer(command),
            Command::Publish(command) => self.publish(at, command, headers),
            Command::Receive(command) => self.receive(at.place, command),
            Command::AttachConsumer(command) => self.attach_consumer(command),
            Command::SetPrefetch(command) => self.set_prefetch(command),
            Command::DetachConsumer(command) => self.detach_consumer(command),
            Command::Settle(command) => self.settle(at.place, command),
            Command::NodeBooted(command) => self.node_booted(command),
            Command::SessionsLost(command) => self.sessions_lost(command),
            Command::AdmitNode(command) => self.admit_node(command),
            Command::RetireNode(command) => self.retire_node(command),
        }
    }
}

/// Is this a name that a namespace, queue, exchange or producer may have?
fn is_name(name: &str) -> bool {
    let length = 1..=limits::NAME_BYTES_MAX;
    length.contains(&name.len())
        && !name.chars().any(char::is_control)
        && !name.starts_with(limits::RESERVED_PREFIX)
}

fn check_name(field: &'static str, name: &str) -> Result<(), Rejection> {
    if is_name(name) {
        return Ok(());
    }
    let must = "be 1 to 255 bytes without control characters and not begin with `tr.`";
    Err(Rejection::InvalidName { field, must })
}

/// `InvalidField` unless `good`.
fn check(good: bool, field: &'static str, must: &'static str) -> Result<(), Rejection> {
    if good {
        return Ok(());
    }
    Err(Rejection::InvalidField { field, must })
}

fn check_settings(settings: &QueueSettings) -> Result<(), Rejection> {
    let lease = 1..=limits::LEASE_MS_MAX;
    check(
        lease.contains(&settings.lease_ms),
        "settings.lease_ms",
        "be 1 ms to 12 h",
    )?;
    if let Some(backoff) = &settings.retry_backoff
        && *backoff != RetryBackoff::NO_WAIT
    {
        let delay = 1..=limits::DELAY_MS_MAX;
        check(
            delay.contains(&backoff.base_ms),
            "settings.retry_backoff.base_ms",
            "be 1 ms to 1 year",
        )?;
        check(
            (100..=10_000).contains(&backoff.factor_percent),
            "settings.retry_backoff.factor_percent",
            "be 100 to 10,000",
        )?;
        check(
            (backoff.base_ms..=limits::DELAY_MS_MAX).contains(&backoff.max_ms),
            "settings.retry_backoff.max_ms",
            "be at least base_ms and at most 1 year",
        )?;
        check(
            backoff.jitter_percent <= 100,
            "settings.retry_backoff.jitter_percent",
            "be 0 to 100",
        )?;
    }
    if let Some(target) = &settings.dead_letter {
        check_target(
            target,
            "settings.dead_letter.exchange",
            "settings.dead_letter.routing_key",
        )?;
    }
    let ttl = 1..=limits::TTL_MS_MAX;
    check(
        settings.message_ttl_ms.is_none_or(|ms| ttl.contains(&ms)),
        "settings.message_ttl_ms",
        "be 1 ms to 1 year",
    )?;
    check(
        settings.max_messages != Some(0),
        "settings.max_messages",
        "be at least 1",
    )?;
    check(
        settings.max_bytes != Some(0),
        "settings.max_bytes",
        "be at least 1",
    )?;
    check(
        settings.overflow != Overflow::DeadLetterHead || settings.dead_letter.is_some(),
        "settings.overflow",
        "be something else where there is no dead_letter",
    )?;
    let rates = 1..=limits::RATE_MAX;
    check(
        settings.rate.is_none_or(|rate| rates.contains(&rate.0)),
        "settings.rate",
        "be 1 to 1,000,000,000 messages in 1,000 seconds",
    )?;
    let idle = limits::IDLE_EXPIRY_MS_MIN..=limits::IDLE_EXPIRY_MS_MAX;
    check(
        settings.idle_expiry_ms.is_none_or(|ms| idle.contains(&ms)),
        "settings.idle_expiry_ms",
        "be 1 s to 1 year",
    )
}

/// Whether messages can be sent there, if it is there.
fn check_target(
    target: &DeadLetter,
    exchange: &'static str,
    routing_key: &'static str,
) -> Result<(), Rejection> {
    let key = target.routing_key.as_deref();
    if target.exchange.is_empty() {
        return check(key.is_some_and(is_name), routing_key, "be a queue's name");
    }
    check(is_name(&target.exchange), exchange, "be an exchange's name")?;
    check(
        key.is_none_or(|key| key.len() <= limits::ROUTING_KEY_BYTES_MAX),
        routing_key,
        "be up to 255 bytes",
    )
}
