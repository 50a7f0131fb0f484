//! Judges the history of a fault test, and draws its report.
//!
//! It believes only what clients saw. So it depends on no crate of the product and knows no protocol: a workload for any protocol
//! records the same [`history::Action`]s.
//!
//! Start reading at [`history`], then [`check`].

pub mod availability;
mod coverage;
pub mod history;
mod index;
mod invariants;
mod pipeline;
pub mod report;
mod tenancy;

use std::fmt;

pub use coverage::Totals;
use history::History;
use index::Index;
pub use invariants::{INVARIANTS, Invariant, Violation};

/// The result of checking a history.
#[derive(Debug)]
pub struct Analysis {
    /// The broken promises, in the order of [`INVARIANTS`].
    pub violations: Vec<Violation>,
    /// What the run should have exercised, and did not.
    pub missing: Vec<String>,
    /// The invariants about features that no workload of the run used.
    pub untested: Vec<&'static str>,
    /// How much happened.
    pub totals: Totals,
}

/// Whether a run passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Enough happened, and no promise was broken.
    Passed,
    /// Too little happened to prove anything. This is a failure.
    Void,
    /// A promise was broken.
    Violated,
}

/// Checks all invariants.
#[must_use]
pub fn check(history: &History) -> Analysis {
    let index = Index::of(history);
    Analysis {
        violations: invariants::check(&index),
        missing: coverage::missing(&index),
        untested: invariants::untested(&index),
        totals: Totals::of(&index),
    }
}

impl Analysis {
    /// Whether the run passed.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        if !self.violations.is_empty() {
            Verdict::Violated
        } else if !self.missing.is_empty() {
            Verdict::Void
        } else {
            Verdict::Passed
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Passed => "passed: no promise was broken",
            Self::Void => "void: too little happened",
            Self::Violated => "failed: a promise was broken",
        })
    }
}
