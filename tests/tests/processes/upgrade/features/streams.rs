//! Streams and their groups, which came with version 3.

use prost_types::FieldMask;
use ticketrail_core::STATE_VERSION;
use ticketrail_proto::checklist;
use ticketrail_proto::v1::*;
use ticketrail_tests::cluster::Refused;
use ticketrail_tests::cluster::streams::{EARLIEST, LATEST, new_group};
use tonic::Status;

use super::Asking;

const SINCE: u32 = 3;
const GROUP: &str = "billing";

impl Asking {
    pub(super) async fn streams(&mut self) {
        let mut topology = self.clients.topology.clone();
        let mut settings = checklist::settings();
        settings.retain(|setting| setting.alone.kind() == QueueKind::Stream);
        for mut setting in settings {
            let (since, field) = match setting.name.as_str() {
                "max_age" | "keep_forever" => (SINCE, "settings.kind"),
                "partitions" => (4, "settings.partitions"),
                // It is new in the next release.
                name => (STATE_VERSION, name),
            };
            // A stream needs a retention.
            setting.alone.keep_forever |= setting.alone.max_age.is_none();
            let stream = format!("{} stream {}", self.name, setting.name);
            let create = with!(CreateQueueRequest {
                name: &stream,
                settings: setting.alone.clone()
            });
            self.expect(since, field, topology.create_queue(create).await);
            let groups = [with!(DeclaredGroup {
                name: GROUP,
                start: EARLIEST
            })];
            let queues = [with!(DeclaredQueue {
                name: format!("{stream} declared"),
                settings: setting.alone,
                groups: groups
            })];
            let apply = with!(ApplyTopologyRequest {
                topology: with!(Topology { queues: queues })
            });
            self.expect(since, field, topology.apply_topology(apply).await);
            if since == SINCE {
                self.groups(&stream).await;
            }
        }
    }

    async fn groups(&self, stream: &str) {
        let mut streams = self.clients.streams.clone();
        let create = new_group(stream, GROUP, EARLIEST);
        self.expect_stream("create", streams.create_group(create).await);
        let get = with!(GetGroupRequest {
            stream: stream,
            name: GROUP
        });
        self.expect_stream("get", streams.get_group(get).await);
        let list = with!(ListGroupsRequest { stream: stream });
        self.expect_stream("list", streams.list_groups(list).await);
        let paths = vec!["max_deliveries".to_owned()];
        let update = with!(UpdateGroupRequest {
            stream: stream,
            name: GROUP,
            settings: with!(QueueSettings { max_deliveries: 3 }),
            update_mask: FieldMask { paths }
        });
        self.expect_stream("update", streams.update_group(update).await);
        let seek = with!(SeekGroupRequest {
            stream: stream,
            name: GROUP,
            to: LATEST
        });
        self.expect_stream("seek", streams.seek_group(seek).await);
        let read = with!(ReadStreamRequest {
            stream: stream,
            start: EARLIEST
        });
        self.expect_stream("read", streams.read_stream(read).await);
        let receive = with!(ReceiveRequest {
            queue: stream,
            group: GROUP
        });
        let received = self.clients.consumer.clone().receive(receive).await;
        self.expect_stream("receive", received);
        if self.version == SINCE {
            let skip = with!(DeleteMessagesRequest {
                queue: stream,
                group: GROUP,
                messages: [with!(MessageReference { message_id: 1_u64 })]
            });
            self.expect(
                4,
                "group",
                self.clients.messages.clone().delete_messages(skip).await,
            );
        }
        let delete = with!(DeleteGroupRequest {
            stream: stream,
            name: GROUP
        });
        self.expect_stream("delete", streams.delete_group(delete).await);
    }

    /// Before its version the stream was refused. A call for it says that it is not there, or that groups must wait.
    #[track_caller]
    fn expect_stream<T>(&self, call: &str, answer: Result<T, Status>) {
        let refused = answer.as_ref().err().map(Refused::from);
        match refused.filter(|refused| refused.reason == "QUEUE_NOT_FOUND") {
            Some(refused) => assert!(self.version < SINCE, "{call}: {refused}"),
            None => self.expect(SINCE, "group", answer),
        }
    }
}
