//! Checks the archive's objects, one in each call: its owner, its packs, and then the parts of its restore points.

use std::collections::BTreeMap;
use std::ops::Range;

use ticketrail_core::archive::{ArchiveRow, ObjectKey, PackRow};
use ticketrail_core::{LiveRun, State, SurveyCursor};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use ticketrail_raft::{ArchiveError, Objects, PointName};
use tokio::task::yield_now;
use tokio::time::{Instant, timeout_at};

use super::Archive;
use crate::broker::AuthorizedBroker;
use crate::bucket::{ArchiveWork, problem_of};

/// Ends the page tokens of a run that has found a fault.
const FAULTY: &str = " faulty";

/// How many streams the fault of a pack names.
const NAMED_STREAMS_MAX: usize = 10;
const RUNS_PER_HOLD: usize = 256;

/// The next object to check.
#[derive(Clone, Copy)]
enum Next {
    Owner,
    /// The first pack that ends after this log index.
    Pack(u64),
    /// The first retired pack from this key on. A restore point may name it.
    Retired(u64),
    /// A part of the first restore point from this log index on.
    Point(u64, usize),
}

impl Next {
    fn parse(token: &str) -> Option<Self> {
        match token.split(' ').collect::<Vec<_>>()[..] {
            [""] => Some(Self::Owner),
            ["pack", index] => index.parse().ok().map(Self::Pack),
            ["retired", key] => key.parse().ok().map(Self::Retired),
            ["point", index, part] => Some(Self::Point(index.parse().ok()?, part.parse().ok()?)),
            _ => None,
        }
    }

    fn token(self) -> String {
        match self {
            Self::Owner => String::new(),
            Self::Pack(index) => format!("pack {index}"),
            Self::Retired(key) => format!("retired {key}"),
            Self::Point(index, part) => format!("point {index} {part}"),
        }
    }
}

/// What one step has found.
struct Checked {
    next: Option<Next>,
    bytes: u64,
    fault: Option<v1::ArchiveFault>,
}

impl AuthorizedBroker {
    /// Reads the next object of the archive, and checks every byte. With `repair`, the leader replaces a bad pack from its own disk.
    ///
    /// # Errors
    /// `ARCHIVE_NOT_READY` without an archive, or if the bucket fails; `NOT_LEADER` for a repair on another node.
    pub async fn verify_archive(
        &self,
        request: &v1::VerifyArchiveRequest,
        deadline: Instant,
    ) -> Result<v1::VerifyArchiveResponse, Problem> {
        self.caller().require_admin().await?;
        let mut is_faulty = request.page_token.ends_with(FAULTY);
        let next = Next::parse(request.page_token.trim_end_matches(FAULTY));
        let next =
            next.ok_or_else(|| Problem::invalid_field("page_token", "that of the last answer"))?;
        if request.repair && !self.log().leadership.borrow().is_leader {
            return Err(Problem::not_leader(None));
        }
        self.log().read_barrier(deadline).await?;
        let archive = self.broker().archive();
        let row = archive
            .row()
            .ok_or_else(|| Problem::new(Reason::ArchiveNotReady, "this cluster has no archive"))?;
        let checked = timeout_at(deadline, archive.check_next(&row, next, request.repair)).await;
        let checked = checked.unwrap_or_else(|_| {
            Err(ArchiveError::Bucket(
                "the bucket did not answer in time".to_owned(),
            ))
        });
        let checked = checked.map_err(|error| problem_of(&error))?;
        if let Some(fault) = checked.fault.as_ref().filter(|it| !it.is_repaired) {
            is_faulty = true;
            let why = ArchiveError::Local(format!(
                "the object `{}` is missing or damaged; this shows until `ticketrail archive verify` finds nothing",
                fault.object
            ));
            let _ = archive.access.note::<()>(ArchiveWork::Verify, Err(why));
        } else if checked.next.is_none() && !is_faulty {
            let _ = archive.access.note(ArchiveWork::Verify, Ok(()));
        }
        let token = |next: Next| next.token() + if is_faulty { FAULTY } else { "" };
        Ok(v1::VerifyArchiveResponse {
            next_page_token: checked.next.map(token).unwrap_or_default(),
            bytes: checked.bytes,
            fault: checked.fault,
        })
    }
}

impl Archive {
    async fn check_next(
        &self,
        row: &ArchiveRow,
        next: Next,
        repair: bool,
    ) -> Result<Checked, ArchiveError> {
        let (objects, replica) = (self.access.objects(&row.settings.url)?, &self.log.replica);
        let go_on = |next| Checked {
            next,
            bytes: 0,
            fault: None,
        };
        match next {
            Next::Owner => {
                let mut fault = fault_of(
                    objects.owner(row.id).await,
                    "no node uses the folder without it",
                )?
                .err();
                // After a repair in a mount point, uploads would go on there, and be hidden by the next mount.
                if fault.is_some() && !objects.has_folder(row.id).await? {
                    return Err(ArchiveError::Bucket(format!(
                        "this node does not see the cluster's folder `{:016x}`: mount the share, or check the node's `archive.endpoint`. \
                         Only if the folder is lost for good, create an empty one, and verify again",
                        row.id.0
                    )));
                }
                if let Some(fault) = fault.as_mut().filter(|_| repair) {
                    objects.put_owner(row.id, &self.owner()).await?;
                    fault.is_repaired = true;
                }
                Ok(Checked {
                    fault,
                    ..go_on(Some(Next::Pack(0)))
                })
            }
            Next::Pack(index) => match replica.with_state(|it| it.packs_from(index).next()) {
                Some((first, pack)) => self.check_pack(&objects, row, first, pack, repair).await,
                None => Ok(go_on(Some(Next::Retired(0)))),
            },
            Next::Retired(key) => {
                let Some((key, pack)) = replica.with_state(|it| next_named(it, ObjectKey(key)))
                else {
                    return Ok(go_on(Some(Next::Point(0, 0))));
                };
                let fault = fault_of(
                    objects.verify_pack(&pack).await,
                    "only older restore points need it",
                )?
                .err();
                let is_named = replica
                    .with_state(|it| next_named(it, key))
                    .is_some_and(|(still, _)| still == key);
                let next = key
                    .0
                    .checked_add(1)
                    .map_or(Next::Point(0, 0), Next::Retired);
                Ok(Checked {
                    next: Some(next),
                    bytes: pack.object.bytes,
                    fault: fault.filter(|_| is_named),
                })
            }
            Next::Point(from, part) => {
                let find = |state: &State| state.points_from(from).next();
                let Some((index, point)) = replica.with_state(find) else {
                    return Ok(go_on(None));
                };
                let part = if index == from { part } else { 0 };
                let name = PointName {
                    taken_at: point.taken_at,
                    archive: row.id,
                    key: point.key,
                };
                let effect = format!(
                    "the restore point of {} cannot be restored",
                    ticketrail_proto::public::timestamp(point.taken_at)
                );
                let after = Some(Next::Point(index + 1, 0));
                Ok(
                    match fault_of(objects.verify_part(name, part).await, &effect)? {
                        Ok((bytes, true)) => Checked {
                            bytes,
                            ..go_on(after)
                        },
                        Ok((bytes, false)) => Checked {
                            bytes,
                            ..go_on(Some(Next::Point(index, part + 1)))
                        },
                        // It may have expired meanwhile.
                        Err(_) if replica.with_state(find) != Some((index, point)) => go_on(after),
                        Err(fault) => Checked {
                            fault: Some(fault),
                            ..go_on(after)
                        },
                    },
                )
            }
        }
    }

    /// Names the offsets that streams have in these log entries, so that readers can be moved past them.
    async fn streams_in(&self, indexes: Range<u64>) -> String {
        let (replica, mut streams) = (&self.log.replica, BTreeMap::new());
        let mut at = Some(SurveyCursor::within(indexes));
        while let Some(from) = at {
            let mut note = |run: LiveRun| {
                if run.is_in_stream {
                    let last = run.offset.0 + u64::from(run.count) - 1;
                    streams.entry(run.queue).or_insert((run.offset.0, last)).1 = last;
                }
            };
            at = replica.with_state(|state| state.survey(from, RUNS_PER_HOLD, &mut note));
            yield_now().await;
        }
        let others = streams.len().saturating_sub(NAMED_STREAMS_MAX);
        let named = streams.into_iter().take(NAMED_STREAMS_MAX);
        let named = named.filter_map(|(id, (first, last))| {
            replica.with_state(|state| {
                let stream = state.queue_by_id(id)?;
                let (namespace, name) = (stream.namespace, stream.name);
                Some(format!(
                    "; offsets {first} to {last} of `{namespace}/{name}`"
                ))
            })
        });
        let others = (others > 0).then(|| format!("; and {others} more streams"));
        named.chain(others).collect()
    }

    async fn check_pack(
        &self,
        objects: &Objects,
        row: &ArchiveRow,
        first: u64,
        pack: PackRow,
        repair: bool,
    ) -> Result<Checked, ArchiveError> {
        let effect = "its messages can be read only on nodes that still have them";
        let mut fault = fault_of(objects.verify_pack(&pack).await, effect)?.err();
        let _turn = match fault.is_some() && repair {
            true => Some(self.access.uploading.lock().await),
            false => None,
        };
        // It may have been replaced meanwhile.
        fault.take_if(|_| {
            self.log
                .replica
                .with_state(|it| it.packs_from(first).next())
                != Some((first, pack))
        });
        if let Some(fault) = fault.as_mut().filter(|_| repair) {
            match self.log.replica.archiver().repair(first..pack.end).await {
                Ok(packed) => {
                    fault.is_repaired = self.set_pack(objects, row, packed).await.map(|_| true)?
                }
                Err(_) => fault.effect = format!("{effect}, and node {} does not", self.log.node()),
            }
        }
        if let Some(fault) = fault.as_mut().filter(|it| !it.is_repaired) {
            fault.effect += &self.streams_in(first..pack.end).await;
        }
        Ok(Checked {
            next: Some(Next::Pack(pack.end)),
            bytes: pack.object.bytes,
            fault,
        })
    }
}

/// The first retired pack from `key` on that a restore point names.
fn next_named(state: &State, key: ObjectKey) -> Option<(ObjectKey, PackRow)> {
    state.retired_from(key).find_map(|(key, retired)| {
        let (index, _) = state.points_from(retired.added_index).next()?;
        let object = retired.pack.filter(|_| index < retired.retired_index)?;
        Some((
            key,
            PackRow {
                archive: retired.archive,
                object,
                ..PackRow::default()
            },
        ))
    })
}

/// Tells a bad object from a bucket that fails.
fn fault_of<T>(
    read: Result<T, ArchiveError>,
    effect: &str,
) -> Result<Result<T, v1::ArchiveFault>, ArchiveError> {
    let (object, is_missing) = match read {
        Ok(read) => return Ok(Ok(read)),
        Err(ArchiveError::Missing(name)) => (name, true),
        Err(ArchiveError::Damaged(name)) => (name, false),
        Err(error) => return Err(error),
    };
    Ok(Err(v1::ArchiveFault {
        object,
        is_missing,
        effect: effect.to_owned(),
        is_repaired: false,
    }))
}
