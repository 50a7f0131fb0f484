//! The bucket: requests that take their time, fail, hang, take effect although they have failed, and carry damaged bytes. A request on its
//! way outlives the life that sent it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, ready};
use ticketrail_raft::{ArchiveError, Bucket};
use tokio::time::sleep;

use super::dice::Dice;
use super::history::History;

/// How long a request hangs at most, and how long after its failure it may still take effect.
const HANG_MS_MAX: u64 = 5_000;

type Answer<'a, T> = BoxFuture<'a, Result<T, ArchiveError>>;

/// The objects. As a [`Bucket`], it answers at once and never fails.
#[derive(Default)]
pub(crate) struct Stored(Mutex<BTreeMap<String, Bytes>>);

/// The way from the nodes to the objects.
pub(crate) struct SimBucket {
    stored: Arc<Stored>,
    history: Arc<History>,
    state: Mutex<(Dice, Service)>,
}

/// How requests are served.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Service {
    /// The only node that is served so. The others get [`GOOD`].
    pub(crate) node: Option<u64>,
    /// The longest time for each direction.
    pub(crate) delay_ms_max: u64,
    pub(crate) failed_percent: u64,
    pub(crate) damaged_percent: u64,
}

/// The service while nothing is wrong.
pub(crate) const GOOD: Service = Service {
    node: None,
    delay_ms_max: 10,
    failed_percent: 0,
    damaged_percent: 0,
};

/// One node's connection.
pub(crate) struct Connection {
    pub(crate) node: u64,
    pub(crate) bucket: Arc<SimBucket>,
}

/// What becomes of a request.
struct Fate {
    /// When it takes effect, if it does.
    effect_ms: Option<u64>,
    answer_ms: u64,
    fails: bool,
    /// Chooses the damage to its bytes.
    damage: Option<u64>,
}

impl SimBucket {
    pub(crate) fn new(dice: Dice, history: Arc<History>) -> Arc<Self> {
        Arc::new(Self {
            stored: history.archive(|archive| archive.stored.clone()),
            history,
            state: Mutex::new((dice, GOOD)),
        })
    }

    pub(crate) fn set_service(&self, service: Service) {
        self.state.lock().expect("no panic under this lock").1 = service;
    }

    fn fate(&self, node: u64) -> Fate {
        let (dice, service) = &mut *self.state.lock().expect("no panic under this lock");
        let is_hit = service.node.is_none_or(|only| only == node);
        let service = if is_hit { *service } else { GOOD };
        let [there, back] = [(); 2].map(|()| dice.between(1, service.delay_ms_max));
        let (fails, long) = (
            dice.percent(service.failed_percent),
            dice.between(1_000, HANG_MS_MAX),
        );
        let (what, effect_ms, answer_ms) = match fails.then(|| dice.below(10)) {
            None => ("answered requests", Some(there), there + back),
            Some(0) => ("requests that hung", None, long),
            Some(1) => ("requests that took effect late", Some(long), back),
            Some(2..=4) => ("lost answers", Some(there), there + back),
            Some(_) => ("refused requests", None, there + back),
        };
        self.history.reached(what);
        Fate {
            effect_ms,
            answer_ms,
            fails,
            damage: dice.percent(service.damaged_percent).then(|| dice.next()),
        }
    }

    /// Flips a bit, or cuts off the end.
    fn carry(&self, bytes: Bytes, damage: Option<u64>) -> Bytes {
        let Some(damage) = damage.filter(|_| !bytes.is_empty()) else {
            return bytes;
        };
        self.history.reached("damaged transfers");
        let (mut bytes, at) = (bytes.to_vec(), (damage >> 8) as usize % bytes.len());
        match damage % 10 {
            bit @ 0..8 => bytes[at] ^= 1 << bit,
            _ => bytes.truncate(at),
        }
        bytes.into()
    }
}

impl Connection {
    fn request<T: Send + 'static>(
        &self,
        verb: &'static str,
        name: &str,
        effect: impl FnOnce(&SimBucket, &str, Option<u64>) -> Result<T, ArchiveError> + Send + 'static,
    ) -> Answer<'static, T> {
        let (node, bucket, name) = (self.node, self.bucket.clone(), name.to_owned());
        Box::pin(async move {
            let fate = bucket.fate(node);
            let done = fate.effect_ms.map(|ms| {
                tokio::spawn(async move {
                    sleep(Duration::from_millis(ms)).await;
                    bucket.history.note(format_args!("n{node} {verb} {name}"));
                    effect(&bucket, &name, fate.damage)
                })
            });
            sleep(Duration::from_millis(fate.answer_ms)).await;
            match done.filter(|_| !fate.fails) {
                Some(done) => done.await.expect("the bucket does not panic"),
                None => Err(ArchiveError::Bucket("the bucket is away".to_owned())),
            }
        })
    }
}

impl Bucket for Connection {
    fn put<'a>(&'a self, name: &'a str, pieces: Vec<Bytes>) -> Answer<'a, ()> {
        self.request("writes", name, move |bucket, name, damage| {
            let (history, sent) = (&bucket.history, Bytes::from(pieces.concat()));
            history.must(history.archive(|archive| archive.written(name, &sent)));
            let arrived = bucket.carry(sent, damage);
            bucket.stored.lock().insert(name.to_owned(), arrived);
            Ok(())
        })
    }

    fn get<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> Answer<'a, Bytes> {
        let node = self.node;
        self.request("reads", name, move |bucket, name, damage| {
            let history = &bucket.history;
            if history.archive(|archive| archive.is_read_for_client(node, name)) {
                history.reached("reads for clients");
            }
            Ok(bucket.carry(bucket.stored.read(name, range)?, damage))
        })
    }

    fn delete<'a>(&'a self, name: &'a str) -> Answer<'a, ()> {
        self.request("deletes", name, |bucket, name, _| {
            let history = &bucket.history;
            history.must(history.archive(|archive| archive.objects.deleted(name)));
            match (bucket.stored.lock().remove(name), name.split('/').nth(1)) {
                (Some(_), Some("packs")) => history.reached("deleted packs"),
                (Some(_), Some("points")) => history.reached("deleted restore points"),
                _ => {}
            }
            Ok(())
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> Answer<'a, Vec<String>> {
        self.request("lists", folder, |bucket, folder, _| {
            Ok(bucket.stored.names_in(folder))
        })
    }
}

impl Stored {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Bytes>> {
        self.0.lock().expect("no panic under this lock")
    }

    fn read(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, ArchiveError> {
        let bytes = self.lock().get(name).cloned();
        let bytes = bytes.ok_or_else(|| ArchiveError::Missing(name.to_owned()))?;
        let Range { start, end } = range.unwrap_or(0..u64::MAX);
        let [start, end] = [start, end].map(|at| at.min(bytes.len() as u64) as usize);
        Ok(bytes.slice(start..end))
    }

    fn names_in(&self, folder: &str) -> Vec<String> {
        let objects = self.lock();
        let below = objects.keys().filter_map(|name| match folder {
            "" => Some(name.as_str()),
            _ => name.strip_prefix(folder)?.strip_prefix('/'),
        });
        let names = BTreeSet::from_iter(below.filter_map(|rest| rest.split('/').next()));
        names.into_iter().map(str::to_owned).collect()
    }
}

impl Bucket for Stored {
    fn put<'a>(&'a self, _: &'a str, _: Vec<Bytes>) -> Answer<'a, ()> {
        unreachable!("the invariants only read")
    }

    fn get<'a>(&'a self, name: &'a str, range: Option<Range<u64>>) -> Answer<'a, Bytes> {
        Box::pin(ready(self.read(name, range)))
    }

    fn delete<'a>(&'a self, _: &'a str) -> Answer<'a, ()> {
        unreachable!("the invariants only read")
    }

    fn list<'a>(&'a self, folder: &'a str) -> Answer<'a, Vec<String>> {
        Box::pin(ready(Ok(self.names_in(folder))))
    }
}
