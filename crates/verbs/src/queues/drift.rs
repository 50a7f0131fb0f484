//! Reports an operator's later changes to a queue or group, when declaring it again succeeds in spite of them.

use serde_json::{Value, json};
use ticketrail_client::proto::SettingChange;

use super::source::Source;
use crate::invocation::Context;
use crate::show::change;

/// Completes the sentence "... exists already, with".
pub(crate) fn in_words(tuned: &[SettingChange]) -> String {
    let changes: Vec<String> = tuned.iter().map(change::setting).collect();
    match changes.is_empty() {
        true => "these settings".to_owned(),
        false => format!("an operator's changes ({})", changes.join(", ")),
    }
}

pub(crate) fn json(tuned: &[SettingChange]) -> Value {
    let object = |one: &SettingChange| json!({ "name": one.name, "declared": one.before, "current": one.after });
    tuned.iter().map(object).collect()
}

pub(crate) fn advise(context: &Context, source: &Source, tuned: &[SettingChange]) {
    if !tuned.is_empty() && !context.show.is_json() {
        let text = format!(
            "the operator's values are kept; change them with `{}`",
            source.command("update")
        );
        context.remark(&text);
    }
}
