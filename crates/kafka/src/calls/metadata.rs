//! Metadata: the brokers, and the partitions of topics. It also creates a topic at its first use.

use std::collections::HashSet;

use ticketrail_broker::{StreamOutline, Valid};
use ticketrail_core::Right;
use ticketrail_proto::error::Problem;

use super::cluster::{cluster_id, controller_id, reserve_partitions};
use super::operations;
use crate::addresses::{Broker, Replicas};
use crate::call::{Call, NOTICES};
use crate::error::{Code, Subject};
use crate::limits::{AUTO_CREATED_TOPICS_MAX, DESCRIBED_PARTITIONS_MAX};
use crate::topics::{Configs, Topics, is_internal};
use crate::wire::{
    DescribedPartition, DescribedTopic, EqualPartitions, MetadataBroker, MetadataRequest,
    MetadataResponse, MetadataTopic,
};

/// From this version on, a topic in the response may have no name.
const NULL_NAMES_FROM: i16 = 12;

type Found = Result<StreamOutline, (MetadataTopic, Code)>;

pub(crate) async fn metadata(
    call: &Call,
    request: MetadataRequest,
) -> Result<MetadataResponse, Problem> {
    let (topics, brokers) = (Topics::read(call).await?, call.brokers().await?);
    // Version 0 has no null, and asks for all topics with an empty list.
    let mut found: Vec<Found> = match request
        .topics
        .filter(|it| call.version > 0 || !it.is_empty())
    {
        None => topics.all().await.into_iter().map(Ok).collect(),
        Some(asked) => {
            let creates = request.allow_auto_topic_creation && call.settings().auto_create_topics;
            let found = find_all(call, &topics, asked, creates).await;
            if found.iter().any(Result::is_ok) {
                call.note_directed(&brokers);
            }
            found
        }
    };
    let count = refuse_excess(&mut found);
    let replicas = match count {
        0 => Replicas::default(),
        _ => Replicas::find(call.gateway()).await,
    };
    reserve_partitions(call, found.len(), count).await?;
    let leader_epoch = call.broker.leader_epoch();
    let describe = |found: Found| match found {
        Ok(topic) => DescribedTopic {
            topic_id: topics.id_of(&topic),
            partitions: EqualPartitions {
                count: topic.shape.partitions as usize,
                each: DescribedPartition {
                    leader_epoch,
                    ..replicas.partition(&topic.name, &brokers)
                },
            },
            authorized_operations: operations::on_topic(
                call,
                &topic.name,
                request.include_topic_authorized_operations,
            ),
            name: Some(topic.name),
            ..Default::default()
        },
        Err((asked, error_code)) => DescribedTopic {
            error_code,
            name: asked
                .name
                .or((call.version < NULL_NAMES_FROM).then(String::new)),
            topic_id: asked.topic_id,
            ..Default::default()
        },
    };
    let broker = |it: &Broker| MetadataBroker {
        node_id: it.id,
        host: it.host.clone(),
        port: it.port.into(),
        rack: None,
    };
    Ok(MetadataResponse {
        brokers: brokers.all().iter().map(broker).collect(),
        cluster_id: Some(cluster_id(call)),
        controller_id: controller_id(&brokers),
        topics: found.into_iter().map(describe).collect(),
        cluster_authorized_operations: operations::on_cluster(
            call,
            request.include_cluster_authorized_operations,
        ),
        ..Default::default()
    })
}

/// Gives an error to each topic whose partitions do not fit into the answer. Returns the number of the other topics' partitions.
fn refuse_excess(all: &mut [Found]) -> usize {
    let mut count = 0;
    for found in all {
        let Ok(topic) = found else { continue };
        let partitions = topic.shape.partitions as usize;
        if count + partitions <= DESCRIBED_PARTITIONS_MAX {
            count += partitions;
            continue;
        }
        NOTICES.once(&format!(
            "an answer describes at most {DESCRIBED_PARTITIONS_MAX} partitions; ask for the other topics by name, or delete some"
        ));
        let name = Some(std::mem::take(&mut topic.name));
        *found = Err((MetadataTopic { name, topic_id: 0 }, Code::PolicyViolation));
    }
    count
}

/// A topic that is named several times is answered once.
async fn find_all(
    call: &Call,
    topics: &Topics<'_>,
    asked: Vec<MetadataTopic>,
    creates: bool,
) -> Vec<Found> {
    let (mut seen, mut all, mut creations) = (HashSet::new(), Vec::new(), 0);
    for mut asked in asked {
        tokio::task::coop::consume_budget().await;
        asked.name.take_if(|_| asked.topic_id != 0);
        if !seen.insert((asked.topic_id, asked.name.clone())) {
            continue;
        }
        let found = match &asked.name {
            None => topics.by_id(asked.topic_id).map_err(|it| it.code),
            Some(name) => match topics.by_name(name, Right::Watch).map_err(|it| it.code) {
                Err(Code::UnknownTopicOrPartition) if creates && !is_internal(name) => {
                    creations += 1;
                    match creations <= AUTO_CREATED_TOPICS_MAX {
                        true => create(call, topics, name).await,
                        false => Err(Code::LeaderNotAvailable),
                    }
                }
                found => found,
            },
        };
        all.push(found.map_err(|code| (asked, code)));
    }
    all
}

async fn create(call: &Call, topics: &Topics<'_>, name: &str) -> Result<StreamOutline, Code> {
    let shape = Configs::of(call).default_shape(call.settings().default_partitions.into());
    let valid = topics.new_name(name).map_err(|it| it.code)?;
    let code_of = |problem: Problem| match Code::of(&problem, Subject::Reading) {
        Code::NotLeaderOrFollower => Code::LeaderNotAvailable,
        code => {
            NOTICES.once(&format!(
                "a topic is not created at its first use: {}",
                problem.message()
            ));
            code
        }
    };
    // Only somebody who may create the topic keeps its refusal alive.
    if let Err(error) = topics.by_name(name, Right::Configure)
        && error.code == Code::UnknownTopicOrPartition
    {
        let refusal = call.broker.recall_refused_topic(valid, call.deadline);
        if let Some(why) = refusal.await.map_err(code_of)? {
            NOTICES.once(&format!(
                "the topic `{name}` is not created at its first use, since its creation was refused ({why}); create it with settings that work"
            ));
            return Err(Code::UnknownTopicOrPartition);
        }
    }
    let created = topics.create(valid, shape, Valid::no_labels()).await;
    if created.map_err(code_of)? {
        tracing::info!(
            topic = name,
            partitions = shape.partitions,
            user = call.broker.caller().name(),
            "a topic was created at its first use, as `kafka.auto_create_topics` allows"
        );
    }
    topics.by_name(name, Right::Watch).map_err(|it| it.code)
}
