//! Schedules: their calls, their place in a topology, and their occurrences while the leader changes.

use std::time::Duration;

use ticketrail_proto::error::{Reason, reason_of};
use ticketrail_proto::v1::header_value::Value;
use ticketrail_proto::v1::schedule_service_client::ScheduleServiceClient;
use ticketrail_proto::v1::{self, ChangeKind, Right};
use tokio::time::{Instant, sleep};
use tonic::Status;
use tonic::transport::Channel;

use crate::support::{Cluster, PATIENCE, allow, seconds};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn schedules_publish_each_occurrence_once() {
    let mut cluster = Cluster::start_closed(3).await;
    cluster.queue("orders").await;
    a_topology_declares_schedules(&cluster).await;
    bad_input_changes_nothing(&cluster).await;
    a_manual_run_may_be_repeated(&cluster).await;
    a_new_leader_goes_on_where_the_old_one_stopped(&mut cluster).await;
}

async fn a_topology_declares_schedules(cluster: &Cluster) {
    let apply = async |topology: &v1::Topology, validate_only| {
        let request = v1::ApplyTopologyRequest {
            topology: Some(topology.clone()),
            validate_only,
            delete_others: true,
            ..Default::default()
        };
        let answer = cluster.topology(1).apply_topology(request).await?;
        Ok::<_, Status>(answer.into_inner().changes)
    };
    let queue = |name: &str| v1::DeclaredQueue {
        name: name.to_owned(),
        ..Default::default()
    };
    let declared = |settings| v1::Topology {
        queues: vec![queue("orders"), queue("reports")],
        schedules: vec![v1::DeclaredSchedule {
            name: "nightly".to_owned(),
            settings: Some(settings),
        }],
        ..Default::default()
    };
    let first = declared(nightly());
    assert_eq!(apply(&first, false).await.unwrap().len(), 2);
    assert_eq!(apply(&first, false).await.unwrap(), []);
    let export = v1::ExportTopologyRequest::default;
    let exported = cluster.topology(2).export_topology(export()).await.unwrap();
    assert_eq!(exported.into_inner().topology.as_ref(), Some(&first));

    let watcher = cluster.user("watcher", &[allow(Right::Watch, "*")]).await;
    let refusal = watcher
        .topology(0)
        .export_topology(export())
        .await
        .unwrap_err();
    assert_eq!(reason_of(&refusal), Some(Reason::NotAllowed));
    let seen = get(watcher.channel(0), "nightly").await.unwrap();
    assert_eq!(
        (seen.settings.unwrap().message, seen.next_times.len()),
        (None, 5)
    );

    let later = declared(v1::ScheduleSettings {
        cron: "0 3 29 2 *".to_owned(),
        ..nightly()
    });
    let change = apply(&later, true).await.unwrap().remove(0);
    assert_eq!(
        (change.kind(), &*change.settings[0].name),
        (ChangeKind::Update, "cron")
    );
    let orphan = v1::Topology {
        queues: vec![queue("orders")],
        ..first
    };
    let refusal = apply(&orphan, false).await.unwrap_err();
    assert!(
        refusal
            .message()
            .starts_with("`topology.schedules[0].settings.routing_key`"),
        "{refusal}"
    );
    let changes = apply(
        &v1::Topology {
            schedules: Vec::new(),
            ..orphan
        },
        true,
    )
    .await
    .unwrap();
    let schedule = v1::topology_change::Subject::Schedule("nightly".to_owned());
    assert_eq!((changes.len(), &changes[0].subject), (2, &Some(schedule)));
}

async fn bad_input_changes_nothing(cluster: &Cluster) {
    type Change = fn(&mut v1::ScheduleSettings);
    let wrong: [(&str, Change, &str); 6] = [
        ("new", |it| it.cron = "0 0 30 2 *".into(), "never fires"),
        (
            "new",
            |it| it.zone = "Europe/Zuerich".into(),
            "`settings.zone`",
        ),
        ("new", |it| it.every = seconds(5), "`settings.every`"),
        (
            "new",
            |it| it.routing_key = "reprots".into(),
            "`reprots` not found",
        ),
        (
            "new",
            |it| it.message.as_mut().unwrap().body = vec![0; 64 << 10].into(),
            "`settings.message`",
        ),
        ("nightly", |it| it.zone.clear(), "other settings (zone)"),
    ];
    for (name, change, expected) in wrong {
        let mut settings = nightly();
        change(&mut settings);
        let refusal = create(cluster, name, settings).await.unwrap_err();
        assert!(refusal.message().contains(expected), "{refusal}");
    }
    let list = v1::ListSchedulesRequest::default();
    let listed = client(cluster, 1).list_schedules(list).await.unwrap();
    assert_eq!(listed.get_ref().schedules.len(), 1);
    let refusal = get(cluster.channel(1), "nightyl").await.unwrap_err();
    assert!(
        refusal.message().contains("did you mean `nightly`?"),
        "{refusal}"
    );
}

async fn a_manual_run_may_be_repeated(cluster: &Cluster) {
    for place in 0..2 {
        let request = v1::RunScheduleRequest {
            name: "nightly".to_owned(),
            request_id: "once".to_owned(),
            ..Default::default()
        };
        let ran = client(cluster, place).run_schedule(request).await.unwrap();
        assert_eq!(ran.get_ref().duplicate, place > 0);
    }
    assert_eq!(cluster.stats(2, "reports").await.ready, 1);
    let history = get(cluster.channel(2), "nightly").await.unwrap().history;
    assert!(history.len() == 1 && history[0].manual, "{history:?}");
}

async fn a_new_leader_goes_on_where_the_old_one_stopped(cluster: &mut Cluster) {
    let each_second = v1::ScheduleSettings {
        cron: "* * * * * *".to_owned(),
        routing_key: "orders".to_owned(),
        ..Default::default()
    };
    let created = create(cluster, "tick", each_second).await.unwrap();
    let first = created.next_times[0].seconds;
    let leader = cluster.leader().await;
    let other = (leader + 1) % 3;
    published(cluster, other, 1).await;
    cluster.stop(leader).await.unwrap();
    let before = published(cluster, other, 1).await;
    published(cluster, other, before + 1).await;
    let pause = v1::PauseScheduleRequest {
        name: "tick".to_owned(),
        ..Default::default()
    };
    let paused = client(cluster, other).pause_schedule(pause).await.unwrap();
    let paused = paused.into_inner().schedule.unwrap();
    assert_eq!(paused.skipped, 0);

    let all = v1::ReceiveRequest {
        queue: "orders".to_owned(),
        max_messages: Some(1_000),
        ..Default::default()
    };
    let received = cluster.consumer(other).receive(all).await.unwrap();
    let occurrence = |delivery: v1::Delivery| {
        let header = delivery.message.unwrap().headers.pop().unwrap();
        match (&*header.key, header.value.unwrap().value) {
            ("ticketrail-scheduled-at", Some(Value::Time(time))) => time.seconds,
            other => panic!("{other:?}"),
        }
    };
    let times: Vec<_> = received
        .into_inner()
        .deliveries
        .into_iter()
        .map(occurrence)
        .collect();
    let expected: Vec<_> = (first..).take(paused.published as usize).collect();
    assert_eq!(times, expected);
}

/// Waits until `tick` has published at least `count` occurrences, and returns how many it has.
async fn published(cluster: &Cluster, place: usize, count: u64) -> u64 {
    let until = Instant::now() + PATIENCE;
    loop {
        match get(cluster.channel(place), "tick").await {
            Ok(schedule) if schedule.published >= count => return schedule.published,
            other => assert!(Instant::now() < until, "{other:?}"),
        }
        sleep(Duration::from_millis(50)).await;
    }
}

/// It fires too rarely to disturb the test.
fn nightly() -> v1::ScheduleSettings {
    v1::ScheduleSettings {
        cron: "0 2 29 2 *".to_owned(),
        zone: "Europe/Zurich".to_owned(),
        routing_key: "reports".to_owned(),
        message: Some(v1::Message {
            body: "all shops".into(),
            ..Default::default()
        }),
        ..Default::default()
    }
}

fn client(cluster: &Cluster, place: usize) -> ScheduleServiceClient<Channel> {
    ScheduleServiceClient::new(cluster.channel(place))
}

async fn create(
    cluster: &Cluster,
    name: &str,
    settings: v1::ScheduleSettings,
) -> Result<v1::Schedule, Status> {
    let request = v1::CreateScheduleRequest {
        name: name.to_owned(),
        settings: Some(settings),
        ..Default::default()
    };
    let answer = client(cluster, 0).create_schedule(request).await?;
    Ok(answer.into_inner().schedule.unwrap())
}

async fn get(channel: Channel, name: &str) -> Result<v1::Schedule, Status> {
    let request = v1::GetScheduleRequest {
        name: name.to_owned(),
        ..Default::default()
    };
    let answer = ScheduleServiceClient::new(channel)
        .get_schedule(request)
        .await?;
    Ok(answer.into_inner().schedule.unwrap())
}
