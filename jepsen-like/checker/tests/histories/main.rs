//! The checker is tested with histories whose verdict is known. [`story`] explains their notation.

mod availability;
mod invariants;
mod reading;
mod report;
mod size;
mod story;
mod void;
