//! What nodes send each other.

use bytes::Bytes;
use ticketrail_proto::peer::*;

use super::golden;
use crate::samples;

fn header() -> Option<Header> {
    Some(Header {
        cluster_id: (0..16).collect::<Vec<u8>>().into(),
        sender_node_id: 1,
        target_node_id: 2,
        group_id: 5,
        boot_id: 0xb007,
        state_version_max: 0,
    })
}

fn vote() -> Option<Vote> {
    Some(Vote {
        term: 4,
        node_id: 1,
        committed: true,
    })
}

fn log_id() -> Option<LogId> {
    Some(LogId {
        term: 3,
        index: 7_000,
    })
}

fn digest() -> Option<Digest> {
    Some(Digest {
        index: 6_999,
        low: 1,
        high: u64::MAX,
    })
}

fn refusal() -> NotProposed {
    NotProposed {
        reason: "NOT_LEADER".to_owned(),
        leader_node_id: 3,
        retry_after_ms: 50,
    }
}

#[test]
fn votes() {
    let last_log_id = log_id();
    golden(
        "peer/vote_request",
        &VoteRequest {
            header: header(),
            vote: vote(),
            last_log_id,
            leadership_transfer: true,
        },
    );
    golden(
        "peer/vote_response",
        &VoteResponse {
            header: header(),
            vote: vote(),
            granted: true,
            last_log_id,
        },
    );
    golden(
        "peer/pre_vote_request",
        &PreVoteRequest {
            header: header(),
            acknowledged: None,
            report: None,
            doubt: String::new(),
            vote: vote(),
            last_log_id,
        },
    );
    golden(
        "peer/pre_vote_response",
        &PreVoteResponse {
            header: header(),
            vote: vote(),
            granted: true,
            last_log_id,
            ..Default::default()
        },
    );
}

#[test]
fn old_disks() {
    use ticketrail_proto::peer::{Absence, Acknowledged, Fingerprint, Floor, PastRecord};
    let had = Acknowledged {
        node_id: 2,
        term: 3,
        index: 40,
        committed_index: 39,
    };
    let answer = PreVoteResponse {
        acknowledged: Some(had),
        voters: vec![1, 2, 3],
        unverified: true,
        ..Default::default()
    };
    golden("peer/pre_vote_response_unverified", &answer);
    let floor = Some(Floor {
        boot_id: 7,
        last_log_id: log_id(),
    });
    let request = AppendEntriesRequest {
        acknowledged: vec![had],
        floor,
        ..Default::default()
    };
    golden("peer/append_entries_request_with_a_floor", &request);
    let fingerprint = Some(Fingerprint {
        machine_boot: "boot".to_owned(),
        mount: 5,
        files: "files".to_owned(),
    });
    golden(
        "peer/past_record",
        &PastRecord {
            fingerprint,
            acknowledged: vec![had],
            absences: Vec::new(),
        },
    );
    let absences = vec![Absence {
        node_id: 3,
        term: 1_800_000_000,
        boundary: Vec::from_iter(log_id()),
    }];
    golden(
        "peer/past_record_with_an_absence",
        &PastRecord {
            absences,
            ..Default::default()
        },
    );
}

#[test]
fn replication() {
    let payloads = [
        entry::Payload::Blank(Blank {}),
        entry::Payload::Normal(samples::entry()),
        entry::Payload::Membership(Bytes::from_static(&[10, 2, 10, 0])),
    ];
    let entry = |payload| Entry {
        log_id: log_id(),
        payload: Some(payload),
    };
    golden(
        "peer/append_entries_request",
        &AppendEntriesRequest {
            header: header(),
            vote: vote(),
            prev_log_id: log_id(),
            entries: payloads.into_iter().map(entry).collect(),
            leader_commit: log_id(),
            digest: digest(),
            wall_clock_ms: 1_800_000_000_000,
            agreed_digest: None,
            pressure: 0,
            short_node_id: 0,
            ..Default::default()
        },
    );
    golden(
        "peer/append_entries_response",
        &AppendEntriesResponse {
            header: header(),
            outcome: AppendOutcome::HigherVote.into(),
            matched: log_id(),
            vote: vote(),
            digest: digest(),
            wall_clock_ms: 1_800_000_000_001,
            pressure: 0,
            polls: None,
            absences: Vec::new(),
        },
    );
}

#[test]
fn leadership() {
    golden(
        "peer/transfer_leader_request",
        &TransferLeaderRequest {
            header: header(),
            from_leader: vote(),
            to_node_id: 2,
            last_log_id: log_id(),
        },
    );
    golden(
        "peer/transfer_leader_response",
        &TransferLeaderResponse { header: header() },
    );
    golden(
        "peer/read_index_request",
        &ReadIndexRequest { header: header() },
    );
    golden(
        "peer/read_index_response",
        &ReadIndexResponse {
            header: header(),
            result: Some(read_index_response::Result::Index(7_001)),
        },
    );
    golden(
        "peer/read_index_response_refused",
        &ReadIndexResponse {
            header: header(),
            result: Some(read_index_response::Result::Refused(refusal())),
        },
    );
}

#[test]
fn forwarding() {
    let request = ForwardRequest {
        header: header(),
        request_id: 9,
        term: 4,
        commands: vec![Bytes::from_static(b"one"), Bytes::from_static(b"two")],
        may_wait: false,
    };
    golden("peer/forward_request", &request);
    let may_wait = ForwardRequest {
        may_wait: true,
        ..request
    };
    golden("peer/forward_request_that_may_wait", &may_wait);
    let response = |result| ForwardResponse {
        header: header(),
        request_id: 9,
        result,
    };
    golden(
        "peer/forward_response",
        &response(Some(forward_response::Result::Taken(Taken {}))),
    );
    golden(
        "peer/forward_response_not_proposed",
        &response(Some(forward_response::Result::NotProposed(refusal()))),
    );
}

#[test]
fn membership() {
    let disk_id: Bytes = (16..32).collect::<Vec<u8>>().into();
    golden(
        "peer/hello_request",
        &HelloRequest {
            header: header(),
            disk_id: disk_id.clone(),
            welcome_disk_id: disk_id.clone(),
            members: Vec::new(),
            ..HelloRequest::default()
        },
    );
    golden(
        "peer/hello_request_welcome",
        &HelloRequest {
            header: header(),
            disk_id: disk_id.clone(),
            welcome_disk_id: disk_id.clone(),
            members: vec![MemberAddress {
                node_id: 3,
                peer_address: "c:7500".to_owned(),
                client_address: String::new(),
            }],
            ..HelloRequest::default()
        },
    );
    golden(
        "peer/hello_response",
        &HelloResponse {
            header: header(),
            disk_id: disk_id.clone(),
            stage: Stage::Member as i32,
            standing: Standing::OtherDisk as i32,
            known_at: None,
            is_up_there: false,
            metrics_address: String::new(),
            ..HelloResponse::default()
        },
    );
    golden(
        "peer/hello_response_second_node",
        &HelloResponse {
            header: header(),
            disk_id: disk_id.clone(),
            stage: Stage::Member as i32,
            standing: Standing::OtherDisk as i32,
            known_at: Some(MemberAddress {
                node_id: 1,
                peer_address: "a:7500".to_owned(),
                client_address: "a:7400".to_owned(),
            }),
            is_up_there: true,
            metrics_address: "b:7600".to_owned(),
            ..HelloResponse::default()
        },
    );
    golden(
        "peer/admit_request",
        &AdmitRequest {
            header: header(),
            disk_id,
        },
    );
    golden("peer/admit_response", &AdmitResponse { header: header() });
    golden(
        "peer/change_members_request",
        &ChangeMembersRequest {
            header: header(),
            timeout_ms: 15_000,
            change: Some(change_members_request::Change::Add(AddMember {
                node_id: 4,
                client_address: "d:7403".to_owned(),
                peer_address: "d:7503".to_owned(),
            })),
        },
    );
    golden(
        "peer/change_members_response",
        &ChangeMembersResponse {
            header: header(),
            unchanged: true,
            warnings: vec!["2 voters".to_owned()],
            leader_node_id: 2,
        },
    );
}

#[test]
fn digests_of_a_majority() {
    golden(
        "peer/append_entries_request_agreed",
        &AppendEntriesRequest {
            header: header(),
            vote: vote(),
            agreed_digest: digest(),
            ..Default::default()
        },
    );
}

#[test]
fn offering_snapshots() {
    golden(
        "peer/offer_snapshot_request",
        &OfferSnapshotRequest {
            is_stalled: false,
            leader_address: String::new(),
            absences: Vec::new(),
            header: header(),
            vote: vote(),
            last_log_id: log_id(),
        },
    );
    golden(
        "peer/offer_snapshot_response",
        &OfferSnapshotResponse {
            header: header(),
            outcome: OfferOutcome::Fetching.into(),
            vote: None,
            bytes_done: 1_000,
            bytes_total: 2_000,
            reason: String::new(),
            lacks_space: false,
        },
    );
    golden(
        "peer/offer_snapshot_response_failed",
        &OfferSnapshotResponse {
            header: header(),
            outcome: OfferOutcome::Failed.into(),
            vote: vote(),
            reason: "the disk is full".to_owned(),
            ..Default::default()
        },
    );
}

fn snapshot_refused() -> SnapshotRefused {
    SnapshotRefused {
        reason: "SNAPSHOT_GONE".to_owned(),
        message: "it was closed".to_owned(),
    }
}

#[test]
fn opening_and_closing_snapshots() {
    golden(
        "peer/open_snapshot_request",
        &OpenSnapshotRequest {
            header: header(),
            last_index_min: 77,
            last_kept: 0,
        },
    );
    let response = |result| OpenSnapshotResponse {
        header: header(),
        result: Some(result),
    };
    let opened = OpenedSnapshot {
        snapshot_id: 0x51de,
        last_log_id: log_id(),
        file_bytes: 4_096,
        body_bytes: 1 << 30,
        later_body_bytes: 0,
    };
    use open_snapshot_response::Result::{Opened, Refused};
    golden("peer/open_snapshot_response", &response(Opened(opened)));
    golden(
        "peer/open_snapshot_response_refused",
        &response(Refused(snapshot_refused())),
    );
    golden(
        "peer/close_snapshot_request",
        &CloseSnapshotRequest {
            header: header(),
            snapshot_id: 0x51de,
        },
    );
    golden(
        "peer/close_snapshot_response",
        &CloseSnapshotResponse { header: header() },
    );
}

#[test]
fn reading_snapshots() {
    let request = |place| ReadSnapshotRequest {
        header: header(),
        snapshot_id: 0x51de,
        place: Some(place),
    };
    use read_snapshot_request::Place::{BodyIndex, FileOffset};
    golden("peer/read_snapshot_request", &request(FileOffset(1 << 20)));
    golden(
        "peer/read_snapshot_request_bodies",
        &request(BodyIndex(7_000)),
    );
    let response = |result| ReadSnapshotResponse {
        header: header(),
        result: Some(result),
    };
    use read_snapshot_response::Result::{Bodies, File, Refused};
    let file = FilePiece {
        offset: 1 << 20,
        data: Bytes::from_static(b"rows"),
        crc32c: 7,
        last: true,
    };
    golden("peer/read_snapshot_response", &response(File(file)));
    let body = |index| SnapshotBody {
        index,
        payload: samples::entry(),
    };
    let bodies = BodyPiece {
        bodies: vec![body(7_000), body(7_002)],
        crc32c: 8,
        next_index: 7_003,
        last: true,
    };
    golden(
        "peer/read_snapshot_response_bodies",
        &response(Bodies(bodies)),
    );
    golden(
        "peer/read_snapshot_response_refused",
        &response(Refused(snapshot_refused())),
    );
}

#[test]
fn reporting_workers() {
    use report_workers_request::Scope;
    let request = |scope| ReportWorkersRequest {
        header: header(),
        scope: Some(scope),
        streams_per_queue: 3,
    };
    let of_namespace = request(Scope::Namespace("shop".to_owned()));
    golden("peer/report_workers_request", &of_namespace);
    let of_queue = request(Scope::QueueId(7));
    golden("peer/report_workers_request_queue", &of_queue);
    let worker = Worker {
        name: "billing".to_owned(),
        program: "grpc-go/1.60".to_owned(),
        client: "10.0.0.7:51234".to_owned(),
        session_id: (16..32).collect::<Vec<u8>>().into(),
        since_ms: 1_700_000_000_000,
        seen_at_ms: 1_700_000_060_000,
        delivered: 1_050,
        delivered_per_second: 17.5,
        in_flight: 4,
        prefetch: 100,
        ..Worker::default()
    };
    let of_amqp = Worker {
        protocol: "amqp".to_owned(),
        ..worker.clone()
    };
    golden("peer/worker_with_protocol", &of_amqp);
    let queue = ServedQueue {
        queue_id: 7,
        workers: vec![worker.clone()],
        last: Some(worker),
    };
    let response = ReportWorkersResponse {
        header: header(),
        known_since_ms: 1_699_999_000_000,
        queues: vec![queue],
        ends_before_queue_id: Some(9),
    };
    golden("peer/report_workers_response", &response);
}

#[test]
fn checking_tls() {
    let request = CheckTlsRequest {
        header: header(),
        between_nodes: true,
    };
    golden("peer/check_tls_request", &request);
    let response = CheckTlsResponse {
        header: header(),
        why_not: "it has no certificate".to_owned(),
    };
    golden("peer/check_tls_response", &response);
}

#[test]
fn reporting_a_port() {
    let request = ReportPortRequest {
        header: header(),
        protocol: "kafka".to_owned(),
        client_key: Some(7),
    };
    golden("peer/report_port_request", &request);
    let response = ReportPortResponse {
        header: header(),
        listen: Some("0.0.0.0:9092".to_owned()),
        advertise: Some("a:9093".to_owned()),
        serving: true,
        client_arrived: true,
        unhealthy: false,
    };
    golden("peer/report_port_response", &response);
}

#[test]
fn reporting_connections() {
    let request = ReportConnectionsRequest {
        header: header(),
        query: Some(ConnectionQuery {
            protocol: "amqp".to_owned(),
            namespace: Some("shop".to_owned()),
            user_id: Some(7),
            client_address: Some("10.0.0.7:51234".to_owned()),
            counts_only: true,
        }),
    };
    golden("peer/report_connections_request", &request);
    let connection = OpenConnection {
        client_address: "10.0.0.7:51234".to_owned(),
        node_address: "10.0.0.1:5672".to_owned(),
        is_encrypted: true,
        user_id: 7,
        user: "app".to_owned(),
        namespace: "shop".to_owned(),
        opened_at_ms: 1_000,
        heartbeat_seconds: 60,
        client_properties: [("product".to_owned(), "pika".to_owned())].into(),
        channels: vec![1, 3],
        is_blocked: true,
    };
    let response = ReportConnectionsResponse {
        header: header(),
        report: Some(ConnectionReport {
            connections: vec![connection],
            connection_count: 1,
            channel_count: 2,
        }),
    };
    golden("peer/report_connections_response", &response);
}

#[test]
fn checking_an_archive() {
    let request = CheckArchiveRequest {
        header: header(),
        url: "s3://orders/archive".to_owned(),
        id: 0xa5c1,
    };
    golden("peer/check_archive_request", &request);
    let response = CheckArchiveResponse {
        header: header(),
        failure: "access denied".to_owned(),
    };
    golden("peer/check_archive_response", &response);
}

#[test]
fn asking_another_shard() {
    let known = KnownCatalog {
        copies: 3,
        keys: vec![Bytes::from_static(b"\x45clicks")],
        hashes: vec![0xa5c1],
    };
    let (shard, known) = (2, Some(known));
    let request = AskShardRequest {
        cluster_id: Bytes::from_static(&[7; 16]),
        timeout_ms: 300,
        hash_seed: 0x5eed,
        from_shard: shard,
        from_seed: 0xfeed,
        question: Some(ask_shard_request::Question::ReadCatalog(ReadCatalog {
            known,
        })),
    };
    golden("peer/ask_shard_request", &request);
    let questions = [
        ("catch_up", ask_shard_request::Question::CatchUp(true)),
        (
            "describe",
            ask_shard_request::Question::Describe("events".to_owned()),
        ),
        (
            "propose",
            ask_shard_request::Question::Propose(Bytes::from_static(b"command")),
        ),
    ];
    for (name, question) in questions {
        let request = AskShardRequest {
            question: Some(question),
            ..request.clone()
        };
        golden(&format!("peer/ask_shard_request_{name}"), &request);
    }
    let response = AskShardResponse {
        description: Bytes::from_static(b"row"),
        revision: 18,
        copy: Bytes::from_static(b"command"),
        is_removed: true,
        namespaces: vec!["clicks".into()],
    };
    golden("peer/ask_shard_response", &response);
}

#[test]
fn opening_a_tunnel() {
    let request = TunnelRequest {
        cluster_id: Bytes::from_static(&[7; 16]),
        protocol: "kafka".to_owned(),
        client_address: "10.0.0.9:50000".to_owned(),
        is_proxied: true,
        is_encrypted: true,
        certificate: Some(ClientCertificate {
            names: vec!["tracker".to_owned()],
            distrust: Some("expired".to_owned()),
        }),
        replay: Bytes::from_static(b"greeting"),
        scram_nonce: "a5c1".to_owned(),
        namespace: "clicks".to_owned(),
        user_id: 5,
    };
    golden("peer/tunnel_request", &request);
    let refusal = "this node is stopping".to_owned();
    golden("peer/tunnel_response", &TunnelResponse { refusal });
}
