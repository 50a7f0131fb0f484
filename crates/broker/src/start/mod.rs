//! The start of a broker: it makes the parts, gives each what it needs, and spawns the tasks. No other folder uses this one.
//!
//! [`Broker::start`] names every task that runs for as long as the node does.

mod config;
mod sinks;

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_core::Owner;
use ticketrail_raft::{AppliedSink, Replica};
use tokio::task::JoinSet;

pub use self::config::BrokerConfig;
use self::sinks::Sinks;
use crate::access::directory::Directory;
use crate::access::{Access, end_secrets, follow_providers, keep_fresh, watch_signing_key};
use crate::archive::{self, Archive};
use crate::bodies::{Archived, BROWSED_BYTES_MAX, Bodies, RecentEntries};
use crate::broker::{Broker, Parts};
use crate::bucket::BucketAccess;
use crate::cluster::announce::announce;
use crate::cluster::health;
use crate::cluster::lost_nodes::watch_for_lost_nodes;
use crate::cluster::upgrade::raise_version;
use crate::cluster::{Cluster, members};
use crate::consuming::{Deliverer, sessions, workers};
use crate::dead_letters;
use crate::hub::{Hub, given_up_log};
use crate::log::Log;
use crate::log::peers::Peers;
use crate::log::route::Link;
use crate::overload::{self, Admission};
use crate::partitions;
use crate::schedules;
use crate::shards::Shards;
use crate::streams::largest;

/// Why a broker did not start.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct StartError(pub String);

impl Broker {
    /// Starts the replica and the broker's tasks. `start_replica` is called with the sink for applied entries.
    /// Must be called inside a tokio runtime.
    ///
    /// # Errors
    /// Any error from `start_replica`.
    pub async fn start<F, E>(
        config: BrokerConfig,
        link: Arc<dyn Link>,
        start_replica: impl FnOnce(Arc<dyn AppliedSink>) -> F,
    ) -> Result<Self, StartError>
    where
        F: Future<Output = Result<Replica, E>>,
        E: std::fmt::Display,
    {
        let owner = Owner {
            node: config.node,
            boot: config.boot,
            connection: 0,
        };
        let hub = Arc::new(Hub::new(owner));
        let directory = Arc::new(Directory::new());
        let has_shards = Arc::new(AtomicBool::new(false));
        let sink: Arc<dyn AppliedSink> = Arc::new(Sinks {
            directory: Arc::clone(&directory),
            hub: Arc::clone(&hub),
            has_shards: Arc::clone(&has_shards),
        });
        let replica = start_replica(sink)
            .await
            .map_err(|error| StartError(error.to_string()))?;
        replica.with_state(|state| {
            directory.replace(state);
            has_shards.store(state.has_shards(), Ordering::Relaxed);
        });
        let mut tasks = JoinSet::new();
        let mut spawn = |name: &'static str, task: BoxFuture<'static, ()>| {
            let replica = replica.clone();
            let task = guarded(name, task, move |why| replica.fail(why)).boxed();
            tasks.spawn((config.enclose)(task));
        };

        let admission = Arc::new(Admission::new(config.admission.clone()).of_node(config.node));
        let peers = Arc::new(Peers::new(
            config.node,
            config.voters,
            Arc::clone(&config.wall_clock),
        ));
        let bucket = Arc::new(BucketAccess::new(config.open_bucket, config.wall_clock));
        let archived = Arc::new(Archived::new(
            replica.clone(),
            Arc::clone(&bucket),
            Arc::clone(&config.enclose),
        ));
        let log = Arc::new(Log::start(
            Arc::clone(&hub),
            replica.clone(),
            peers,
            &link,
            &config.admission,
            &mut spawn,
        ));
        // The users of a shard are those of `main`.
        let first_admin = config.first_admin.filter(|_| config.shard.is_none());
        let shards = Shards {
            log: Arc::clone(&log),
            link: Arc::clone(&link),
            name: config.shard,
            are_many: has_shards,
            place: (config.node.0 as usize).into(),
            hashed: None.into(),
        };
        let access = Arc::new(Access::new(
            shards,
            directory,
            first_admin,
            config.signing_key,
            config.oidc,
            Arc::clone(&config.entropy),
        ));
        let deliverer = Arc::new(Deliverer::new(
            Arc::clone(&log),
            Arc::clone(&admission),
            Arc::clone(&config.entropy),
            Arc::clone(&config.enclose),
            Arc::clone(&archived),
        ));
        let browsed = Arc::new(Bodies::new(
            replica.clone(),
            &config.enclose,
            Arc::new(RecentEntries::new(BROWSED_BYTES_MAX)),
            archived,
        ));
        let cluster = Arc::new(Cluster::new(
            Arc::clone(&log),
            config.cluster_id,
            config.disk,
            config.state_version,
        ));

        let lost = watch_for_lost_nodes(Arc::clone(&log));
        spawn("watch for lost nodes", lost.boxed());
        let announcement = announce(
            Arc::clone(&cluster),
            Arc::clone(&access),
            Arc::clone(&config.entropy),
        );
        spawn("announcement", announcement.boxed());
        let watch = overload::watch(Arc::clone(&admission), replica.clone());
        spawn("watch over admission", watch.boxed());
        let largest = largest::watch(Arc::clone(&admission), replica.clone());
        spawn("watch over the largest streams", largest.boxed());
        let sessions = sessions::reconcile(Arc::clone(&log));
        spawn("watch over sessions", sessions.boxed());
        let workers = workers::report::keep_current(Arc::clone(&deliverer));
        spawn("watch over workers", workers.boxed());
        let changes = members::finish_changes(Arc::clone(&cluster));
        spawn("watch over changes of the members", changes.boxed());
        let upgrade = raise_version(Arc::clone(&cluster), Arc::clone(&admission));
        spawn("watch over versions", upgrade.boxed());
        let given_up = given_up_log::tell(hub, replica.clone(), log.leadership.clone());
        spawn("word of what is given up", given_up.boxed());
        let letters = dead_letters::work(Arc::clone(&log), Arc::clone(&browsed));
        spawn("work on dead letters", letters.boxed());
        let keys = partitions::keys::work(Arc::clone(&log), Arc::clone(&deliverer.bodies));
        spawn("work on the keys of records", keys.boxed());
        let cleaning =
            partitions::cleaning::work(Arc::clone(&log), Arc::clone(&browsed), (config.entropy)());
        spawn("cleaning of partitions", cleaning.boxed());
        let schedules = schedules::work(Arc::clone(&log), Arc::clone(&admission));
        spawn("work on schedules", schedules.boxed());
        let archive = Archive {
            log: Arc::clone(&log),
            access: Arc::clone(&bucket),
            entropy: Arc::clone(&config.entropy),
            cluster_id: config.cluster_id,
        };
        spawn(
            "watch over the archive",
            archive::follow(archive.clone()).boxed(),
        );
        spawn(
            "work on the archive",
            archive::work(archive, config.page_items).boxed(),
        );
        let looks = health::watch(Arc::clone(&cluster));
        spawn("watch over health", looks.boxed());
        let tries = health::probe_leader(Arc::clone(&cluster), link);
        spawn("watch over the way to the leader", tries.boxed());
        spawn("refresh of users", keep_fresh(Arc::clone(&access)).boxed());
        spawn("end of secrets", end_secrets(Arc::clone(&access)).boxed());
        let signing_key = watch_signing_key(Arc::clone(&access));
        spawn("watch over the signing key", signing_key.boxed());
        let providers = follow_providers(Arc::clone(&access));
        spawn("watch over the OIDC providers", providers.boxed());

        Ok(Self::of(Parts {
            log,
            access,
            admission,
            deliverer,
            cluster,
            browsed,
            bucket,
            entropy: config.entropy,
            totals: Default::default(),
            producer_ids: Default::default(),
            tracer: Default::default(),
            tasks: tokio::sync::Mutex::new(tasks),
        }))
    }
}

/// Runs a broker task, and stops the node if the task panics. Otherwise a leader whose proposer had died
/// would keep the other nodes from electing a working leader.
async fn guarded(
    name: &'static str,
    task: BoxFuture<'static, ()>,
    failed: impl FnOnce(&str) + Send,
) {
    if AssertUnwindSafe(task).catch_unwind().await.is_err() {
        failed(&format!("the broker's {name} ended by a panic"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_that_panics_is_told_of() {
        let mut why = None;
        let task = async { panic!("planted") };
        guarded("route", task.boxed(), |reason| {
            why = Some(reason.to_owned())
        })
        .await;
        assert_eq!(why.as_deref(), Some("the broker's route ended by a panic"));
        guarded("route", async {}.boxed(), |_| panic!("it ended well")).await;
    }
}
