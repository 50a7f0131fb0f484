//! Random exchanges and bindings, and the headers that they look at.

use ticketrail_core::command::*;
use ticketrail_core::exchange::Headers;
use ticketrail_core::*;

use super::{Generator, Random};

/// Exchange names, few enough to recur.
pub(crate) const EXCHANGES: [&str; 4] = ["x", "y", "z", "logs"];
/// Keys of messages and, where they fit, of bindings.
pub(crate) const KEYS: [&str; 6] = ["", "a", "a.b", "a.b.c", "b.b", "*.b"];
const PATTERNS: [&str; 8] = ["#", "a", "a.*", "*.b", "a.#", "#.b", "a.#.c", "*.#"];
const NAMES: [&str; 3] = ["colour", "size", "urgent"];
const VALUES: [&[u8]; 2] = [b"", b"\x01red"];

/// Draws the headers of each message from its place in its entry: always the same ones.
pub(crate) struct DrawnHeaders;

impl MessageHeaders for DrawnHeaders {
    fn headers(&self, place: u32, item: u32) -> Headers {
        let mut random = Random::new(u64::from(place) << 32 | u64::from(item));
        let mut headers = Headers::new();
        for name in NAMES {
            if !random.one_in(3) {
                headers.push((name.into(), random.pick(&VALUES).to_vec()));
            }
        }
        headers
    }
}

impl Generator {
    pub(super) fn exchange(&mut self) -> String {
        if self.random.one_in(20) {
            return self.random.pick(&["none", "", "tr.x"]).into();
        }
        self.random.pick(&EXCHANGES).into()
    }

    pub(super) fn routing_key(&mut self) -> String {
        self.random.pick(&KEYS).into()
    }

    /// Any of the commands that have to do with exchanges.
    pub(super) fn routing(&mut self) -> Command {
        match self.random.below(12) {
            0..=2 => Command::CreateExchange(CreateExchange {
                namespace: self.namespace(),
                exchange: self.exchange(),
                settings: ExchangeSettings {
                    kind: self.exchange_type(),
                    alternate_exchange: self.random.one_in(4).then(|| self.exchange()),
                    ..ExchangeSettings::default()
                },
            }),
            3 => Command::UpdateExchange(UpdateExchange {
                namespace: self.namespace(),
                exchange: self.exchange(),
                alternate_exchange: self.random.one_in(2).then(|| self.exchange()),
            }),
            4 => Command::DeleteExchange(DeleteExchange {
                namespace: self.namespace(),
                exchange: self.exchange(),
                with_bindings: self.random.one_in(3),
                with_sources: false,
            }),
            5..=6 => Command::DeleteBinding(DeleteBinding {
                namespace: self.namespace(),
                binding: self.binding(),
            }),
            7 => {
                let Binding { exchange, to, rule } = self.binding();
                Command::ReplaceBindings(ReplaceBindings {
                    namespace: self.namespace(),
                    exchange,
                    to,
                    key_prefix: String::new(),
                    expected_keys: Vec::from_iter(self.random.one_in(2).then(|| rule.key.clone())),
                    rule: self.random.one_in(2).then_some(rule),
                    labels: Labels::default(),
                })
            }
            _ => Command::CreateBinding(CreateBinding {
                namespace: self.namespace(),
                binding: self.binding(),
            }),
        }
    }

    fn exchange_type(&mut self) -> ExchangeType {
        // Patterns have the most cases, so `Topic` is drawn twice as often.
        self.random
            .pick(&[ExchangeType::ALL, &[ExchangeType::Topic]].concat())
    }

    pub(super) fn binding(&mut self) -> Binding {
        let to = match self.random.one_in(4) {
            true => Destination::Exchange(self.exchange()),
            false => Destination::Queue(self.queue()),
        };
        let headers = match self.random.one_in(3) {
            true => 1 + self.random.below(2),
            false => 0,
        };
        let headers = (0..headers).map(|_| HeaderMatch {
            name: self.random.pick(&NAMES).into(),
            value: self
                .random
                .one_in(2)
                .then(|| self.random.pick(&VALUES).to_vec()),
        });
        let headers = headers.collect();
        Binding {
            exchange: self.exchange(),
            to,
            rule: BindingRule {
                key: self.random.pick(&PATTERNS).into(),
                headers,
                any: self.random.one_in(4),
                filter: None,
            },
        }
    }
}
