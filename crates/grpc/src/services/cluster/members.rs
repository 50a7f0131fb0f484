//! The `ClusterService` calls that change the membership, and `WatchCluster`.

use std::pin::Pin;
use std::time::Duration;

use futures::Stream;
use ticketrail_broker::MembersAnswer;
use ticketrail_gateway::cluster::MemberChange;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::sync::mpsc;
use tokio::time::MissedTickBehavior;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Status};

use super::Cluster;
use crate::call::{admitted, admitted_locally};
use crate::limits;

pub(super) type Watched =
    Pin<Box<dyn Stream<Item = Result<v1::WatchClusterResponse, Status>> + Send>>;

impl Cluster {
    pub(super) async fn change<T>(
        &self,
        request: Request<T>,
        wanted: MemberChange,
    ) -> Result<MembersAnswer, Status> {
        let wanted = wanted.checked()?;
        let (_, deadline, broker) = admitted(&self.0, request)?;
        Ok(self.0.change_members(&broker, &wanted, deadline).await?)
    }

    pub(super) fn watch(
        &self,
        request: Request<v1::WatchClusterRequest>,
    ) -> Result<Watched, Problem> {
        let (request, _, broker) = admitted_locally(request)?;
        let caller = broker.caller().clone();
        let interval = match &request.interval {
            None => limits::WATCH_INTERVAL_DEFAULT,
            Some(written) => Duration::try_from(*written)
                .ok()
                .filter(|interval| *interval >= limits::WATCH_INTERVAL_MIN)
                .ok_or_else(|| Problem::invalid_field("interval", "at least 100 ms"))?,
        };
        let (seen, answers) = mpsc::channel(1);
        let gateway = self.0.clone();
        tokio::spawn(async move {
            let mut look = tokio::time::interval(interval);
            look.set_missed_tick_behavior(MissedTickBehavior::Delay);
            let mut before = None;
            loop {
                tokio::select! {
                    _ = look.tick() => {}
                    () = gateway.stopping.drains() => {
                        // A client that has disconnected needs no error.
                        let _ = seen.send(Err(gateway.shutting_down().into())).await;
                        return;
                    }
                    refusal = caller.shut_out() => {
                        let _ = seen.send(Err(refusal.into())).await;
                        return;
                    }
                    () = seen.closed() => return,
                }
                // If the caller has lost the login, `shut_out` reports that in the next iteration.
                let Ok(now) = gateway.cluster_status(&caller) else {
                    continue;
                };
                if before.as_ref() == Some(&now) {
                    continue;
                }
                let answer = v1::WatchClusterResponse {
                    cluster: Some(now.clone()),
                };
                if seen.send(Ok(answer)).await.is_err() {
                    return;
                }
                before = Some(now);
            }
        });
        Ok(Box::pin(ReceiverStream::new(answers)))
    }
}
