//! How long a right lasts after it was taken away, on each node and in virtual time.
//!
//! A user has a consumer and a publishing stream on every node. Each node in turn takes the call that ends the user's rights.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use futures::future::join_all;
use ticketrail_broker::internals::{Pipeline, attach};
use ticketrail_broker::{Credentials, NewUser, RequestedSecret, SecretRequest, Source, Valid};
use ticketrail_core::command::UpdateUser;
use ticketrail_core::{Permission, Right, STATE_VERSION};
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use super::clients::plain_settings;
use super::network::Reachable;
use super::run::{Options, on_virtual_time};
use super::world::World;
use crate::handle::Handle;
use crate::names;

const USER: &str = "billing";
const QUEUE: &str = "invoices";
/// Each node takes the change so often.
const ROUNDS_PER_NODE: usize = 2;
/// No fault is made, so what takes longer never happens.
const PATIENCE: Duration = Duration::from_secs(60);

/// The end of the user's streams on one node, in one round.
#[derive(Clone, Copy, Debug)]
pub struct Ended {
    /// The node that served the streams.
    pub node: u64,
    /// The node that took the change.
    pub changed_at: u64,
    /// From the call that took the rights away until both streams were told.
    pub after: Duration,
}

/// Gives and takes rights while `options.clients` other clients work.
///
/// # Panics
/// When a call fails, a stream ends early or never, or an invariant is violated.
#[must_use]
pub fn take_away(options: Options) -> Vec<Ended> {
    on_virtual_time(async {
        let mut world = World::new(options);
        for node in world.nodes.values_mut() {
            node.knows = STATE_VERSION;
        }
        world.restart_the_dead().await;
        let stop = Arc::new(AtomicBool::new(false));
        let formed = world.form(&mut world.client(u64::MAX, &stop)).await;
        formed.expect("a cluster is formed");
        for id in 0..world.options.clients {
            drop(tokio::spawn(world.client(id, &stop).run()));
        }
        let nodes = world.network.running();
        let token = on(&nodes[0], create_queue_and_user).await;
        let mut all = Vec::new();
        for changer in nodes.iter().cycle().take(ROUNDS_PER_NODE * nodes.len()) {
            all.extend(round(&mut world, changer, &token).await);
        }
        let (_, violations, _) = world.history.finish();
        assert!(violations.is_empty(), "{violations:#?}");
        all
    })
}

async fn round(world: &mut World, changer: &Reachable, token: &str) -> Vec<Ended> {
    let rights = || [Right::Publish, Right::Consume].map(Permission::everywhere);
    change(changer, rights().into(), Vec::new()).await;
    let nodes = world.network.running();
    let ends = join_all(nodes.iter().map(|node| open_streams(node, token))).await;
    // The change meets the nodes' timers at any point.
    world.pause(0, 500).await;
    let asked = Instant::now();
    change(changer, Vec::new(), rights().into()).await;
    let mut all = Vec::new();
    for (node, end) in nodes.iter().zip(ends) {
        let end = timeout(PATIENCE, end).await.expect("the streams end");
        let [first, last] = end.expect("they end for the right");
        assert!(first >= asked, "n{} ended a stream too early", node.id);
        all.push(Ended {
            node: node.id,
            changed_at: changer.id,
            after: last - asked,
        });
    }
    all
}

/// Returns the user's token.
async fn create_queue_and_user(admin: Handle) -> String {
    let created = admin.create_queue(
        names::name("", QUEUE),
        admin.valid(plain_settings()),
        Valid::no_labels(),
        deadline(),
    );
    created.await.expect("the queue is created");
    let user = NewUser {
        name: USER.to_owned(),
        description: String::new(),
        permissions: Vec::new(),
        secret: Some(SecretRequest {
            kind: RequestedSecret::Token,
            valid_for_ms: None,
        }),
        max_connections: 0,
        home: String::new(),
    };
    let created = admin.create_user(admin.valid(user), deadline()).await;
    let user = created.expect("the user is created").value;
    user.issued.token
}

async fn change(node: &Reachable, allow: Vec<Permission>, disallow: Vec<Permission>) {
    let update = UpdateUser {
        name: USER.to_owned(),
        allow,
        disallow,
        ..UpdateUser::default()
    };
    let changed = on(node, |admin| async move {
        admin
            .update_user(admin.valid(update), deadline())
            .await
            .map(drop)
    });
    changed.await.expect("the rights are changed");
}

/// Opens both streams. The task tells when the first and the last of them lost the right.
async fn open_streams(node: &Reachable, token: &str) -> JoinHandle<[Instant; 2]> {
    let token = token.to_owned();
    let opened = on(node, |admin| async move {
        let (broker, address) = (&admin.node, ([127, 0, 0, 1], 1).into());
        let source = Arc::new(Source::network(address, true));
        let caller = broker.log_in(Credentials::Token(&token), &source, deadline());
        let user = broker.authorized_for(&caller.await.expect("the token fits"));
        let consumer = attach(&user, consume_request(), deadline()).await;
        let publisher = Pipeline::open(&user, "", None).await;
        (
            consumer.expect("it may consume"),
            publisher.expect("it may publish"),
        )
    });
    let (consumer, publisher) = opened.await;
    node.life.spawn(async move {
        let (consuming, publishing) = (consumer.revoked(), publisher.revoked());
        let (one, other) = tokio::join!(
            async { (consuming.await.reason(), Instant::now()) },
            async { (publishing.await.reason(), Instant::now()) },
        );
        assert_eq!([one.0, other.0], [Reason::NotAllowed; 2]);
        [one.1.min(other.1), one.1.max(other.1)]
    })
}

fn consume_request() -> v1::ConsumeOpen {
    v1::ConsumeOpen {
        queue: QUEUE.to_owned(),
        prefetch: Some(1),
        consumer_name: USER.to_owned(),
        ..Default::default()
    }
}

/// Runs a call as a task of a node, with every right.
async fn on<T, F>(node: &Reachable, call: impl FnOnce(Handle) -> F) -> T
where
    T: Send + 'static,
    F: Future<Output = T> + Send + 'static,
{
    let admin = Handle::of_node(&node.broker);
    let task = node.life.spawn(call(admin));
    task.await.expect("the call does not panic")
}

fn deadline() -> Instant {
    Instant::now() + PATIENCE
}
