//! The arguments for labels, both of the `create` verbs and of the `label` verbs.

use clap::Args;

/// The labels that `create` sets.
#[derive(Debug, Clone, Args)]
pub(crate) struct LabelOptions {
    /// Set this label, even if the object already exists. Other labels are kept. Can be repeated
    #[arg(long = "label", value_name = "KEY=VALUE", value_parser = parse_label)]
    pub(crate) labels: Vec<(String, String)>,
}

/// What `label` changes.
#[derive(Debug, Clone, Args)]
pub(crate) struct LabelChanges {
    /// The labels to set. Other labels are kept. With no labels and no --remove, the command shows the labels
    #[arg(value_name = "KEY=VALUE", value_parser = parse_label)]
    pub(crate) set: Vec<(String, String)>,
    /// Remove the label with this key. Can be repeated
    #[arg(long, value_name = "KEY")]
    pub(crate) remove: Vec<String>,
}

fn parse_label(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => Err("a label is KEY=VALUE, such as team=billing; the value may be empty".to_owned()),
    }
}
