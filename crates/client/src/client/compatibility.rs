//! Asks whether all nodes run a release that knows a field. An older node ignores fields that it does not know, so labels and newer filters
//! are sent only after this check. Newer calls need no check, because an older node refuses them.

use std::sync::atomic::Ordering::Relaxed;

use ticketrail_api::Reason;
use ticketrail_api::unary::Unary;
use ticketrail_api::v1::update_labels_request::Subject;
use ticketrail_api::v1::{self, DeduplicationMode, KeyFailurePolicy, MessageFilter, QueueSettings};
use tonic::Code;

use super::Client;
use super::call::Repeat;
use crate::error::{Error, Result};

/// The description of user management calls in the `NOT_YET` error for a cluster that is not upgraded.
pub(crate) const USER_CALL: &str = "a call about users";

const STATE_VERSION_OF_RELEASE_0_3_0: u32 = 3;
const STATE_VERSION_OF_RELEASE_0_4_0: u32 = 4;

impl Client {
    /// Checks that the cluster is upgraded, and otherwise fails with a `NOT_YET` error about `labels`.
    ///
    /// The check reads the labels of the `default` namespace. `GetCluster` is unsuitable: it answers from one node's local state,
    /// so a new cluster or a lagging node would look old. Only an upgraded cluster has users, so a recognized login
    /// or a permission error also proves the upgrade.
    pub(crate) async fn check_upgraded(&self) -> Result<()> {
        let has_users = &self.shared.has_users;
        if has_users.load(Relaxed) || self.is_logged_in().await? {
            has_users.store(true, Relaxed);
            return Ok(());
        }
        let read = self.call_labels(v1::UpdateLabelsRequest {
            namespace: "default".to_owned(),
            subject: Some(Subject::NamespaceItself(true)),
            ..Default::default()
        });
        match read.await {
            Err(error) if error.is_about_access() => has_users.store(true, Relaxed),
            answer => drop(answer?),
        }
        Ok(())
    }

    /// Calls `UpdateLabels`, which fails with `NOT_YET` until the cluster is upgraded.
    pub(crate) async fn call_labels(
        &self,
        request: v1::UpdateLabelsRequest,
    ) -> Result<v1::UpdateLabelsResponse> {
        let answer = self.call(Repeat::Always, request);
        answer.await.map_err(|error| match error.code() {
            // An older node reports only an unknown method, so replace that with an error that mentions the upgrade.
            Code::Unimplemented => not_yet("`labels`")
                .with_field("labels")
                .with_outcome_unknown(error.is_outcome_unknown()),
            _ => error,
        })
    }

    /// Whether the cluster recognizes the login. An older node ignores a login, and a certificate may belong to no user.
    async fn is_logged_in(&self) -> Result<bool> {
        if !self.has_login() {
            return Ok(false);
        }
        match self.who_am_i().await {
            Err(error) if error.is(Reason::NotYet) => Ok(false),
            answer => Ok(!answer?.secret_id.is_empty()),
        }
    }

    /// Whether the cluster is upgraded, for a caller that has a fallback for an older one.
    pub(crate) async fn is_upgraded(&self) -> Result<bool> {
        match self.check_upgraded().await {
            Ok(()) => Ok(true),
            Err(error) if error.is(Reason::NotYet) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Fails with `NOT_YET` if `group` is set and the cluster is not upgraded. An older node would ignore the group and act on the queue.
    pub(crate) async fn check_group(&self, group: &str) -> Result<()> {
        match group.is_empty() || self.is_upgraded().await? {
            true => Ok(()),
            false => Err(not_yet("naming a consumer group").with_field("group")),
        }
    }

    /// Fails with a `NOT_YET` error about the request's `field` unless the cluster is upgraded. Success is cached.
    pub(crate) async fn check_field(&self, field: &str) -> Result<()> {
        let is_known = &self.shared.knows_newer_fields;
        if !is_known.load(Relaxed) && !self.is_upgraded().await? {
            let name = field.rsplit('.').next().unwrap_or(field);
            return Err(not_yet(&format!("`{name}`")).with_field(field));
        }
        is_known.store(true, Relaxed);
        Ok(())
    }

    /// As `check_field`, for the settings that an older node would ignore.
    pub(crate) async fn check_settings(&self, settings: &QueueSettings) -> Result<()> {
        if settings.deduplication() == DeduplicationMode::UntilDone {
            self.check_field("settings.deduplication").await?;
        }
        if settings.on_key_failure() == KeyFailurePolicy::Hold {
            self.check_field("settings.on_key_failure").await?;
        }
        let newest = [
            ("priority_threshold", settings.priority_threshold.is_some()),
            ("ignore_keys", settings.ignore_keys),
            ("drop_expired", settings.drop_expired),
            ("compact", settings.compact),
            ("min_compaction_lag", settings.min_compaction_lag.is_some()),
            ("max_compaction_lag", settings.max_compaction_lag.is_some()),
            (
                "tombstone_retention",
                settings.tombstone_retention.is_some(),
            ),
            (
                "max_partition_bytes",
                settings.max_partition_bytes.is_some(),
            ),
        ];
        if let Some((name, _)) = newest.iter().find(|(_, is_set)| *is_set) {
            self.check_field_of_0_5_0(&format!("settings.{name}"))
                .await?;
        }
        let newer = [
            ("auto_delete", settings.auto_delete),
            ("keep_results", settings.keep_results.is_some()),
            ("delivery_delay", settings.delivery_delay.is_some()),
            ("no_isolation", settings.no_isolation),
            ("max_priority", settings.max_priority.is_some()),
            ("partitions", settings.partitions.is_some()),
            ("rabbitmq_rules", settings.rabbitmq_rules),
        ];
        self.check_settings_of_0_4_0(&newer).await
    }

    /// As `check_settings`, for a consumer group.
    pub(crate) async fn check_group_settings(&self, settings: &QueueSettings) -> Result<()> {
        let newer = [("no_isolation", settings.no_isolation)];
        self.check_settings_of_0_4_0(&newer).await
    }

    /// As `check_settings`, for an exchange.
    pub(crate) async fn check_exchange_settings(
        &self,
        settings: &v1::ExchangeSettings,
    ) -> Result<()> {
        let newer = [
            ("auto_delete", settings.auto_delete),
            ("rabbitmq_rules", settings.rabbitmq_rules),
        ];
        self.check_settings_of_0_4_0(&newer).await
    }

    /// As `check_settings`, for a binding. An older node would take it for the one without a filter.
    pub(crate) async fn check_binding_filter(&self, binding: &v1::Binding) -> Result<()> {
        match binding.filter.is_empty() {
            true => Ok(()),
            false => self.check_field_of_0_5_0("binding.filter").await,
        }
    }

    /// Fails with `NOT_YET` if one of these settings is set and the cluster is older than release 0.4.0.
    async fn check_settings_of_0_4_0(&self, settings: &[(&str, bool)]) -> Result<()> {
        match settings.iter().find(|(_, is_set)| *is_set) {
            Some((name, _)) => self.check_field_of_0_4_0(&format!("settings.{name}")).await,
            None => Ok(()),
        }
    }

    /// As `check_field`, for a field that is new in release 0.4.0.
    pub(crate) async fn check_field_of_0_4_0(&self, field: &str) -> Result<()> {
        let is_known = &self.shared.knows_settings_of_0_4_0;
        if !is_known.load(Relaxed) {
            self.check_field(field).await?;
            // After that check, a still lower version can only come from a node that has just started.
            if self.cluster().await?.state_machine_version == STATE_VERSION_OF_RELEASE_0_3_0 {
                let name = field.rsplit('.').next().unwrap_or(field);
                return Err(not_yet(&format!("`{name}`")).with_field(field));
            }
            is_known.store(true, Relaxed);
        }
        Ok(())
    }

    /// As `check_field`, for a field that is new in release 0.5.0.
    pub(crate) async fn check_field_of_0_5_0(&self, field: &str) -> Result<()> {
        self.check_field_of_0_4_0(field).await?;
        if self.cluster().await?.state_machine_version == STATE_VERSION_OF_RELEASE_0_4_0 {
            let name = field.rsplit('.').next().unwrap_or(field);
            return Err(not_yet(&format!("`{name}`")).with_field(field));
        }
        Ok(())
    }

    /// Fails with `NOT_YET` if the filter asks about failures or a group and the cluster is not upgraded. Neither is recorded until then.
    pub(crate) async fn check_filter_known(&self, filter: &MessageFilter) -> Result<()> {
        self.check_group(&filter.source_group).await?;
        let fields = [
            ("filter.failure_kinds", !filter.failure_kinds.is_empty()),
            ("filter.failure_reason", filter.failure_reason.is_some()),
            ("filter.failure_pattern", filter.failure_pattern.is_some()),
        ];
        match fields.into_iter().find(|(_, is_set)| *is_set) {
            Some((field, _)) if !self.is_upgraded().await? => {
                Err(not_yet("choosing messages by their failures").with_field(field))
            }
            _ => Ok(()),
        }
    }

    /// Makes a call that is new in release 0.3.0 or later. If a node is too old for it, tries the next, since releases are mixed during an upgrade.
    /// If all nodes are too old, fails with a `NOT_YET` error that names `what`.
    pub(crate) async fn call_newer<Q: Unary + Clone>(
        &self,
        what: &str,
        repeat: Repeat,
        request: Q,
    ) -> Result<Q::Response> {
        self.past_older_nodes(what, || self.call(repeat, request.clone()))
            .await
    }

    /// As `call_newer`, for any way to make the call.
    pub(crate) async fn past_older_nodes<R, F>(&self, what: &str, call: impl Fn() -> F) -> Result<R>
    where
        F: Future<Output = Result<R>>,
    {
        let mut outcome_unknown = false;
        for _ in 0..self.shared.pool.len() {
            match call().await {
                // `Unimplemented` without a field means that the node is too old for the call. With a field, the node knows the call.
                Err(error) if error.code() == Code::Unimplemented && error.field().is_none() => {
                    outcome_unknown |= error.is_outcome_unknown();
                }
                answer => {
                    return answer.map_err(|error| error.with_outcome_unknown(outcome_unknown));
                }
            }
        }
        Err(not_yet(what).with_outcome_unknown(outcome_unknown))
    }
}

/// The `NOT_YET` error for the feature `what`, which needs an upgraded cluster.
pub(crate) fn not_yet(what: &str) -> Error {
    let text = format!(
        "{what} must wait until the cluster is upgraded: `ticketrail cluster status` says what it waits for"
    );
    Error::new(Code::Unimplemented, Reason::NotYet.as_str(), text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::ClientOptions;
    use std::cell::Cell;
    use std::time::Duration;
    use tonic::{Response, Status};
    use tonic_types::{ErrorDetails, StatusExt};

    /// The status that a node of release 0.2.0 returns for an unknown method.
    fn no_such_method() -> Status {
        let details = ErrorDetails::with_error_info("NOT_YET", "ticketrail", []);
        Status::with_error_details(Code::Unimplemented, "no such method", details)
    }

    /// Calls a fake three-node cluster in which the first `older` nodes tried lack the method. Returns (result, number of nodes tried).
    async fn asked(older: u32) -> (Result<()>, u32) {
        let client = ClientOptions::new().connect_lazy(["http://127.0.0.1:1,2,3"]);
        let (client, calls) = (client.unwrap(), Cell::new(0));
        let send = |_, _| {
            calls.set(calls.get() + 1);
            std::future::ready(match calls.get() <= older {
                true => Err(no_such_method()),
                false => Ok(Response::new(())),
            })
        };
        let call = || client.attempt(Repeat::Always, Duration::ZERO, (), send);
        let answer = client.past_older_nodes("searching", call);
        (answer.await, calls.get())
    }

    #[tokio::test]
    async fn a_newer_call_passes_over_older_nodes() {
        assert!(matches!(asked(2).await, (Ok(()), 3)));
        let (answer, calls) = asked(3).await;
        let error = answer.unwrap_err();
        assert_eq!((error.reason(), calls), ("NOT_YET", 3));
        assert!(error.message().starts_with("searching must wait"));
    }
}
