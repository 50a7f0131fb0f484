//! `ticketrail topology import`: creates what an export of RabbitMQ's definitions describes.
//!
//! It only adds. So it can be repeated, never deletes a message, and never undoes an operator's change.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, stream};
use serde_json::json;
use ticketrail_client::proto::topology_change::Subject;
use ticketrail_client::proto::{
    Binding, ChangeKind, DeclaredExchange, DeclaredQueue, Topology, TopologyChange,
};
use ticketrail_client::{Client, Error, Reason};
use ticketrail_rabbitmq::{
    DEFAULT_TYPE_LABEL, Exchange, Import, ImportedHost, ImportedPolicy, LeftOut, Queue,
};
use ticketrail_views::json;
use ticketrail_views::text::read_text;
use ticketrail_views::text::units::count_of;

use super::import_users::Users;
use crate::args::ImportFile;
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::records::{input_name, open_input};
use crate::show::{self, change};

const CALLS_AT_ONCE: usize = 32;
pub(super) const STATE_VERSION_OF_RELEASE_0_4_0: u32 = 4;

/// The refusals that concern one object. Any other error ends the import.
const LEAVES_OUT: [Reason; 5] = [
    Reason::InvalidField,
    Reason::AlreadyExists,
    Reason::RoutingCycle,
    Reason::QueueNotFound,
    Reason::ExchangeNotFound,
];

#[allow(
    clippy::large_enum_variant,
    reason = "most objects of an export are queues"
)]
enum Object {
    Queue(DeclaredQueue),
    Exchange(DeclaredExchange),
    Binding(Binding),
}

/// What the import did in one namespace, or would do.
pub(super) struct Outcome {
    pub(super) created: Vec<TopologyChange>,
    pub(super) left_out: Vec<LeftOut>,
}

pub(super) async fn run(context: &Context, args: &ImportFile) -> Result {
    let wrong = |cause: &dyn std::fmt::Display| Failure::local(input_name(&args.file), cause);
    let text = open_input(&args.file)
        .and_then(read_text)
        .map_err(|error| wrong(&error))?;
    let import = Import::read(&text, &context.global.namespace, args.users)
        .map_err(|error| wrong(&error))?;
    let mut users = match args.users {
        true => Some(Users::prepare(context).await?),
        false => None,
    };
    let mut names = import.hosts.iter().map(|host| host.namespace.as_str());
    let has_others = names.any(|name| name != context.global.namespace);
    let (mut created, mut namespaces) = (Vec::new(), Vec::new());
    let mut is_complete = true;
    for ImportedHost {
        namespace,
        topology,
        policies,
        left_out,
    } in import.hosts
    {
        let client = context.client.with_namespace(&namespace);
        let mut outcome = Outcome {
            created: Vec::new(),
            left_out,
        };
        let imported = outcome
            .import(&client, topology, policies, args.dry_run)
            .await;
        print(context, outcome.lines(&namespace))?;
        let changes = Vec::from_iter(outcome.created.iter().map(change::json));
        namespaces.push(
            json!({ "namespace": namespace, "changes": changes, "left_out": outcome.left_out }),
        );
        is_complete &= outcome.left_out.is_empty();
        created.extend(outcome.created);
        imported.map_err(|error| interrupted(error, summary(&created, 0), args))?;
    }
    let mut user_count = 0;
    if let Some(users) = &mut users {
        let imported = users.import(context, import.users, args.dry_run).await;
        print(context, users.lines())?;
        print(context, users.left_out.iter().map(left_out_line).collect())?;
        is_complete &= users.is_complete;
        user_count = users.created.len();
        imported.map_err(|error| interrupted(error, summary(&created, user_count), args))?;
    }
    print(context, import.left_out.iter().map(left_out_line).collect())?;
    let done = summary(&created, user_count);
    let applied = !args.dry_run && done.is_some();
    let sentence = match done {
        None => "nothing to create".to_owned(),
        Some(done) if args.dry_run => format!("nothing was changed; would be {done}"),
        Some(done) => done,
    };
    let mut object =
        json!({ "namespaces": namespaces, "left_out": import.left_out, "applied": applied });
    if let Some(users) = &users {
        object["users"] = users.json();
    }
    context.done(&sentence, &object)?;
    if let Some(users) = &users {
        users.advise(context);
    }
    if applied && has_others {
        let hint = "to see another namespace: `ticketrail queue list --namespace NAME`";
        context.show.note(hint);
    }
    if args.strict && !is_complete {
        let text = "a queue, exchange, binding, policy, setting, user or permission is left out, which --strict does not allow: the output says which, and why";
        return Err(Failure::Refused(text.to_owned()));
    }
    Ok(())
}

impl Outcome {
    async fn import(
        &mut self,
        client: &Client,
        mut topology: Topology,
        policies: Vec<ImportedPolicy>,
        dry_run: bool,
    ) -> Result<(), Error> {
        let identity = |binding: &Binding| json::binding::json(binding).to_string();
        let mut bound = BTreeSet::new();
        let is_new = match client.list_bindings(None).await {
            Err(error) if error.is(Reason::NamespaceNotFound) => {
                if !dry_run {
                    client.create_namespace(client.namespace()).await?;
                }
                self.add(Subject::NamespaceItself(true));
                true
            }
            bindings => {
                bound.extend(bindings?.iter().map(identity));
                false
            }
        };
        if let Some(word) = topology.labels.get(DEFAULT_TYPE_LABEL) {
            self.import_default_type(client, word, is_new, dry_run)
                .await?;
        }
        // Policies come before their queues, so an import that is interrupted leaves no queue without its values.
        let under_policies = self.import_policies(client, policies, dry_run).await?;
        let under_policies = under_policies.into_iter();
        let mut under_policies =
            BTreeMap::from_iter(under_policies.map(|queue| (queue.name.clone(), queue)));
        if !is_new {
            self.remove_existing(client, &mut topology, &under_policies)
                .await?;
        }
        for queue in &mut topology.queues {
            if let Some(under_policy) = under_policies.remove(&queue.name) {
                *queue = under_policy;
            }
        }
        topology
            .bindings
            .retain(|binding| bound.insert(identity(binding)));
        self.remove_newer_settings(client, &mut topology).await?;
        let steps: [Vec<Object>; 3] = [
            topology
                .exchanges
                .into_iter()
                .map(Object::Exchange)
                .collect(),
            topology.queues.into_iter().map(Object::Queue).collect(),
            topology.bindings.into_iter().map(Object::Binding).collect(),
        ];
        for objects in steps {
            let calls = stream::iter(objects).map(|object| async move {
                (
                    object.described(),
                    if dry_run {
                        Ok(())
                    } else {
                        object.create(client).await
                    },
                )
            });
            let mut answers = calls.buffered(CALLS_AT_ONCE);
            while let Some(((subject, what), answer)) = answers.next().await {
                match answer {
                    Ok(()) => self.add(subject),
                    Err(error) if LEAVES_OUT.iter().any(|reason| error.is(*reason)) => {
                        self.left_out.push(LeftOut::new(what, error.message()));
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Takes out what a cluster refuses until it is upgraded to release 0.5.0.
    async fn remove_newer_settings(
        &mut self,
        client: &Client,
        topology: &mut Topology,
    ) -> Result<(), Error> {
        let all = topology
            .queues
            .iter_mut()
            .filter_map(|queue| queue.settings.as_mut());
        let newer: Vec<_> = all.filter(|one| one.priority_threshold.is_some()).collect();
        if !newer.is_empty()
            && client.cluster().await?.state_machine_version == STATE_VERSION_OF_RELEASE_0_4_0
        {
            for settings in newer {
                settings.priority_threshold = None;
            }
            let why = "the cluster is being upgraded; afterwards, run `ticketrail queue update --priority-threshold 9` for each";
            self.left_out
                .push(LeftOut::new("the priorities of quorum queues", why));
        }
        Ok(())
    }

    /// Takes the queues and exchanges that exist out of `topology`, and names those that differ from it. A queue may have the values of
    /// its policy as its own, or be as in `under_policies`.
    async fn remove_existing(
        &mut self,
        client: &Client,
        topology: &mut Topology,
        under_policies: &BTreeMap<String, DeclaredQueue>,
    ) -> Result<(), Error> {
        let mut differs = |kind: &str, name: &str, setting: Option<&str>| {
            self.left_out.extend(setting.map(|setting| {
                let why = format!("it exists with another `{setting}`, and stays as it is");
                LeftOut::new(format!("{kind} `{name}`"), why)
            }));
        };
        let queues = client.list_queues().await?;
        let queues = BTreeMap::from_iter(queues.iter().map(|queue| (queue.name.as_str(), queue)));
        topology.queues.retain(|wanted| {
            let there = queues.get(wanted.name.as_str());
            let under_policy = under_policies.get(&wanted.name).unwrap_or(wanted);
            let setting = there.and_then(|there| {
                Queue::difference(wanted, there).and(Queue::difference(under_policy, there))
            });
            differs("queue", &wanted.name, setting);
            there.is_none()
        });
        let exchanges = client.list_exchanges().await?;
        let exchanges = BTreeMap::from_iter(exchanges.iter().map(|one| (one.name.as_str(), one)));
        topology.exchanges.retain(|wanted| {
            let there = exchanges.get(wanted.name.as_str());
            differs(
                "exchange",
                &wanted.name,
                there.and_then(|there| Exchange::difference(wanted, there)),
            );
            there.is_none()
        });
        Ok(())
    }

    pub(super) fn add(&mut self, subject: Subject) {
        self.created.push(TopologyChange {
            kind: ChangeKind::Create.into(),
            subject: Some(subject),
            ..TopologyChange::default()
        });
    }

    fn lines(&self, namespace: &str) -> Vec<String> {
        let lines = self
            .created
            .iter()
            .map(change::line)
            .chain(self.left_out.iter().map(left_out_line));
        let mut lines = Vec::from_iter(lines.map(|line| format!("  {line}")));
        if !lines.is_empty() {
            lines.insert(0, format!("namespace {}", show::name(namespace)));
        }
        lines
    }
}

impl Object {
    fn described(&self) -> (Subject, String) {
        match self {
            Self::Queue(DeclaredQueue { name, .. }) => {
                (Subject::Queue(name.clone()), format!("queue `{name}`"))
            }
            Self::Exchange(DeclaredExchange { name, .. }) => (
                Subject::Exchange(name.clone()),
                format!("exchange `{name}`"),
            ),
            Self::Binding(binding) => (
                Subject::Binding(binding.clone()),
                format!("binding {}", show::binding::text(binding)),
            ),
        }
    }

    async fn create(self, client: &Client) -> Result<(), Error> {
        match self {
            Self::Queue(queue) => {
                let settings = queue.settings.unwrap_or_default();
                let call = client.create_queue_with_labels(queue.name, settings, queue.labels);
                call.await.map(drop)
            }
            Self::Exchange(exchange) => {
                let settings = exchange.settings.unwrap_or_default();
                let call =
                    client.create_exchange_with_labels(exchange.name, settings, exchange.labels);
                call.await.map(drop)
            }
            Self::Binding(binding) => client.create_binding(binding).await.map(drop),
        }
    }
}

/// As in `created: 2 queues, 1 user`; `None` if nothing is done.
fn summary(created: &[TopologyChange], users: usize) -> Option<String> {
    let mut parts = vec![change::counted(created, ChangeKind::Create)];
    parts.extend((users > 0).then(|| count_of(users as u64, "user")));
    parts.retain(|part| !part.is_empty());
    let changed = change::counted(created, ChangeKind::Update);
    let all = [("created", parts.join(", ")), ("changed", changed)];
    let all = all.into_iter().filter(|(_, what)| !what.is_empty());
    let all = Vec::from_iter(all.map(|(verb, what)| format!("{verb}: {what}")));
    (!all.is_empty()).then(|| all.join("; "))
}

/// The failure of an import that has `done` a part of its work.
fn interrupted(error: Error, done: Option<String>, args: &ImportFile) -> Failure {
    let done = done.filter(|_| !args.dry_run);
    Failure::from(error)
        .hints(done.map(|done| format!("{done}; run the same command again for the rest")))
}

fn left_out_line(LeftOut { what, why }: &LeftOut) -> String {
    show::name(&format!("left out: {what}: {why}"))
}

fn print(context: &Context, lines: Vec<String>) -> Result {
    if !context.show.is_json() && !lines.is_empty() {
        context.show.line(&lines.join("\n"))?;
    }
    Ok(())
}
