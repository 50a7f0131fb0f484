//! Translates a user's permissions in one virtual host.
//!
//! Both brokers match queues and exchanges by their names alone, but two of our rights allow more than their counterparts:
//!
//! * `publish` on a queue sends to it directly. RabbitMQ's `write` on a queue only binds it.
//! * `consume` on an exchange binds an exclusive queue to it. RabbitMQ also wants `write` and `read` on some queue.
//!
//! A user gets these only if it had some way to the same effect. Otherwise it gets names of the export that are of the harmless kind.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_api::v1::{Permission, Right};

use super::names::{Names, includes, intersection, is_own_pattern, matches};
use super::{RawPermission, RawTopicPermission, Withheld};
use crate::import::file::{DestinationType, RawFile};
use crate::queue::arguments::TYPE;
use crate::virtual_host::namespace_of;

/// The name by which RabbitMQ checks publishes to the default exchange.
const DEFAULT_EXCHANGE: &str = "amq.default";
/// A name such as RabbitMQ gives to a queue that is declared without one.
const SERVER_NAMED: &str = "amq.gen-JzTY20BRgKO-HjmUJj0wLg";
const BUILT_IN: [&str; 5] = [
    "amq.direct",
    "amq.fanout",
    "amq.topic",
    "amq.headers",
    "amq.match",
];
/// The topic permissions that restrict nothing.
const ALL_KEYS: [&str; 3] = [".*", "^.*", "^.*$"];

/// The names that an export has in one virtual host.
#[derive(Default)]
pub(super) struct Host<'a> {
    queues: BTreeSet<&'a str>,
    streams: BTreeSet<&'a str>,
    exchanges: BTreeSet<&'a str>,
    internal: BTreeSet<&'a str>,
    /// The queues that are bound to the exchange of their own name, as Celery's are.
    self_bound: BTreeSet<&'a str>,
}

/// Permissions that are granted together or not at all.
pub(super) struct Grant {
    pub(super) rank: Rank,
    pub(super) permissions: Vec<Permission>,
}

/// The order in which grants are served, since a user has room for only so many permissions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    Patterns,
    Names,
    RarelyUsed,
}

/// What a user gets in one virtual host, and what not.
pub(super) struct Rights<'a> {
    pub(super) grants: Vec<Grant>,
    pub(super) withheld: Vec<Withheld>,
    host: &'a Host<'a>,
    namespace: &'a str,
}

impl<'a> Host<'a> {
    /// The virtual hosts that the export lists.
    pub(super) fn all(file: &'a RawFile) -> BTreeMap<&'a str, Self> {
        let mut hosts = BTreeMap::<&str, Self>::new();
        for raw in &file.vhosts {
            hosts
                .entry(&raw.name)
                .or_default()
                .exchanges
                .extend(BUILT_IN);
        }
        for raw in &file.queues {
            if let Some(host) = hosts.get_mut(raw.vhost.as_deref().unwrap_or_default()) {
                host.queues.insert(&raw.name);
                let declared = raw.arguments.get(TYPE).and_then(|kind| kind.as_str());
                if declared.or(raw.kind.as_deref()) == Some("stream") {
                    host.streams.insert(&raw.name);
                }
            }
        }
        for raw in &file.exchanges {
            if let Some(host) = hosts.get_mut(raw.vhost.as_deref().unwrap_or_default()) {
                host.exchanges.insert(&raw.name);
                if raw.internal {
                    host.internal.insert(&raw.name);
                }
            }
        }
        for raw in &file.bindings {
            if raw.destination_type == DestinationType::Queue
                && raw.source == raw.destination
                && let Some(host) = hosts.get_mut(raw.vhost.as_deref().unwrap_or_default())
            {
                host.self_bound.insert(&raw.source);
            }
        }
        hosts
    }

    fn names(&self) -> Vec<&'a str> {
        self.queues.union(&self.exchanges).copied().collect()
    }

    /// The queues whose name no exchange has.
    fn only_queues(&self) -> Vec<&'a str> {
        self.queues.difference(&self.exchanges).copied().collect()
    }

    /// The exchanges that take publishes, unless a queue that they do not reach has the same name.
    fn only_exchanges(&self) -> Vec<&'a str> {
        let open = self.exchanges.difference(&self.internal).copied();
        open.filter(|name| !self.queues.contains(name) || self.self_bound.contains(name))
            .collect()
    }
}

impl<'a> Rights<'a> {
    /// `topics` are the user's topic permissions in the same virtual host.
    pub(super) fn new(
        host: &'a Host<'a>,
        raw: &'a RawPermission,
        topics: &[RawTopicPermission],
    ) -> Self {
        let mut rights = Self {
            grants: Vec::new(),
            withheld: Vec::new(),
            host,
            namespace: namespace_of(&raw.vhost),
        };
        let on_write = topics
            .iter()
            .map(|one| (one.exchange.as_str(), one.write.as_str()));
        let on_read = topics
            .iter()
            .map(|one| (one.exchange.as_str(), one.read.as_str()));
        let configure = rights.names("configure", &raw.configure, Vec::new());
        let write = rights.names("write", &raw.write, on_write.collect());
        let read = rights.names("read", &raw.read, on_read.collect());
        rights.translate(&configure, &write, &read);
        rights
    }

    /// Reads one of the three expressions. `topics` has exchanges with the expression for their routing keys.
    fn names(&mut self, word: &str, expression: &str, mut topics: Vec<(&str, &str)>) -> Names {
        // The default exchange is no topic exchange, so RabbitMQ ignores a topic permission on it.
        topics.retain(|(exchange, keys)| !exchange.is_empty() && !ALL_KEYS.contains(keys));
        let restricted = topics.iter().map(|(exchange, _)| (*exchange).to_owned());
        let names = Names::new(expression, restricted.collect());
        if !names.is_expressible {
            let why = "only names and prefixes can be granted; add what is missing with `ticketrail user allow`";
            self.withhold(&format!("a part of {word} `{expression}`"), why, Vec::new());
        }
        for (exchange, keys) in topics {
            if names.is_matched(exchange) {
                let why = "a permission covers all routing keys, so neither this exchange nor a pattern that includes it is granted; \
                           give these keys an exchange of their own, and add what is missing with `ticketrail user allow`";
                self.withhold(
                    &format!("{word} `{keys}` on the topic exchange `{exchange}`"),
                    why,
                    Vec::new(),
                );
            }
        }
        names
    }

    fn translate(&mut self, configure: &Names, write: &Names, read: &Names) {
        let host = self.host;
        let own = intersection(
            &configure.patterns,
            &intersection(&write.patterns, &read.patterns),
        );
        // It could create an exchange or a queue, and bind that at both ends. RabbitMQ reserves `amq.`.
        let can_create = own.iter().any(|one| !one.starts_with("amq."));
        let can_bind = |name: &str| write.has(name) && read.has(name);
        let has_default_exchange = write.has(DEFAULT_EXCHANGE);
        let fills_queues = has_default_exchange
            || can_create
            || host
                .exchanges
                .difference(&host.internal)
                .copied()
                .any(can_bind);
        let reads_exchanges = read.is_everything()
            || can_create
            || (configure.has(SERVER_NAMED) && can_bind(SERVER_NAMED))
            || host.queues.iter().copied().any(can_bind);

        self.grant_all(Right::Configure, configure);
        if fills_queues {
            self.grant_all(Right::Publish, write);
        } else {
            let why = "`publish` also sends straight to queues of these names, so it is granted only on the file's exchanges";
            self.grant_only(Right::Publish, write, host.only_exchanges(), why);
        }
        if reads_exchanges {
            self.grant_all(Right::Consume, read);
        } else {
            let why = "`consume` also subscribes to exchanges of these names, so it is granted only on the file's queues";
            self.grant_only(Right::Consume, read, host.only_queues(), why);
        }
        // Reading a stream needs `peek`.
        let streams = uncovered(read, host.streams.iter().copied().collect());
        self.grant(Rank::RarelyUsed, Right::Peek, &read.patterns);
        self.grant(Rank::Names, Right::Peek, &streams);
        if has_default_exchange && !write.is_everything() {
            self.grant_default_exchange(configure, write, read);
        }

        // `operate` also corrects messages, and redrives dead letters into queues of any name.
        let operated = if has_default_exchange {
            own
        } else {
            Vec::new()
        };
        self.grant(Rank::RarelyUsed, Right::Operate, &operated);
        let why = "it needs `operate`, which also pauses, corrects and redrives";
        self.offer("purging", why, Right::Operate, &read.patterns, &operated);
        if fills_queues && reads_exchanges {
            let why = "it needs `configure` on the destination, which also deletes";
            self.offer(
                "adding bindings",
                why,
                Right::Configure,
                &write.patterns,
                &configure.patterns,
            );
        }
    }

    /// RabbitMQ's default exchange reaches every queue, while `publish` on `*` would also reach every exchange.
    fn grant_default_exchange(&mut self, configure: &Names, write: &Names, read: &Names) {
        let mut queues = self.host.only_queues();
        queues
            .retain(|name| is_own_pattern(name) && !write.has(name) && !write.is_restricted(name));
        let (used, others): (Vec<&str>, Vec<&str>) = queues
            .into_iter()
            .partition(|name| configure.has(name) || read.has(name));
        self.grant(Rank::Names, Right::Publish, &used);
        self.grant(Rank::RarelyUsed, Right::Publish, &others);
        let why = "it needs `publish` on each queue, which is granted for those in the file whose name no exchange has; \
                   add others with `ticketrail user allow`";
        self.withhold(
            "publishing to any queue through the default exchange",
            why,
            Vec::new(),
        );
    }

    /// Grants a right on the patterns, and on the names in the export that they miss.
    fn grant_all(&mut self, right: Right, names: &Names) {
        self.grant(Rank::Patterns, right, &names.patterns);
        let missed = uncovered(names, self.host.names());
        self.grant(Rank::Names, right, &missed);
    }

    /// Grants a right only on those of the names that are `harmless`.
    fn grant_only(&mut self, right: Right, names: &Names, mut harmless: Vec<&str>, why: &str) {
        harmless.retain(|name| is_own_pattern(name) && names.has(name));
        self.grant(Rank::Names, right, &harmless);
        let what = format!("a part of `{}`", right.word());
        self.offer(&what, why, right, &names.patterns, &harmless);
    }

    fn grant(&mut self, rank: Rank, right: Right, patterns: &[impl AsRef<str>]) {
        let patterns = patterns.iter().map(|one| one.as_ref());
        let permissions = self.permissions(right, patterns.filter(|one| *one != DEFAULT_EXCHANGE));
        self.grants.push(Grant { rank, permissions });
    }

    /// Lists the `wanted` patterns that are not `granted`, for an operator to decide.
    fn offer(
        &mut self,
        what: &str,
        why: &str,
        right: Right,
        wanted: &[String],
        granted: &[impl AsRef<str>],
    ) {
        // Nobody purges or binds the default exchange, and the owner of a server-named queue needs no permission for that.
        let is_moot = |one: &str| one == DEFAULT_EXCHANGE || one.starts_with("amq.gen");
        let is_granted = |one: &str| granted.iter().any(|wide| includes(wide.as_ref(), one));
        let wanted = wanted.iter().map(String::as_str);
        let remedy = self.permissions(
            right,
            wanted.filter(|one| !is_moot(one) && !is_granted(one)),
        );
        if !remedy.is_empty() {
            self.withhold(what, why, remedy);
        }
    }

    fn withhold(&mut self, what: &str, why: &str, remedy: Vec<Permission>) {
        let what = format!("{what} in namespace `{}`", self.namespace);
        self.withheld.push(Withheld {
            remedy,
            ..Withheld::new(what, why)
        });
    }

    fn permissions<'p>(
        &self,
        right: Right,
        patterns: impl Iterator<Item = &'p str>,
    ) -> Vec<Permission> {
        let permission = |name: &str| Permission {
            right: right.into(),
            namespace: self.namespace.to_owned(),
            name: name.to_owned(),
            group: String::new(),
        };
        patterns.map(permission).collect()
    }
}

/// Those of the `candidates` that belong to `names`, although none of its patterns matches them.
fn uncovered<'a>(names: &Names, mut candidates: Vec<&'a str>) -> Vec<&'a str> {
    let is_covered = |name: &str| names.patterns.iter().any(|one| matches(one, name));
    candidates.retain(|name| !is_covered(name) && is_own_pattern(name) && names.has(name));
    candidates
}
