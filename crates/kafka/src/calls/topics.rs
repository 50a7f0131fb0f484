//! CreateTopics, DeleteTopics and CreatePartitions. Each topic of a request succeeds or fails on its own.
//!
//! Every node has every record, so a replication factor or an assignment of replicas is only checked for its form.

use std::collections::HashMap;

use futures::{StreamExt as _, stream};
use ticketrail_broker::{Name, StreamShape, Valid};
use ticketrail_core::limits::PARTITIONS_MAX;
use ticketrail_core::{Labels, Right};
use ticketrail_proto::error::Problem;

use super::configs::{reserve_configs, source};
use crate::call::Call;
use crate::error::{Code, Error};
use crate::limits::TOPICS_TOGETHER;
use crate::topics::{Changed, Configs, Shown, Topics, refusal};
use crate::wire::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreateTopicsRequest, CreateTopicsResponse,
    CreatedConfig, CreatedTopic, DeleteTopicsRequest, DeleteTopicsResponse, DeletedTopic,
    EnlargedTopic, NameOrId, NewPartitions, NewTopic,
};

/// A number that the client leaves to the broker.
const UNSET: i16 = -1;

pub(crate) async fn create(
    call: &Call,
    request: CreateTopicsRequest,
) -> Result<CreateTopicsResponse, Problem> {
    reserve_configs(call, request.topics.len()).await?;
    let replication_factor = call.brokers().await?.all().len() as i16;
    let topics = &Topics::read(call).await?;
    let asked = distinct(request.topics, |it| it.name.clone());
    let results = stream::iter(asked).map(|(new, once)| async move {
        let name = new.name.clone();
        match create_or_note(call, topics, new, once, request.validate_only).await {
            Ok(created) => CreatedTopic {
                name,
                replication_factor,
                ..created
            },
            Err(error) => CreatedTopic {
                name,
                error_code: error.code,
                error_message: error.message,
                ..Default::default()
            },
        }
    });
    Ok(CreateTopicsResponse {
        topics: results.buffered(TOPICS_TOGETHER).collect().await,
        ..Default::default()
    })
}

pub(crate) async fn delete(
    call: &Call,
    request: DeleteTopicsRequest,
) -> Result<DeleteTopicsResponse, Problem> {
    let topics = &Topics::read(call).await?;
    let asked = distinct(request.into_topics(), |it| {
        format!("{} {:?}", it.topic_id, it.name)
    });
    let results = stream::iter(asked).map(|(mut asked, once)| async move {
        let deleted = async {
            once?;
            delete_one(call, topics, &mut asked).await
        };
        let error = deleted.await.err().unwrap_or_default();
        DeletedTopic {
            name: asked.name,
            topic_id: asked.topic_id,
            error_code: error.code,
            error_message: error.message,
        }
    });
    Ok(DeleteTopicsResponse {
        results: results.buffered(TOPICS_TOGETHER).collect().await,
        ..Default::default()
    })
}

pub(crate) async fn enlarge(
    call: &Call,
    request: CreatePartitionsRequest,
) -> Result<CreatePartitionsResponse, Problem> {
    let topics = &Topics::read(call).await?;
    let asked = distinct(request.topics, |it| it.name.clone());
    let results = stream::iter(asked).map(|(new, once)| async move {
        let enlarged = async {
            once?;
            enlarge_one(topics, &new, request.validate_only).await
        };
        let error = enlarged.await.err().unwrap_or_default();
        EnlargedTopic {
            name: new.name,
            error_code: error.code,
            error_message: error.message,
        }
    });
    Ok(CreatePartitionsResponse {
        results: results.buffered(TOPICS_TOGETHER).collect().await,
        ..Default::default()
    })
}

/// The first item for each key, with an error if the key is repeated.
pub(super) fn distinct<T>(items: Vec<T>, key: fn(&T) -> String) -> Vec<(T, Result<(), Error>)> {
    let (mut places, mut all) = (HashMap::new(), Vec::<(T, _)>::new());
    for item in items {
        let place = *places.entry(key(&item)).or_insert(all.len());
        match all.get_mut(place) {
            Some((_, once)) => {
                *once = Err(Error::new(
                    Code::InvalidRequest,
                    "the request names this twice; name it once",
                ))
            }
            None => all.push((item, Ok(()))),
        }
    }
    all
}

/// Many programs ignore a refusal and go on to produce. It is recorded, so that they do not get a topic with other settings.
async fn create_or_note(
    call: &Call,
    topics: &Topics<'_>,
    new: NewTopic,
    once: Result<(), Error>,
    validate_only: bool,
) -> Result<CreatedTopic, Error> {
    let name = topics.new_name(&new.name)?;
    match topics.by_name(&new.name, Right::Configure) {
        Ok(_) => return once.and(Err(exists(&new.name))),
        Err(error) if error.code == Code::UnknownTopicOrPartition => {}
        Err(error) => return Err(error),
    }
    let created = match once {
        Ok(()) => create_one(call, topics, name, &new, validate_only).await,
        Err(error) => Err(error),
    };
    if let Err(Error { code, message }) = &created
        && !validate_only
        && !matches!(
            code,
            Code::TopicAlreadyExists
                | Code::UnknownTopicOrPartition
                | Code::NotController
                | Code::RequestTimedOut
        )
    {
        let why = message.as_deref().unwrap_or_default();
        let noted = call.broker.note_refused_topic(name, why, call.deadline);
        noted.await.map_err(refusal)?;
    }
    created
}

fn exists(name: &str) -> Error {
    Error::new(
        Code::TopicAlreadyExists,
        format!("the topic `{name}` already exists"),
    )
}

async fn create_one(
    call: &Call,
    topics: &Topics<'_>,
    name: Name<'_>,
    new: &NewTopic,
    validate_only: bool,
) -> Result<CreatedTopic, Error> {
    let (partitions, configs) = (partitions_of(call, new)?, Configs::of(call));
    let changes = configs.replace(new.configs.clone())?;
    let Changed { shape, labels } =
        changes.apply(configs.default_shape(partitions), &Labels::default())?;
    topics.reserve_partitions(partitions).await?;
    let labels = Valid::labels(&labels, "configs").map_err(refusal)?;
    let config = |it: Shown| CreatedConfig {
        name: it.config.name,
        source: source(&it),
        value: it.own.unwrap_or(it.default),
        ..Default::default()
    };
    let mut created = CreatedTopic {
        partitions: partitions as i32,
        configs: configs
            .show(topics.in_effect(&new.name, shape), &labels)
            .into_iter()
            .map(config)
            .collect(),
        ..Default::default()
    };
    if !validate_only {
        if !topics.create(name, shape, labels).await.map_err(refusal)? {
            return Err(exists(&new.name));
        }
        created.topic_id = topics
            .by_name(&new.name, Right::Watch)
            .map_or(0, |it| topics.id_of(&it));
    }
    Ok(created)
}

fn partitions_of(call: &Call, new: &NewTopic) -> Result<u64, Error> {
    let (has_count, has_factor) = (
        new.partitions != i32::from(UNSET),
        new.replication_factor != UNSET,
    );
    if has_factor && new.replication_factor < 1 {
        return Err(Error::new(
            Code::InvalidReplicationFactor,
            "the replication factor must be 1 or more, or -1",
        ));
    }
    if new.assignments.is_empty() {
        return match has_count {
            true => checked_count(new.partitions),
            false => Ok(call.settings().default_partitions.into()),
        };
    }
    if has_count || has_factor {
        let must = "with assigned replicas, the partitions and the replication factor must be -1";
        return Err(Error::new(Code::InvalidRequest, must));
    }
    let count = new.assignments.len() as i32;
    let assigned = new
        .assignments
        .iter()
        .filter(|it| !it.broker_ids.is_empty());
    let mut indexes: Vec<_> = assigned.map(|it| it.index).collect();
    indexes.sort_unstable();
    match indexes.into_iter().eq(0..count) {
        true => checked_count(count),
        false => Err(wrong_assignment()),
    }
}

async fn delete_one(call: &Call, topics: &Topics<'_>, asked: &mut NameOrId) -> Result<(), Error> {
    let topic = match (&asked.name, asked.topic_id) {
        (Some(name), 0) => topics.by_name(name, Right::Configure)?,
        (None, id) => topics.by_id(id)?,
        _ => {
            return Err(Error::new(
                Code::InvalidRequest,
                "give a topic's name or its id, not both",
            ));
        }
    };
    asked.topic_id = topics.id_of(&topic);
    let name =
        Name::new(call.namespace(), asked.name.insert(topic.name), "name").map_err(refusal)?;
    let deleted = call.broker.delete_queue(name.into(), false, call.deadline);
    deleted.await.map(drop).map_err(refusal)
}

async fn enlarge_one(
    topics: &Topics<'_>,
    new: &NewPartitions,
    validate_only: bool,
) -> Result<(), Error> {
    let now = topics
        .by_name(&new.name, Right::Configure)?
        .shape
        .partitions;
    let partitions = checked_count(new.count)?;
    if partitions <= now {
        let text =
            format!("the topic already has {now} partitions, and their number can only grow");
        return Err(Error::new(Code::InvalidPartitions, text));
    }
    if let Some(all) = &new.assignments
        && (all.len() as u64 != partitions - now || all.iter().any(|it| it.broker_ids.is_empty()))
    {
        return Err(wrong_assignment());
    }
    topics.reserve_partitions(partitions - now).await?;
    let enlarged = |now: StreamShape| {
        let max_bytes = match (now.max_bytes, now.max_partition_bytes) {
            // This limit stands for `retention.bytes`, which is for each partition and stays the same.
            (Some(all), None) => all.div_ceil(now.partitions).checked_mul(partitions),
            (all, _) => all,
        };
        Ok::<_, Problem>(StreamShape {
            partitions,
            max_bytes,
            ..now
        })
    };
    match validate_only {
        true => Ok(()),
        false => topics.reshape(&new.name, &enlarged).await.map_err(refusal),
    }
}

fn checked_count(partitions: i32) -> Result<u64, Error> {
    match u32::try_from(partitions) {
        Ok(count @ 1..=PARTITIONS_MAX) => Ok(count.into()),
        _ => Err(Error::new(
            Code::InvalidPartitions,
            format!("a topic must have 1 to {PARTITIONS_MAX} partitions"),
        )),
    }
}

fn wrong_assignment() -> Error {
    let must = "an assignment must name replicas for each new partition once; leave it out, since every node has every record";
    Error::new(Code::InvalidReplicaAssignment, must)
}
