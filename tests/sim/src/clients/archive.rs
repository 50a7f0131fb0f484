//! The operator of the archive: enables it with short intervals and small disks, changes its settings, and now and then disables it.

use ticketrail_core::State;
use ticketrail_proto::v1;

use super::messages::span;
use super::{Client, Told};
use crate::handle::Handle;

/// Works until the clients are told to stop and a later restore point exists. With `ends_off` it then turns the archive off.
pub(crate) async fn run(mut client: Client, ends_off: bool) {
    // Meanwhile streams get old messages, which may leave the disks as soon as they are packed.
    client.pause(0, 4_000).await;
    while !client.stopped() {
        client.enable_archive().await;
        client.pause(1_000, 6_000).await;
        if client.dice.percent(15) {
            client.disable_archive().await;
            client.pause(100, 3_000).await;
        }
    }
    client.enable_archive().await;
    let end = client.history.confirmed_index();
    client
        .wait_for(move |state| state.points_from(end).next().is_some())
        .await;
    if ends_off {
        client.disable_archive().await;
        client.wait_for(|state| state.archive().is_none()).await;
    }
}

impl Client {
    async fn enable_archive(&mut self) {
        let settings = v1::ArchiveSettings {
            keep_local_bytes: Some(self.dice.below(3) * (30 << 10)),
            restore_point_every: Some(span(self.dice.between(1_000, 2_000))),
            keep_restore_points: Some(span(self.dice.between(1_000, 4_000))),
            delete_after: Some(span(self.dice.between(1_000, 2_000))),
        };
        let enable = move |broker: Handle, by| async move {
            let request = v1::EnableArchiveRequest {
                url: "s3://simulated".to_owned(),
                settings: Some(settings),
                ..Default::default()
            };
            let ask_nobody = |_, _| Box::pin(async { Vec::new() }) as _;
            broker.enable_archive(&request, &ask_nobody, by).await
        };
        while !matches!(self.call(enable).await, Told::Done(())) {
            self.pause(50, 200).await;
        }
    }

    async fn disable_archive(&mut self) {
        let disable = |broker: Handle, by| async move { broker.disable_archive(by).await };
        while !matches!(self.call(disable).await, Told::Done(_)) {
            self.pause(50, 200).await;
        }
    }

    async fn wait_for(&mut self, is_so: impl Fn(&State) -> bool + Copy + Send + 'static) {
        let read = move |broker: Handle, by| async move { broker.node.read(by, is_so).await };
        while !self.until_answered(read).await {
            self.pause(100, 200).await;
        }
    }
}
