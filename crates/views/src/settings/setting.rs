//! The types that describe one row of the `SETTINGS` table.

use ticketrail_client::QueueSettings;

use super::{Field, SETTINGS};

/// One setting of a work queue, a stream or a consumer group.
#[derive(Debug, Clone, Copy)]
pub struct Setting {
    /// The name in the proto file. The keys in topology files and in JSON are derived from it.
    pub name: &'static str,
    /// The type of the value, and its field in `QueueSettings`.
    pub field: Field,
    /// Which of work queues, streams and groups have the setting.
    pub owners: &'static [Owner],
    /// The flag of `create` and `update`, with its dashes.
    pub flag: &'static str,
    /// The help of the flag. Settings with several flags have theirs in `parts.rs`.
    pub(super) help: &'static str,
    /// The flag's help for a group. If `None`, `help` is used, with "a new queue" and "this queue" reworded for a group.
    pub(super) group_help: Option<&'static str>,
    /// The flag of `update` that removes the setting, and its help. A [`Field::Switch`] needs one.
    pub(super) off: Option<(&'static str, &'static str)>,
    /// Whether an export writes a [`Field::Choice`] that was explicitly set to its default.
    pub(crate) exports_default: bool,
    /// Whether a policy may give it.
    pub in_policy: bool,
    /// The (label, text) in `queue show` and `group show`; `{}` stands for the value. `None` if those commands format the setting themselves.
    pub(super) shown: Option<(&'static str, &'static str)>,
    /// The text in the column LIMITS of `queue list`; `{}` stands for the value.
    pub(super) listed: Option<&'static str>,
    /// The field in the console's form. The console cannot change a setting that has none.
    pub form: Option<Form>,
}

/// A field in the console's form.
#[derive(Debug, Clone, Copy)]
pub struct Form {
    /// The sort key of the field in the form. Ties keep the order of `SETTINGS`.
    pub order: u8,
    /// The label. The page adds ", in seconds" for a duration.
    pub label: &'static str,
    /// What an empty field means, or "".
    pub placeholder: &'static str,
    /// A remark beside the field, or "".
    pub hint: &'static str,
}

/// The kind of object that a setting can apply to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Owner {
    /// A work queue.
    Queue,
    /// A stream.
    Stream,
    /// A consumer group of a stream.
    Group,
}

impl Owner {
    /// The (label, text) lines for `queue show` and `group show`, from the settings that have a `shown` template.
    pub fn shown(self, values: &QueueSettings) -> impl Iterator<Item = (&'static str, String)> {
        self.settings().filter_map(|setting| {
            let (label, text) = setting.shown?;
            Some((label, text.replace("{}", &setting.field.text(values)?)))
        })
    }

    /// The texts for the LIMITS column of `queue list`, from the settings that have a `listed` template.
    pub fn listed(self, values: &QueueSettings) -> impl Iterator<Item = String> {
        self.settings()
            .filter_map(|setting| Some(setting.listed?.replace("{}", &setting.field.text(values)?)))
    }

    pub(crate) fn settings(self) -> impl Iterator<Item = &'static Setting> {
        SETTINGS
            .iter()
            .filter(move |row| row.owners.contains(&self))
    }
}

/// Maps a setting's API name to its key in topology files.
pub fn written_name(name: &str) -> &str {
    match name {
        "lease_duration" => "lease",
        "alternate_exchange" => "alternate",
        same => same,
    }
}
