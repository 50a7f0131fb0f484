//! A numeric setting as it was written, and the checks of its bounds.

use std::fmt::Display;
use std::ops::RangeInclusive;

use super::validated::{ConfigError, invalid};

/// A setting with its name for errors. A check returns the value, if one was written.
pub(super) struct Setting<T> {
    pub(super) name: &'static str,
    pub(super) value: Option<T>,
}

/// Makes a [`Setting`] of a field. The variable must be named like its section: `setting!(limits.body_bytes_max)`.
macro_rules! setting {
    ($section:ident . $key:ident) => {
        $crate::config::setting::Setting {
            name: concat!(stringify!($section), ".", stringify!($key)),
            value: $section.$key,
        }
    };
}
pub(super) use setting;

type Checked<T> = Result<Option<T>, ConfigError>;

impl<T: Copy + Display + PartialOrd> Setting<T> {
    /// Refuses a value that does not fit, saying that it must be `what`.
    pub(super) fn must_be(&self, what: &str, fits: impl Fn(T) -> bool) -> Checked<T> {
        match self.value {
            Some(value) if !fits(value) => Err(invalid(self.name, what, value)),
            value => Ok(value),
        }
    }

    pub(super) fn at_least(&self, min: T) -> Checked<T> {
        self.must_be(&format!("at least {min}"), |value| value >= min)
    }

    pub(super) fn within(&self, bounds: RangeInclusive<T>) -> Checked<T> {
        let what = format!("{}..{}", bounds.start(), bounds.end());
        self.must_be(&what, |value| bounds.contains(&value))
    }
}
