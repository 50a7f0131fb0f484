//! Labels: at `create`, and as the verb `label`.

use clap::Args;

/// The labels that `create` sets.
#[derive(Debug, Clone, Args)]
pub(crate) struct LabelOptions {
    /// Set this label, also where it exists already; may be given more than once. Other labels stay
    #[arg(long = "label", value_name = "KEY=VALUE", value_parser = parse_label)]
    pub(crate) labels: Vec<(String, String)>,
}

/// What `label` changes.
#[derive(Debug, Clone, Args)]
pub(crate) struct LabelChanges {
    /// Labels to set; others stay
    #[arg(value_name = "KEY=VALUE", value_parser = parse_label)]
    pub(crate) set: Vec<(String, String)>,
    /// Remove the label with this key; may be given more than once
    #[arg(long, value_name = "KEY")]
    pub(crate) remove: Vec<String>,
}

fn parse_label(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => Err("a label is KEY=VALUE, such as team=billing; the value may be empty".to_owned()),
    }
}
