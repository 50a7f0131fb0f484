//! Patterns as they were typed: those that the shell has replaced by names of files, and those that match nothing yet.

use std::path::Path;

use ticketrail_client::Reason;
use ticketrail_proto::error::nearest_name;

use crate::failure::{Failure, Result};
use crate::show::name;
use crate::verbs::Context;
use crate::verbs::rights::matches;

/// What the namespace of the command has.
pub(super) enum There {
    /// Its queues and exchanges.
    Names(Vec<String>),
    NoNamespace,
    /// It is a pattern, or the cluster did not answer.
    Unknown,
}

impl There {
    pub(super) async fn ask(context: &Context) -> Self {
        let client = &context.client;
        if context.global.namespace.ends_with('*') {
            return Self::Unknown;
        }
        match tokio::try_join!(client.list_queues(), client.list_exchanges()) {
            Ok((queues, exchanges)) => {
                let queues = queues.into_iter().map(|queue| queue.name);
                let exchanges = exchanges.into_iter().map(|exchange| exchange.name);
                Self::Names(queues.chain(exchanges).collect())
            }
            Err(error) if error.is(Reason::NamespaceNotFound) => Self::NoNamespace,
            Err(_) => Self::Unknown,
        }
    }

    pub(super) fn has(&self, name: &str) -> bool {
        matches!(self, Self::Names(names) if names.iter().any(|one| one == name))
    }

    /// What to say of the patterns that match nothing. They are allowed: rights may come before their queues.
    pub(super) fn remarks(&self, namespace: &str, patterns: &[String]) -> Vec<String> {
        let mut remarks = Vec::new();
        if let Self::NoNamespace = self {
            remarks.push(format!(
                "there is no namespace `{}` yet; the right applies as soon as there is one",
                name(namespace)
            ));
        }
        for pattern in patterns {
            if let Self::Names(names) = self
                && pattern != "*"
                && !names.iter().any(|one| matches(pattern, one))
            {
                let nearest = nearest_name(pattern, names.iter().map(String::as_str));
                let nearest = nearest.map(|near| format!(" (did you mean `{}`?)", name(near)));
                remarks.push(format!(
                    "no queue or exchange matches `{}` yet{}; the right applies as soon as there is one",
                    name(pattern),
                    nearest.unwrap_or_default()
                ));
            }
            if !self.has(pattern) {
                remarks.extend(doubt(pattern, is_file(pattern)));
            }
        }
        remarks
    }
}

fn doubt(pattern: &str, is_file: bool) -> Option<String> {
    let shown = name(pattern);
    if pattern.trim_end_matches('*').contains('*') || pattern.starts_with('^') {
        return Some(format!(
            "warning: in `{shown}`, only a `*` at the end stands for other characters; a pattern is no regular expression"
        ));
    }
    is_file.then(|| {
        format!("warning: `{shown}` is a file here; if the shell put it in place of a pattern, take it back and quote the `*`")
    })
}

pub(super) fn is_file(pattern: &str) -> bool {
    !pattern.contains('*') && Path::new(pattern).symlink_metadata().is_ok()
}

/// Refuses patterns of which several are `strange`: files here, and no names that the cluster knows. One alone may be chance.
pub(super) fn check_not_expanded(patterns: &[String], is_strange: impl Fn(&str) -> bool) -> Result {
    let mut strange = patterns.iter().filter(|pattern| is_strange(pattern));
    match (strange.next(), strange.next()) {
        (Some(first), Some(second)) => Err(Failure::Usage(format!(
            "`{}` and `{}` are files here, so the shell seems to have expanded a `*`, and nothing was changed: put the pattern in \
             quotes, such as 'orders*' or '*'. If these are the names that you mean, give one at a time",
            name(first),
            name(second)
        ))),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn several_files_in_place_of_a_pattern_are_refused() {
        let check = |line| check_not_expanded(&words(line), |word| word.contains('.'));
        assert!(check("orders invoices orders.toml").is_ok());
        let told = check("orders.csv orders.toml").unwrap_err().lines();
        assert!(told[0].contains("put the pattern in quotes"), "{told:?}");
        assert!(
            doubt("orders.toml", true)
                .unwrap()
                .contains("is a file here")
        );
    }

    #[test]
    fn a_pattern_that_matches_nothing_is_said() {
        let there = There::Names(words("orders"));
        let told = |line| there.remarks("default", &words(line));
        assert!(told("orders ord* *").is_empty());
        assert!(told("oders")[0].contains("`oders` yet (did you mean `orders`?)"));
        assert!(told("*.dead")[1].contains("only a `*` at the end"));
        let told = There::NoNamespace.remarks("shop", &words("orders"));
        assert!(told[0].contains("no namespace `shop` yet"), "{told:?}");
    }
}
