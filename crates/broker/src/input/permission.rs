//! Validates a permission, and fills in its defaults.

use ticketrail_core::{Permission, Right};
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};

use super::namespace::namespace_or_default;
use super::valid::Valid;

impl Valid<Permission> {
    /// The permission in `field`, with defaults for omitted parts.
    ///
    /// # Errors
    /// The right is unknown, or the patterns do not fit it.
    pub fn permission(given: v1::Permission, field: &str) -> Result<Self, Problem> {
        let wrong =
            |part: &str, must: &str| Problem::invalid_field(format!("{field}.{part}"), must);
        let Some(right) = public::right_of(given.right) else {
            let words = Right::ALL.map(Right::word).join(", ");
            return Err(wrong("right", &format!("one of {words}")));
        };
        if right.is_cluster_wide() {
            let parts = [
                ("namespace", &given.namespace),
                ("name", &given.name),
                ("group", &given.group),
            ];
            return match parts
                .iter()
                .find(|(_, text)| !["", "*"].contains(&text.as_str()))
            {
                Some((part, _)) => {
                    let must = format!("left out: `{}` applies to the whole cluster", right.word());
                    Err(wrong(part, &must))
                }
                None => Ok(Self(Permission::everywhere(right))),
            };
        }
        if given.name.is_empty() {
            let must = "given: a name, a prefix followed by `*`, or `*` for all";
            return Err(wrong("name", must));
        }
        Ok(Self(Permission {
            right,
            namespace: namespace_or_default(&given.namespace).to_owned(),
            name: given.name,
            group: given.group,
        }))
    }
}
