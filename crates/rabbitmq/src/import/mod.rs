//! Translates an export of RabbitMQ's definitions into topologies, and lists what has no counterpart.

mod delivery_limit;
mod file;
mod host;
mod policy;
mod users;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use ticketrail_api::v1;

pub use self::delivery_limit::DeliveryLimitPolicy;
use self::file::{RawFile, RawParameter};
use self::host::Definitions;
pub use self::users::{ImportedUser, Withheld};
use crate::policy::{BadPolicy, Policy};
use crate::queue::QueueType;
use crate::virtual_host::{namespace_of, virtual_host_of};

/// What an export means in Ticketrail.
#[derive(Debug, Default)]
pub struct Import {
    /// Its virtual hosts.
    pub hosts: Vec<ImportedHost>,
    /// Its users, if they were asked for.
    pub users: Vec<ImportedUser>,
    /// What is left out beside the virtual hosts, such as shovels.
    pub left_out: Vec<LeftOut>,
}

/// A virtual host of an export.
#[derive(Debug)]
pub struct ImportedHost {
    /// The namespace that it becomes.
    pub namespace: String,
    /// Its labels, queues, exchanges and bindings. They have the values of their policies as their own.
    pub topology: v1::Topology,
    /// Its policies for queues, the highest priority first.
    pub policies: Vec<ImportedPolicy>,
    /// What is left out of it.
    pub left_out: Vec<LeftOut>,
}

/// A policy for queues.
#[derive(Debug)]
pub struct ImportedPolicy {
    /// Its name.
    pub name: String,
    /// Its priority.
    pub priority: i64,
    /// The policies of Ticketrail that it becomes.
    pub rules: Result<Vec<v1::Policy>, BadPolicy>,
    /// Its queues without the values that `rules` give them. They replace those of the topology if the namespace has `rules`.
    pub queues: Vec<v1::DeclaredQueue>,
}

/// Something of an export that is not imported. It never quotes a password or an address.
#[derive(Debug, Serialize)]
pub struct LeftOut {
    /// Its kind and name.
    pub what: String,
    /// The reason, or what to do instead.
    pub why: String,
}

/// Why nothing of a file can be imported.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// It is not JSON, or a value has the wrong form.
    #[error("it is not an export of RabbitMQ's definitions: {0}")]
    Json(#[from] serde_json::Error),
    /// It is some other JSON.
    #[error("it has no definitions: write it with `rabbitmqctl export_definitions`")]
    Empty,
    /// Users were asked for, and it has none.
    #[error("it has no users: export all virtual hosts with `rabbitmqctl export_definitions`")]
    NoUsers,
    /// It is unknown which queues a policy applies to.
    #[error("policy `{0}`: {1}; correct or remove it")]
    Policy(String, String),
    /// Two virtual hosts would be merged.
    #[error(
        "the virtual hosts `/` and `default` would both be the namespace `default`: rename one"
    )]
    SameNamespace,
}

impl Import {
    /// Reads an export. That of a single virtual host does not name it, and goes to `namespace`.
    ///
    /// # Errors
    /// See [`ImportError`].
    pub fn read(json: &str, namespace: &str, with_users: bool) -> Result<Self, ImportError> {
        let mut file: RawFile = serde_json::from_str(json)?;
        let users = match with_users {
            true => users::take(&mut file)?,
            false => Vec::new(),
        };
        let mut left_out = Vec::from_iter(file.rest.iter().filter_map(other_section));
        for parameter in std::mem::take(&mut file.parameters) {
            let why = match parameter.component.as_str() {
                "operator_policy" => {
                    file.policies.push(operator_policy(parameter)?);
                    continue;
                }
                "vhost-limits" => "set limits with `ticketrail namespace quota`",
                _ => "it is not supported",
            };
            left_out.push(LeftOut::new(
                format!("{} `{}`", parameter.component, parameter.name),
                why,
            ));
        }
        let is_before_4 = is_before_4(&file);
        let hosts = by_virtual_host(file, namespace);
        if hosts.is_empty() && users.is_empty() && left_out.is_empty() {
            return Err(ImportError::Empty);
        }
        if hosts.contains_key("/") && hosts.contains_key(namespace_of("/")) {
            return Err(ImportError::SameNamespace);
        }
        let hosts = hosts
            .into_iter()
            .map(|(name, host)| host.translate(namespace_of(&name), is_before_4));
        Ok(Self {
            hosts: hosts.collect::<Result<_, _>>()?,
            users,
            left_out,
        })
    }
}

impl LeftOut {
    /// Says that `what` is left out.
    pub fn new(what: impl Into<String>, why: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            why: why.into(),
        }
    }
}

impl ImportError {
    fn policy(name: &str, why: impl ToString) -> Self {
        Self::Policy(name.to_owned(), why.to_string())
    }
}

/// Whether a release of RabbitMQ before 4.0 has written the file.
fn is_before_4(file: &RawFile) -> bool {
    let major = |key: &str| -> Option<u32> {
        file.rest
            .get(key)?
            .as_str()?
            .split('.')
            .next()?
            .parse()
            .ok()
    };
    let major = major("rabbitmq_version").or(major("rabbit_version"));
    major.is_some_and(|major| major < 4)
}

fn by_virtual_host(file: RawFile, namespace: &str) -> BTreeMap<String, Definitions> {
    // The export of a single virtual host still names it in its policies.
    let mut objects = file.queues.iter().chain(&file.exchanges);
    let has_names = !file.vhosts.is_empty() || objects.any(|object| object.vhost.is_some());
    let name = |given: &Option<String>| {
        let given = given.as_deref().filter(|_| has_names);
        given.unwrap_or(virtual_host_of(namespace)).to_owned()
    };
    let mut hosts = BTreeMap::<String, Definitions>::new();
    let metadata = file.rest.get("metadata").filter(|_| !has_names);
    let word = metadata.and_then(|metadata| metadata["default_queue_type"].as_str());
    if let Some(kind) = word.and_then(QueueType::from_word) {
        hosts.entry(name(&None)).or_default().default_type = kind;
    }
    for host in file.vhosts {
        let word = host
            .default_queue_type
            .as_deref()
            .or(host.metadata["default_queue_type"].as_str());
        let default_type = word.and_then(QueueType::from_word).unwrap_or_default();
        hosts.entry(host.name).or_default().default_type = default_type;
    }
    for queue in file.queues {
        let host = hosts.entry(name(&queue.vhost)).or_default();
        host.queues.insert(queue.name.clone(), queue);
    }
    for exchange in file.exchanges {
        let host = hosts.entry(name(&exchange.vhost)).or_default();
        host.exchanges.insert(exchange.name.clone(), exchange);
    }
    for binding in file.bindings {
        let host = hosts.entry(name(&binding.vhost)).or_default();
        host.bindings.push(binding);
    }
    for policy in file.policies {
        let host = hosts.entry(name(&policy.vhost)).or_default();
        host.policies.push(policy);
    }
    hosts
}

fn operator_policy(parameter: RawParameter) -> Result<Policy, ImportError> {
    let RawParameter {
        vhost, name, value, ..
    } = parameter;
    let policy = Policy::deserialize(value).map_err(|why| ImportError::policy(&name, why))?;
    Ok(Policy {
        vhost,
        name,
        is_of_operator: true,
        ..policy
    })
}

/// Describes a list of the export that is not imported at all.
fn other_section((section, items): (&String, &Value)) -> Option<LeftOut> {
    let items = items.as_array().filter(|items| !items.is_empty())?;
    let names = |key: &str| {
        let names = BTreeSet::from_iter(items.iter().filter_map(|item| item[key].as_str()));
        format!("`{}`", Vec::from_iter(names).join("`, `"))
    };
    let (what, why) = match section.as_str() {
        "users" => (
            format!("users {} and their passwords", names("name")),
            "import them with --users; once the first user exists, \
             each program's login name must be a user or be in `users.anonymous_names`",
        ),
        "permissions" => (
            format!("permissions of {}", names("user")),
            "import them with --users",
        ),
        "topic_permissions" => (
            format!("topic permissions of {}", names("user")),
            "a permission covers a whole exchange",
        ),
        "global_parameters" => (
            format!("global parameters {}", names("name")),
            "they concern only RabbitMQ",
        ),
        other => (format!("`{other}`"), "this part of the file is unknown"),
    };
    Some(LeftOut::new(what, why))
}
