//! Random labels.

use ticketrail_core::command::*;
use ticketrail_core::*;

use super::Generator;

const KEYS: [&str; 4] = ["a", "b", "ü", ""];

impl Generator {
    /// Either command that has to do with labels.
    pub(super) fn labels(&mut self) -> Command {
        let namespace = self.namespace();
        let creation = match self.random.below(4) {
            0 => Creation::Namespace(CreateNamespace { namespace }),
            1 => Creation::Queue(CreateQueue {
                namespace,
                queue: self.queue(),
                settings: self.settings(),
            }),
            2 => Creation::Exchange(CreateExchange {
                namespace,
                exchange: self.exchange(),
                settings: ExchangeSettings::default(),
            }),
            _ => Creation::Binding(CreateBinding {
                namespace,
                binding: self.binding(),
            }),
        };
        let labels = Labels::from_iter([(self.random.pick(&KEYS), self.random.pick(&KEYS))]);
        if self.random.one_in(2) {
            return Command::CreateLabelled(CreateLabelled { creation, labels });
        }
        let (namespace, subject) = creation.subject();
        Command::UpdateLabels(UpdateLabels {
            namespace: namespace.into(),
            subject,
            set: if self.random.one_in(2) {
                labels
            } else {
                Labels::default()
            },
            remove: vec![self.random.pick(&KEYS).into()],
        })
    }
}
