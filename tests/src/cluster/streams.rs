//! Streams of the default namespace and their groups, in the words of a test.

use ticketrail_proto::v1::stream_position::Kind;
use ticketrail_proto::v1::{
    CreateGroupRequest, GetGroupRequest, Group, PeekedMessage, QueueSettings, ReadStreamRequest,
    SeekGroupRequest, SeekGroupResponse, StreamPosition,
};
use tonic::{Response, Status};

use super::checks::conserved;
use super::{Clients, Cluster, NodeId, Refused, invites_retry, secs, until, within};

/// The oldest message that a stream keeps.
pub const EARLIEST: StreamPosition = StreamPosition {
    kind: Some(Kind::Earliest(true)),
};

/// The end of a stream.
pub const LATEST: StreamPosition = StreamPosition {
    kind: Some(Kind::Latest(true)),
};

/// The message at an offset.
#[must_use]
pub const fn offset(offset: u64) -> StreamPosition {
    StreamPosition {
        kind: Some(Kind::Offset(offset)),
    }
}

/// Asks to create a group with default settings.
#[must_use]
pub fn new_group(stream: &str, group: &str, start: StreamPosition) -> CreateGroupRequest {
    CreateGroupRequest {
        stream: stream.to_owned(),
        name: group.to_owned(),
        start: Some(start),
        ..CreateGroupRequest::default()
    }
}

impl Cluster {
    /// Creates a group with default settings.
    pub async fn create_group(&self, stream: &str, group: &str, start: StreamPosition) -> Group {
        self.create_group_with(stream, group, start, QueueSettings::default())
            .await
    }

    /// Creates a group.
    pub async fn create_group_with(
        &self,
        stream: &str,
        group: &str,
        start: StreamPosition,
        settings: QueueSettings,
    ) -> Group {
        let request = CreateGroupRequest {
            settings: Some(settings),
            ..new_group(stream, group, start)
        };
        let create = async |mut node: Clients| {
            let call = within(secs(5), request.clone());
            node.streams.create_group(call).await
        };
        let created = answered(self, &self.running(), create).await;
        created.group.expect("a group is answered")
    }

    /// A group, from whichever node answers.
    ///
    /// # Panics
    /// When its counts do not add up, or its lag is not what they say.
    pub async fn group(&self, stream: &str, group: &str) -> Group {
        let request = GetGroupRequest {
            namespace: String::new(),
            stream: stream.to_owned(),
            name: group.to_owned(),
        };
        let get = async |mut node: Clients| {
            let call = within(secs(5), request.clone());
            node.streams.get_group(call).await
        };
        let found = answered(self, &self.running(), get).await;
        let found = found.group.expect("a group is answered");
        let stats = found.stats.expect("a group has counts");
        conserved(group, &stats);
        let pending = stats.ready + stats.in_flight + stats.delayed;
        assert_eq!(found.lag, pending, "{found:?}");
        found
    }

    /// A group, as soon as it is so.
    pub async fn group_when(
        &self,
        stream: &str,
        group: &str,
        what: &str,
        is_so: impl Fn(&Group) -> bool,
    ) -> Group {
        until(what, secs(90), async || {
            let found = self.group(stream, group).await;
            if is_so(&found) { Ok(found) } else { Err(found) }
        })
        .await
    }

    /// Moves a group. The call is made once, since a second one would move it again.
    ///
    /// # Errors
    /// Why not, or why that is not known.
    pub async fn seek(
        &self,
        stream: &str,
        group: &str,
        to: StreamPosition,
    ) -> Result<SeekGroupResponse, Refused> {
        let request = SeekGroupRequest {
            stream: stream.to_owned(),
            name: group.to_owned(),
            to: Some(to),
            ..SeekGroupRequest::default()
        };
        let mut node = self.on(self.leader().await);
        let sought = node.streams.seek_group(within(secs(30), request)).await;
        sought
            .map(Response::into_inner)
            .map_err(|status| Refused::from(&status))
    }

    /// Shows each message that a stream keeps to `each`, as one node reads it, up to the end that the stream had at the first page.
    pub async fn read_stream(
        &self,
        node: NodeId,
        stream: &str,
        mut each: impl FnMut(PeekedMessage),
    ) {
        let (mut start, mut end) = (EARLIEST, None);
        loop {
            let request = ReadStreamRequest {
                stream: stream.to_owned(),
                start: Some(start),
                max_messages: Some(1_000),
                ..ReadStreamRequest::default()
            };
            let read = async |mut node: Clients| {
                let call = within(secs(20), request.clone());
                node.streams.read_stream(call).await
            };
            let page = answered(self, &[node], read).await;
            page.messages.into_iter().for_each(&mut each);
            if page.next_offset >= *end.get_or_insert(page.end_offset) {
                return;
            }
            start = offset(page.next_offset);
        }
    }
}

/// Calls one node after the other, while a refusal invites it.
async fn answered<T>(
    cluster: &Cluster,
    nodes: &[NodeId],
    call: impl AsyncFn(Clients) -> Result<Response<T>, Status>,
) -> T {
    let mut turns = nodes.iter().cycle();
    until("an answer about a stream", secs(60), async || {
        let node = turns.next().expect("a node runs");
        match call(cluster.on(*node)).await {
            Ok(answer) => Ok(answer.into_inner()),
            Err(status) if invites_retry(&status) => Err(Refused::from(&status).to_string()),
            Err(status) => panic!("{}", Refused::from(&status)),
        }
    })
    .await
}
