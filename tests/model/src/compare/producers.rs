//! Producers, held against the model.

use ticketrail_core::view::NamedProducer;
use ticketrail_core::{WallTime, limits};

use super::{Difference, Pair, equal, equal_in};

impl Pair {
    /// Those that have a name, by namespace, and where each one stands.
    pub(super) fn compare_producers(&self) -> Result<(), Difference> {
        for namespace in &self.model.namespaces {
            let producers = self.model.producers.iter();
            let producers = producers.filter(|(_, p)| p.namespace == *namespace);
            let named = producers.filter_map(|(id, producer)| {
                let used_at = producer.used_at.0;
                Some(NamedProducer {
                    name: producer.name.as_deref()?,
                    id: *id,
                    epoch: producer.epoch,
                    user: producer.user,
                    last_sequence: producer.last_sequence,
                    used_at: WallTime(used_at - used_at % limits::PRODUCER_USE_STEP_MS),
                })
            });
            let mut model: Vec<NamedProducer<'_>> = named.collect();
            model.sort_by_key(|producer| producer.name);
            let core = self.core.named_producers(namespace, "", None);
            equal_in(
                || format!("producers of `{namespace}`"),
                &model,
                &core.collect(),
            )?;
            if let Some(first) = model.first() {
                let after = self.core.named_producers(namespace, "", Some(first.name));
                equal(
                    "producers after the first",
                    &model[1..],
                    &after.collect::<Vec<_>>(),
                )?;
            }
        }
        Ok(())
    }
}
