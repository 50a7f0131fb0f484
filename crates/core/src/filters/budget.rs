//! Bounds the work of routing.

/// A step is the work on one node of a filter. A hop to an exchange or a queue takes as long as this many.
const STEPS_PER_HOP: usize = 16;
/// How many bytes are read in the time of a step.
const BYTES_PER_STEP: usize = 16;

/// The work that is left for a message. Each method returns `None` if it is used up.
pub(crate) struct Budget {
    steps_used: usize,
    steps_max: usize,
}

impl Budget {
    pub(crate) fn of_hops(hops: usize) -> Self {
        Self {
            steps_used: 0,
            steps_max: hops.saturating_mul(STEPS_PER_HOP),
        }
    }

    pub(crate) fn hops_used(&self) -> usize {
        self.steps_used.div_ceil(STEPS_PER_HOP)
    }

    pub(crate) fn hops(&mut self, count: usize) -> Option<()> {
        self.steps(count.saturating_mul(STEPS_PER_HOP))
    }

    pub(crate) fn bytes(&mut self, count: usize) -> Option<()> {
        self.steps(count / BYTES_PER_STEP)
    }

    pub(crate) fn steps(&mut self, count: usize) -> Option<()> {
        self.steps_used = self.steps_used.saturating_add(count);
        (self.steps_used <= self.steps_max).then_some(())
    }
}
