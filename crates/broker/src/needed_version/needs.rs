//! What the parts of a command need together.

use ticketrail_core::version::RELEASE_0_1_0;
use ticketrail_proto::error::Problem;

/// The versions of the state machine that a command needs. Its newest part decides, in whatever order the parts are named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Needs {
    /// The command is refused before this version.
    pub(crate) required: u32,
    /// The part that requires it, in a client's words.
    pub(super) what: &'static str,
    /// The command waits a moment for this version, which is at least the required one.
    pub(crate) preferred: u32,
}

impl Needs {
    /// Every release understands it.
    pub(crate) const NOTHING: Self = since(RELEASE_0_1_0, "");

    /// The command may be proposed before `version`, and then means what it did in the previous release.
    pub(super) const fn prefers(version: u32) -> Self {
        Self {
            preferred: version,
            ..Self::NOTHING
        }
    }

    /// Combines two needs. If both require the same version, the first part is named.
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

    /// Needs nothing unless the part is used.
    pub(super) fn when(self, is_used: bool) -> Self {
        if is_used { self } else { Self::NOTHING }
    }

    /// Refuses by name what a cluster of this version does not understand.
    pub(crate) fn check(self, version: u32) -> Result<(), Problem> {
        match self.required <= version {
            true => Ok(()),
            false => Err(Problem::being_upgraded(self.what)),
        }
    }
}

/// A part that is known from `version` on, and refused before by the name `what`.
pub(super) const fn since(version: u32, what: &'static str) -> Needs {
    Needs {
        required: version,
        what,
        preferred: version,
    }
}

/// What all of these need: the items of a list, or what may be left out.
pub(super) fn each<T>(parts: impl IntoIterator<Item = T>, needs: impl Fn(T) -> Needs) -> Needs {
    parts
        .into_iter()
        .map(needs)
        .fold(Needs::NOTHING, Needs::and)
}
