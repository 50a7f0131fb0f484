//! Namespaces, queues, groups and exchanges as clients see them.
//!
//! Ages are computed from the wall clock time `now`, because replicated time does not advance while nothing is written.

use std::collections::BTreeMap;

use ticketrail_core::row::LabelsOf;
use ticketrail_core::view::ExchangeView;
use ticketrail_core::{Position, QueueSettings, QueueView, Right, State, StreamView, WallTime};
use ticketrail_proto::settings::duration;
use ticketrail_proto::{public, v1};

use super::group_queues::queue_name_of;
use super::pages::Found;
use super::setting_changes::queue_setting;
use crate::input::names::QueueName;
use crate::log::visibility::Visibility;

/// Describes a namespace. Any user with a right in it sees its quota and usage, since these decide whether their next queue or message fits.
pub(super) fn namespace(state: &State, name: &str) -> Found<v1::Namespace> {
    let (quota, used) = state.quota(name).unzip();
    let namespace = v1::Namespace {
        name: name.to_owned(),
        created_at: state.namespace_created_at(name).map(public::timestamp),
        labels: BTreeMap::new(),
        quota: quota.map(|quota| v1::Quota {
            max_queues: quota.max_queues,
            max_bytes: quota.max_bytes,
            max_routes: quota.max_routes,
            max_deduplication_ids: quota.max_deduplication_ids,
        }),
        quota_use: used.map(|used| v1::QuotaUse {
            queues: used.queues,
            bytes: used.bytes,
            routes: used.routes,
            deduplication_ids: used.deduplication_ids,
        }),
    };
    let labels = state.labels(&LabelsOf::Namespace(name.to_owned()));
    Found(namespace, labels)
}

pub(super) fn queue(state: &State, view: QueueView<'_>) -> Found<v1::Queue> {
    let expires_at = view.unused_at.filter(|_| view.expires);
    let expires_in_ms = expires_at.map(|at| at.0.saturating_sub(state.lease_now().0));
    let queue = v1::Queue {
        namespace: view.namespace.to_owned(),
        name: view.name.to_owned(),
        settings: Some(public::queue_settings(view.settings)),
        incarnation: view.id.0,
        etag: public::etag(view.revision),
        created_at: view.created_at.map(public::timestamp),
        paused: view.settings.paused,
        dead_letter_blocked: view.parked > 0,
        exclusive: view.exclusive,
        stats: None,
        active_consumer: None,
        first_failing: None,
        expires_in: expires_in_ms.map(ticketrail_proto::settings::duration),
        policy: policy(state, view, public::queue_settings),
        labels: BTreeMap::new(),
        stream: view.stream.map(|stream| v1::StreamState {
            first_offset: stream.first_offset.0,
            end_offset: stream.end_offset.0,
            first_time: stream.first_time.map(public::timestamp),
            last_time: stream.last_time.map(public::timestamp),
            bytes: stream.bytes,
            groups: u32::try_from(stream.groups).unwrap_or(u32::MAX),
        }),
    };
    Found(queue, state.labels(&LabelsOf::Queue(view.id)))
}

/// A queue with its active consumer and its first failing message.
pub(super) fn queue_in_detail(
    state: &State,
    visibility: &Visibility,
    view: QueueView<'_>,
) -> Found<v1::Queue> {
    let mut found = queue(state, view);
    found.0.active_consumer = active_consumer(state, view);
    found.0.first_failing = first_failing(visibility, view);
    found
}

pub(super) fn group(
    state: &State,
    visibility: &Visibility,
    view: QueueView<'_>,
    now: WallTime,
) -> v1::Group {
    let group = view.group.expect("only groups have joined names");
    let (stream, name) = QueueName::of(&view).into_fields();
    let age_ms = |came: WallTime| now.0.saturating_sub(came.0);
    let queue_name = queue_name_of(&view).unwrap_or_default();
    v1::Group {
        namespace: view.namespace.to_owned(),
        stream,
        name,
        settings: Some(public::group_settings(view.settings)),
        incarnation: view.id.0,
        etag: public::etag(view.revision),
        created_at: view.created_at.map(public::timestamp),
        paused: view.settings.paused,
        next_offset: group.next_offset.0,
        oldest_pending_offset: group.oldest_pending_offset.0,
        lag: group.lag,
        lag_time: Some(duration(group.oldest_pending_time.map_or(0, age_ms))),
        stats: Some(stats(state, view, now)),
        active_consumer: active_consumer(state, view),
        first_failing: first_failing(visibility, view),
        has_positions: group.has_positions,
        queue_name_is_taken: state.queue(view.namespace, &queue_name).is_some(),
        queue_name,
        policy: policy(state, view, public::group_settings),
        ..v1::Group::default()
    }
}

/// The counts of a queue.
pub(super) fn stats(state: &State, view: QueueView<'_>, now: WallTime) -> v1::QueueStats {
    let counters = view.counters;
    let position = Position {
        index: state.applied_index(),
        place: 0,
    };
    let age = |published: WallTime| duration(now.0.saturating_sub(published.0));
    let (kept_results, result_bytes) = state.kept_results(view.id);
    let stream = view.stream.as_ref();
    let due = stream.and_then(|_| state.due_compaction(view.id, now));
    v1::QueueStats {
        position: Some(public::commit_position(position)),
        ready: view.ready,
        delayed: view.delayed,
        in_flight: view.in_flight,
        parked: view.parked,
        published: counters.published,
        dead_lettered_in: counters.dead_lettered_in,
        redriven_in: counters.redriven_in,
        acknowledged: counters.acknowledged,
        dead_lettered_out: counters.dead_lettered_out,
        expired: counters.expired,
        dropped: counters.dropped,
        purged: counters.purged,
        moved: counters.moved,
        granted: counters.granted,
        redelivered: counters.redelivered,
        bytes: view.bytes,
        consumers: u32::try_from(view.consumers).unwrap_or(u32::MAX),
        oldest_ready_age: view.oldest_ready.map(age),
        paused: view.settings.paused,
        failing: view.failing,
        kept: stream.map_or(0, StreamView::kept),
        cut: counters.cut,
        replayed: counters.replayed,
        skipped: counters.skipped,
        waiting_for_key: view.waiting_for_key,
        keys: view.keys,
        held_keys: view.held_keys,
        deduplication_ids: view.deduplication_ids,
        deduplicated: counters.deduplicated,
        kept_results,
        result_bytes,
        compacted: counters.compacted,
        aborted: stream.map_or(0, |stream| stream.aborted),
        held_back: stream.map_or(0, |stream| stream.held_back),
        held_since: stream.and_then(|it| it.held_since).map(public::timestamp),
        compacted_at: stream.and_then(|it| it.compacted.at).map(public::timestamp),
        compaction_overdue: due.map(|due| age(due.since)),
    }
}

pub(super) fn exchange(
    state: &State,
    namespace: &str,
    view: ExchangeView<'_>,
) -> Found<v1::Exchange> {
    let labels = state.labels(&LabelsOf::Exchange(view.id));
    let exchange = v1::Exchange {
        namespace: namespace.to_owned(),
        name: view.name.to_owned(),
        settings: Some(public::exchange_settings(&view.settings())),
        bindings: view.bindings,
        unroutable: view.unroutable,
        created_at: view.created_at.map(public::timestamp),
        labels: BTreeMap::new(),
    };
    Found(exchange, labels)
}

fn policy(
    state: &State,
    view: QueueView<'_>,
    to_public: fn(&QueueSettings) -> v1::QueueSettings,
) -> Option<v1::AppliedPolicy> {
    let mut applied = v1::AppliedPolicy {
        name: view.policy?.to_owned(),
        own_settings: Some(to_public(view.own_settings)),
        values: Vec::new(),
    };
    // A policy that was just deleted may not have left all its queues yet.
    if let Some((policy, statuses)) = state.policy_of(view.id) {
        let values = policy.values();
        for (setting, status) in statuses {
            applied.values.push(v1::PolicyValue {
                name: setting.descriptor().public_name.to_owned(),
                value: queue_setting(setting, &values).unwrap_or_default(),
                status: public::policy_value_status(status).into(),
            });
        }
    }
    Some(applied)
}

fn active_consumer(state: &State, view: QueueView<'_>) -> Option<v1::ActiveConsumer> {
    let active = state.session(view.active?)?;
    let client = active.client.map(|address| address.to_string());
    Some(v1::ActiveConsumer {
        session_id: public::id(active.session.0),
        client: client.unwrap_or_default(),
        node_id: active.owner.node.0,
    })
}

/// Describes a queue's first failing message. Failure reasons may quote the message, so they are shown only with the `peek` right.
fn first_failing(visibility: &Visibility, view: QueueView<'_>) -> Option<v1::FailingMessage> {
    let first = view.first_failing?;
    let mut failures = public::failures(first.failures());
    if !visibility.may(Right::Peek, view.namespace, view.name) {
        failures.reason.clear();
    }
    Some(v1::FailingMessage {
        message_id: first.message_id.0,
        offset: first.offset.0,
        failures: Some(failures),
    })
}
