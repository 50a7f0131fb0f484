//! DescribeConfigs, AlterConfigs and IncrementalAlterConfigs. A broker's settings can only be read.

use ticketrail_core::{Labels, Right};
use ticketrail_proto::error::Problem;

use super::topics::distinct;
use crate::call::Call;
use crate::error::{Code, Error};
use crate::limits::{DESCRIBED_CONFIG_BYTES, DESCRIBED_CONFIGS_MAX};
use crate::topics::{Changes, Configs, Shown, Topics, Values, refusal};
use crate::wire::{
    AlterConfigsRequest, AlterConfigsResponse, AlteredResource, ConfigKeys, DescribeConfigsRequest,
    DescribeConfigsResponse, DescribedConfig, DescribedResource, IncrementalAlterConfigsRequest,
    Synonym,
};

// The types of resources.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

// Where a value comes from.
const FROM_TOPIC: i8 = 1;
const FROM_BROKER: i8 = 4;
const FROM_DEFAULT: i8 = 5;

/// The settings of topics whose defaults tools look up, with their names on a broker.
const BROKER_NAMES: [(&str, &str); 7] = [
    ("cleanup.policy", "log.cleanup.policy"),
    ("compression.type", "compression.type"),
    ("max.message.bytes", "message.max.bytes"),
    ("message.timestamp.type", "log.message.timestamp.type"),
    ("min.insync.replicas", "min.insync.replicas"),
    ("retention.bytes", "log.retention.bytes"),
    ("retention.ms", "log.retention.ms"),
];

pub(crate) async fn describe(
    call: &Call,
    request: DescribeConfigsRequest,
) -> Result<DescribeConfigsResponse, Problem> {
    reserve_configs(call, request.resources.len()).await?;
    let (topics, mut response) = (
        Topics::read(call).await?,
        DescribeConfigsResponse::default(),
    );
    for ConfigKeys {
        resource_type,
        name,
        keys,
    } in request.resources
    {
        tokio::task::coop::consume_budget().await;
        let described = match resource_type {
            TOPIC => topics.by_name(&name, Right::Watch).map(|it| {
                let all = Configs::of(call).show(it.shape, &it.labels);
                all.into_iter().map(of_topic).collect()
            }),
            BROKER => of_broker(call, &name).await,
            _ => Err(Error::new(
                Code::InvalidRequest,
                "only topics and brokers have settings",
            )),
        };
        let (mut configs, error) = match described {
            Ok(configs) => (configs, Error::default()),
            Err(error) => (Vec::new(), error),
        };
        if let Some(keys) = keys.filter(|it| !it.is_empty()) {
            configs.retain(|it| keys.iter().any(|key| key == it.name));
        }
        for config in &mut configs {
            config.synonyms.retain(|_| request.include_synonyms);
            config
                .documentation
                .take_if(|_| !request.include_documentation);
        }
        response.results.push(DescribedResource {
            error_code: error.code,
            error_message: error.message,
            resource_type,
            name,
            configs,
        });
    }
    Ok(response)
}

pub(crate) async fn replace(
    call: &Call,
    request: AlterConfigsRequest,
) -> Result<AlterConfigsResponse, Problem> {
    let (topics, mut response) = (Topics::read(call).await?, AlterConfigsResponse::default());
    for (it, once) in distinct(request.resources, |it| {
        format!("{} {}", it.resource_type, it.name)
    }) {
        let changes = once.and_then(|()| Configs::of(call).replace(it.configs));
        let altered = alter(
            &topics,
            it.resource_type,
            it.name,
            changes,
            request.validate_only,
        );
        response.results.push(altered.await);
    }
    Ok(response)
}

pub(crate) async fn edit(
    call: &Call,
    request: IncrementalAlterConfigsRequest,
) -> Result<AlterConfigsResponse, Problem> {
    let (topics, mut response) = (Topics::read(call).await?, AlterConfigsResponse::default());
    for (it, once) in distinct(request.resources, |it| {
        format!("{} {}", it.resource_type, it.name)
    }) {
        let changes = once.and_then(|()| Configs::of(call).edit(it.configs));
        let altered = alter(
            &topics,
            it.resource_type,
            it.name,
            changes,
            request.validate_only,
        );
        response.results.push(altered.await);
    }
    Ok(response)
}

/// Waits for the memory of an answer that shows the settings of topics.
pub(super) async fn reserve_configs(call: &Call, topics: usize) -> Result<(), Problem> {
    if topics > DESCRIBED_CONFIGS_MAX {
        let must = format!("at most {DESCRIBED_CONFIGS_MAX}; split the request");
        return Err(Problem::invalid_field("topics", must));
    }
    call.reserve_answer(topics * DESCRIBED_CONFIG_BYTES).await
}

pub(super) fn source(shown: &Shown) -> i8 {
    match shown.own {
        Some(_) => FROM_TOPIC,
        None => FROM_DEFAULT,
    }
}

async fn alter(
    topics: &Topics<'_>,
    resource_type: i8,
    name: String,
    changes: Result<Changes, Error>,
    validate_only: bool,
) -> AlteredResource {
    tokio::task::coop::consume_budget().await;
    let altered = async {
        if resource_type != TOPIC {
            let text = "only the settings of topics can be changed; those of a node are in `[kafka]` of its configuration";
            return Err(Error::new(Code::InvalidRequest, text));
        }
        let (topic, changes) = (topics.by_name(&name, Right::Configure)?, changes?);
        let changed = topics.check_changes(&topic, &changes)?;
        match validate_only {
            true => Ok(()),
            false => topics
                .configure(&topic, &changes, changed)
                .await
                .map_err(refusal),
        }
    };
    let error = altered.await.err().unwrap_or_default();
    AlteredResource {
        error_code: error.code,
        error_message: error.message,
        resource_type,
        name,
    }
}

fn of_topic(shown: Shown) -> DescribedConfig {
    let name = shown.config.name;
    let synonym = |value: &String, source| Synonym {
        name,
        value: value.clone(),
        source,
    };
    let own = shown.own.iter().map(|it| synonym(it, FROM_TOPIC));
    DescribedConfig {
        name,
        is_default: shown.own.is_none(),
        source: source(&shown),
        synonyms: own.chain([synonym(&shown.default, FROM_DEFAULT)]).collect(),
        value: shown.own.unwrap_or(shown.default),
        config_type: shown.config.values.type_code(),
        documentation: Some(shown.config.documentation()),
        ..Default::default()
    }
}

async fn of_broker(call: &Call, id: &str) -> Result<Vec<DescribedConfig>, Error> {
    // This asks for the settings that were changed for all brokers while they run.
    if id.is_empty() {
        return Ok(Vec::new());
    }
    let brokers = call.brokers().await.map_err(refusal)?;
    let Some(broker) = brokers.all().iter().find(|it| id.parse() == Ok(it.id)) else {
        return Err(Error::new(
            Code::InvalidRequest,
            "a broker's name must be the id of a live broker",
        ));
    };
    let config = |name, values: Values, value: &dyn ToString| DescribedConfig {
        name,
        value: value.to_string(),
        read_only: true,
        source: FROM_BROKER,
        config_type: values.type_code(),
        ..Default::default()
    };
    let (settings, configs, int) = (call.settings(), Configs::of(call), Values::Int(0, i32::MAX));
    let minutes = settings
        .position_retention
        .and_then(|it| i32::try_from(it.as_secs().div_ceil(60)).ok());
    let listener = format!("CLIENT://{}:{}", broker.host, broker.port);
    let mut all = vec![
        config("advertised.listeners", Values::List, &listener),
        config(
            "auto.create.topics.enable",
            Values::Boolean,
            &settings.auto_create_topics,
        ),
        config("broker.id", int, &broker.id),
        config("default.replication.factor", int, &brokers.all().len()),
        config("delete.topic.enable", Values::Boolean, &true),
        config(
            "group.initial.rebalance.delay.ms",
            int,
            &settings.initial_rebalance_delay.as_millis(),
        ),
        config("num.partitions", int, &settings.default_partitions),
        config(
            "offsets.retention.minutes",
            int,
            &minutes.unwrap_or(i32::MAX),
        ),
    ];
    for shown in configs.show(configs.default_shape(1), &Labels::default()) {
        let name = BROKER_NAMES.iter().find(|it| it.0 == shown.config.name);
        all.extend(name.map(|it| config(it.1, shown.config.values, &shown.default)));
    }
    Ok(all)
}
