//! Permissions as people write them: on the command line, in a file of users, and in the rules of single sign-on.

use serde::{Deserialize, Serialize};
use ticketrail_api::v1::{Permission, Right};

use crate::nearest::nearest_name;

/// Other brokers' names for rights, each with the equivalent right in Ticketrail.
const ELSEWHERE: [(&str, Right); 9] = [
    ("read", Right::Consume),
    ("receive", Right::Consume),
    ("subscribe", Right::Consume),
    ("write", Right::Publish),
    ("send", Right::Publish),
    ("produce", Right::Publish),
    ("monitor", Right::Watch),
    ("create", Right::Configure),
    ("purge", Right::Operate),
];

/// Some rights on some names.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Allow {
    /// The words of the rights.
    pub rights: Vec<String>,
    /// Patterns of names; none for cluster-wide rights.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
    /// A pattern of namespaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// A pattern of consumer groups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
}

impl Allow {
    /// One permission for each right and name. `here` is the namespace if it names none.
    ///
    /// # Errors
    /// A right is unknown, or does not fit the other keys.
    pub fn permissions(&self, here: &str) -> Result<Vec<Permission>, String> {
        let rights = self.rights.iter().map(|word| parse_right(word));
        let rights = rights.collect::<Result<Vec<Right>, String>>()?;
        let has_groups = |right: &Right| right.takes_groups();
        let is_bare = self.names.is_empty() && self.namespace.is_none() && self.group.is_none();
        let wide = rights
            .iter()
            .filter(|right| right.is_cluster_wide())
            .count();
        let wrong = if wide > 0 && wide == rights.len() && is_bare {
            return Ok(rights
                .iter()
                .map(|right| permission(*right, "", "", ""))
                .collect());
        } else if wide > 0 {
            "`admin`, `backup`, `audit` and `impersonate` apply to the whole cluster: give them an `allow` of their own, with no other key"
        } else if rights.is_empty() || self.names.is_empty() || self.names.contains(&String::new())
        {
            "each `allow` needs `rights` and `names`, such as names = [\"orders*\"]"
        } else if self.group.is_some() && !rights.iter().all(has_groups) {
            "`group` limits only the permissions consume and operate, with redrive and pause: give the others an `allow` of their own"
        } else {
            let namespace = self.namespace.as_deref().unwrap_or(here);
            let group = self.group.as_deref().unwrap_or_default();
            let on = |name| {
                rights
                    .iter()
                    .map(move |right| permission(*right, namespace, name, group))
            };
            return Ok(self.names.iter().map(String::as_str).flat_map(on).collect());
        };
        Err(wrong.to_owned())
    }
}

/// The right of this name.
///
/// # Errors
/// There is none. The sentence suggests one.
pub fn parse_right(word: &str) -> Result<Right, String> {
    Right::from_word(word).ok_or_else(|| {
        let words: Vec<&str> = Right::all().map(Right::word).collect();
        let known = ELSEWHERE.iter().find(|(other, _)| *other == word);
        let meant = known.map(|(_, right)| right.word());
        let meant = meant.or_else(|| nearest_name(word, words.iter().copied()));
        let meant = meant.map(|meant| format!("did you mean `{meant}`? "));
        format!(
            "there is no permission `{word}`: {}The permissions are {}",
            meant.unwrap_or_default(),
            words.join(", ")
        )
    })
}

/// A permission in the form in which the cluster keeps it, so that two can be compared.
#[must_use]
pub fn permission(right: Right, namespace: &str, name: &str, group: &str) -> Permission {
    let (namespace, name, group) = match (right.is_cluster_wide(), namespace) {
        (true, _) => ("*", "*", ""),
        (_, "") => ("default", name, group),
        _ => (namespace, name, group),
    };
    Permission {
        right: right.into(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        group: group.to_owned(),
    }
}
