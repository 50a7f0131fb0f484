//! Combines the version requirements of a command's parts.

use ticketrail_core::version::RELEASE_0_1_0;
use ticketrail_proto::error::Problem;

/// The versions of the state machine that a command needs. Its newest part decides, in whatever order the parts are named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Needs {
    /// The command is refused before this version.
    pub(crate) required: u32,
    /// The feature that needs the `required` version, as error messages name it.
    pub(super) what: &'static str,
    /// The command waits a moment for this version, which is at least the required one.
    pub(crate) preferred: u32,
}

impl Needs {
    /// No version requirement: for a command or field that every release understands.
    pub(crate) const NOTHING: Self = since(RELEASE_0_1_0, "");

    /// The command may be proposed before `version`, and then means what it did in the previous release.
    pub(super) const fn prefers(version: u32) -> Self {
        Self {
            preferred: version,
            ..Self::NOTHING
        }
    }

    /// Combines two requirements, keeping the higher versions. On a tie, errors name the feature of `self`.
    pub(super) fn and(self, other: Self) -> Self {
        let newer = match other.required > self.required {
            true => other,
            false => self,
        };
        Self {
            preferred: self.preferred.max(other.preferred),
            ..newer
        }
    }

    /// Returns this requirement if `is_used`, and no requirement otherwise.
    pub(super) fn when(self, is_used: bool) -> Self {
        if is_used { self } else { Self::NOTHING }
    }

    /// Fails, naming the unsupported feature, if the cluster's `version` is below the required one.
    pub(crate) fn check(self, version: u32) -> Result<(), Problem> {
        match self.required <= version {
            true => Ok(()),
            false => Err(Problem::being_upgraded(self.what)),
        }
    }
}

/// The requirement for a feature introduced in `version`. On an older cluster, the error names the feature as `what`.
pub(super) const fn since(version: u32, what: &'static str) -> Needs {
    Needs {
        required: version,
        what,
        preferred: version,
    }
}

/// The combined version requirement of all items in `parts`, which is a list or an `Option`.
pub(super) fn each<T>(parts: impl IntoIterator<Item = T>, needs: impl Fn(T) -> Needs) -> Needs {
    parts
        .into_iter()
        .map(needs)
        .fold(Needs::NOTHING, Needs::and)
}
