//! `ticketrail queue label ...`, and the same for namespaces, exchanges and bindings.

use serde_json::{Value, json};
use ticketrail_client::{Client, Labelled, Labels};

use crate::args::LabelChanges;
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::show;

/// The labels that were typed.
pub(crate) fn given(typed: &[(String, String)]) -> Result<Labels> {
    let mut labels = Labels::new();
    for (key, text) in typed {
        if labels.insert(key.clone(), text.clone()).is_some() {
            let key = show::name(key);
            return Err(Failure::Usage(format!(
                "the label `{key}` is given twice: a key has one value"
            )));
        }
    }
    Ok(labels)
}

/// What `create` adds to its output if the object already existed.
pub(crate) fn also_set(labels: &Labels) -> &'static str {
    if labels.is_empty() {
        ""
    } else {
        "; the labels are set"
    }
}

/// Changes labels, and shows the resulting set.
pub(crate) async fn run(
    context: &Context,
    client: &Client,
    of: Labelled,
    changes: &LabelChanges,
) -> Result {
    let (what, mut object): (String, Value) = match &of {
        Labelled::Namespace => (format!("namespace `{}`", client.namespace()), json!({})),
        Labelled::Queue(name) => (format!("queue `{name}`"), json!({ "queue": name })),
        Labelled::Exchange(name) => (format!("exchange `{name}`"), json!({ "exchange": name })),
        Labelled::Binding(binding) => (
            format!("binding {}", show::binding::text(binding)),
            json!({ "binding": show::binding::json(binding) }),
        ),
    };
    let updated = client.update_labels(of, given(&changes.set)?, changes.remove.clone());
    let labels = updated.await.map_err(|error| match error.field() {
        // Reword the error: the API's field name `set` means nothing to a command-line user.
        Some("set") => Failure::Refused(error.message().replace("`set`", "the labels")),
        _ => error.into(),
    });
    let labels = labels?.labels;
    if labels.is_empty() && !context.show.is_json() {
        show::remark(&format!("{what} has no labels"));
        return Ok(());
    }
    object["namespace"] = client.namespace().into();
    object["labels"] = json!(labels);
    let lines: Vec<String> = show::labels::each(&labels).collect();
    context.done(&lines.join("\n"), &object)
}
