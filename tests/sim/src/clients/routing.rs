//! Exchanges and bindings: declared by those who publish through them; declared, changed, removed and asked about at random by
//! owners.

use std::iter;

use ticketrail_broker::{Committed, Problem, Valid};
use ticketrail_core::limits::DEFAULT_NAMESPACE;
use ticketrail_core::view::BindingFilter;
use ticketrail_core::{
    Binding, BindingRule, Destination, ExchangeId, ExchangeSettings, ExchangeType, HeaderMatch,
};
use ticketrail_proto::error::Reason;

use super::super::invariants::{Violation, connected, whole};
use super::letters::GRAVES;
use super::{COPIES, Client, Told, WORK};
use crate::names;

/// An exchange that leads to the work queue from its declaration on: owners only change where else it leads.
pub(super) struct SteadyExchange {
    pub(super) name: &'static str,
    kind: ExchangeType,
    /// What takes a message with [`ROUTING_KEY`].
    binding_key: &'static str,
}

/// What publishers choose from.
pub(super) static STEADY: [SteadyExchange; 3] = [
    SteadyExchange {
        name: "all",
        kind: ExchangeType::Fanout,
        binding_key: "",
    },
    SteadyExchange {
        name: "jobs",
        kind: ExchangeType::Direct,
        binding_key: ROUTING_KEY,
    },
    SteadyExchange {
        name: "events",
        kind: ExchangeType::Topic,
        binding_key: "work.#",
    },
];

/// Exchanges that come, change and go.
pub(super) static CHANGING: [&str; 3] = ["first", "second", "third"];
/// A name that no exchange and no queue ever has.
const MISSING: &str = "missing";

/// The key of all messages that go to an exchange.
pub(super) const ROUTING_KEY: &str = "work.done";
/// Keys of bindings; no pattern may be empty or have an empty word.
const BINDING_KEYS: [&str; 5] = [ROUTING_KEY, "work.*", "#", "", "work..done"];
/// A header that no message has: the model does not read messages, so it would not know.
const HEADER: &str = "region";

/// What an owner may be refused for who does not look at what is there.
const OWNER_REFUSALS: [Reason; 7] = [
    Reason::InvalidField,
    Reason::QueueNotFound,
    Reason::ExchangeNotFound,
    Reason::BindingNotFound,
    Reason::AlreadyExists,
    Reason::ExchangeInUse,
    Reason::RoutingCycle,
];

impl SteadyExchange {
    /// The binding by which a queue gets all that comes to it.
    fn binding(&self, queue: &str) -> Binding {
        Binding {
            exchange: self.name.to_owned(),
            to: Destination::Queue(queue.to_owned()),
            rule: BindingRule {
                key: self.binding_key.to_owned(),
                ..BindingRule::default()
            },
        }
    }
}

impl Client {
    /// Declares an exchange that leads to the work queue and to one or two others; whether it is known to.
    pub(super) async fn declare(&mut self, exchange: &'static SteadyExchange) -> bool {
        let settings = ExchangeSettings {
            kind: exchange.kind,
            ..ExchangeSettings::default()
        };
        let told = self
            .call(|broker, deadline| async move {
                let name = exchange.name;
                broker
                    .create_exchange(
                        names::name("", name),
                        broker.valid(settings),
                        Valid::no_labels(),
                        deadline,
                    )
                    .await
            })
            .await;
        let others = self.dice.between(1, 2) as usize;
        let mut is_done = self.changed(&told, &[]);
        for queue in iter::once(WORK).chain(COPIES).take(1 + others) {
            is_done = is_done && self.bind(exchange.binding(queue), &[]).await;
        }
        is_done
    }

    /// Lets a queue have what comes to an exchange, if both are there.
    pub(super) async fn subscribe(&mut self, queue: &str) {
        let binding = self.dice.pick(&STEADY).binding(queue);
        self.bind(binding, &OWNER_REFUSALS).await;
    }

    /// Declares, changes or removes an exchange or a binding. Much of it cannot be done.
    pub(super) async fn change_routing(&mut self) {
        match self.dice.below(12) {
            0..=3 => self.create_exchange().await,
            4 => self.update_exchange().await,
            5 => self.delete_exchange().await,
            6..=9 => {
                let binding = self.some_binding();
                self.bind(binding, &OWNER_REFUSALS).await;
            }
            _ => self.unbind().await,
        }
    }

    async fn create_exchange(&mut self) {
        let exchange = self.dice.pick::<&str>(&CHANGING);
        let settings = ExchangeSettings {
            kind: *self.dice.pick(ExchangeType::ALL),
            alternate_exchange: self.some_alternate(),
            ..ExchangeSettings::default()
        };
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .create_exchange(
                        names::name("", exchange),
                        broker.valid(settings),
                        Valid::no_labels(),
                        deadline,
                    )
                    .await
            })
            .await;
        self.changed(&told, &OWNER_REFUSALS);
    }

    async fn update_exchange(&mut self) {
        let exchange = self.dice.pick::<&str>(&CHANGING);
        let alternate = self.some_alternate();
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .update_exchange(names::name("", exchange), alternate, deadline)
                    .await
            })
            .await;
        self.changed(&told, &OWNER_REFUSALS);
    }

    async fn delete_exchange(&mut self) {
        let exchange = self.dice.pick::<&str>(&CHANGING);
        let with_bindings = self.dice.percent(50);
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .delete_exchange(names::name("", exchange), with_bindings, deadline)
                    .await
            })
            .await;
        self.changed(&told, &OWNER_REFUSALS);
    }

    /// Adds a binding; whether it is known to be there.
    pub(super) async fn bind(&mut self, binding: Binding, refusals: &[Reason]) -> bool {
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .create_binding(
                        names::namespace(""),
                        broker.valid(binding),
                        Valid::no_labels(),
                        deadline,
                    )
                    .await
            })
            .await;
        self.changed(&told, refusals)
    }

    /// Removes a binding that is there, or tries one that may not be.
    async fn unbind(&mut self) {
        let known = self.known_bindings();
        let binding = match known.is_empty() || self.dice.percent(20) {
            true => self.some_binding(),
            false => self.dice.pick(&known).clone(),
        };
        if keeps_steady(&binding) {
            return;
        }
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .delete_binding(names::namespace(""), broker.valid(binding), deadline)
                    .await
            })
            .await;
        self.changed(&told, &OWNER_REFUSALS);
    }

    /// The bindings that a node knows.
    fn known_bindings(&self) -> Vec<Binding> {
        let Some(node) = self.network.running().into_iter().next() else {
            return Vec::new();
        };
        let start = (ExchangeId(0), 0);
        node.broker.replica().with_state(|state| {
            let bindings = state.bindings(DEFAULT_NAMESPACE, BindingFilter::All, start);
            bindings.map(|(_, binding)| binding).collect()
        })
    }

    /// Asks for all that there is.
    pub(super) async fn export_topology(&mut self) {
        let told = self
            .call(|broker, deadline| async move {
                broker.export_topology(names::namespace(""), deadline).await
            })
            .await;
        self.asked(&told, whole);
    }

    /// Asks which way a message would go.
    pub(super) async fn explain_route(&mut self) {
        let exchange = self.some_exchange();
        let told = self
            .call(|broker, deadline| async move {
                broker
                    .explain_route(
                        names::namespace(""),
                        exchange,
                        ROUTING_KEY,
                        &Default::default(),
                        deadline,
                    )
                    .await
            })
            .await;
        self.asked(&told, |explained| connected(exchange, &explained.route));
    }

    /// Checks an answer, or why there is none.
    fn asked<T>(&self, told: &Told<T>, check: impl FnOnce(&T) -> Result<(), Violation>) {
        match told {
            Told::Done(answer) => {
                self.history.count(|counts| counts.explained += 1);
                self.history.must(check(answer));
            }
            Told::Refused(problem) => self.check_refusal(problem, &[Reason::ExchangeNotFound]),
            Told::Unknown => {}
        }
    }

    /// Notes what was written, or checks why it was not; whether it is known to be done.
    pub(super) fn changed<T>(&self, told: &Told<Committed<T>>, refusals: &[Reason]) -> bool {
        self.wrote(told);
        match told {
            Told::Done(_) => self.history.count(|counts| counts.routing_changed += 1),
            Told::Refused(problem) => self.check_refusal(problem, refusals),
            Told::Unknown => {}
        }
        matches!(told, Told::Done(_))
    }

    /// A refusal is for one of these reasons, or there is no leader, or the cluster is being upgraded.
    fn check_refusal(&self, problem: &Problem, refusals: &[Reason]) {
        let reason = problem.reason();
        let is_expected = matches!(reason, Reason::NoLeader | Reason::NotYet);
        if !is_expected && !refusals.contains(&reason) {
            self.history.violation(format!(
                "c{} is refused what it asks of exchanges: {problem}",
                self.id
            ));
        }
    }

    fn some_exchange(&mut self) -> &'static str {
        match self.dice.below(10) {
            0 => MISSING,
            1..=3 => self.dice.pick(&STEADY).name,
            _ => self.dice.pick::<&str>(&CHANGING),
        }
    }

    fn some_alternate(&mut self) -> Option<String> {
        let alternate = self.some_exchange().to_owned();
        self.dice.percent(50).then_some(alternate)
    }

    /// Never to the dead letters: what is published there, too, could not be told from what died.
    fn some_binding(&mut self) -> Binding {
        let exchange = self.some_exchange().to_owned();
        let headers = self.dice.percent(20).then(|| HeaderMatch {
            name: HEADER.to_owned(),
            value: None,
        });
        let (to, key) = match self.dice.below(8) {
            0 => (Destination::Queue(MISSING.to_owned()), ROUTING_KEY),
            // One key is enough: the model goes each way between two exchanges.
            1..=4 => {
                let next = self.some_exchange().to_owned();
                (Destination::Exchange(next), ROUTING_KEY)
            }
            _ => {
                let queue = *self.dice.pick(&[WORK, COPIES[0], COPIES[1]]);
                let key = *self.dice.pick(&BINDING_KEYS);
                (Destination::Queue(queue.to_owned()), key)
            }
        };
        Binding {
            exchange,
            to,
            rule: BindingRule {
                key: key.to_owned(),
                headers: headers.into_iter().collect(),
                any: false,
                filter: None,
            },
        }
    }
}

/// Whether a steady exchange may need this binding to lead to the work queue, or dead letters to theirs.
fn keeps_steady(binding: &Binding) -> bool {
    let is_steady = STEADY.iter().any(|steady| steady.name == binding.exchange);
    binding.exchange == GRAVES || is_steady && binding.to == Destination::Queue(WORK.to_owned())
}
