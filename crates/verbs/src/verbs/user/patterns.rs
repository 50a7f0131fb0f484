//! Checks permission patterns for likely mistakes: globs that the shell expanded to file names, and patterns that match nothing yet.

use std::collections::BTreeSet;
use std::path::Path;

use ticketrail_client::Reason;
use ticketrail_client::proto::Permission;
use ticketrail_hints::nearest_name;

use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::invocation::rights::matches;
use crate::show::name;

/// The result of listing the names that exist in a namespace.
pub(super) enum ExistingNames {
    /// The names of the namespace's queues and exchanges.
    Names(Vec<String>),
    NoNamespace,
    /// The namespace is a pattern, or the cluster did not answer.
    Unknown,
}

impl ExistingNames {
    pub(super) async fn ask(context: &Context, namespace: &str) -> Self {
        let client = context.client.with_namespace(namespace);
        if namespace.ends_with('*') {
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

    /// Remarks about patterns that match no existing name. Such patterns are valid, since a right may be granted before its queue exists.
    pub(super) fn remarks(&self, namespace: &str, patterns: &[String]) -> Vec<String> {
        let mut remarks = Vec::new();
        if let Self::NoNamespace = self {
            remarks.push(format!(
                "there is no namespace `{}` yet; the permission applies as soon as there is one",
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
                    "no queue or exchange matches `{}` yet{}; the permission applies as soon as there is one",
                    name(pattern),
                    nearest.unwrap_or_default()
                ));
            }
        }
        remarks
    }

    /// Like `remarks`, for patterns that came through a shell.
    pub(super) fn remarks_on_typed(&self, namespace: &str, patterns: &[String]) -> Vec<String> {
        let mut remarks = self.remarks(namespace, patterns);
        for file in patterns.iter().filter(|one| !self.has(one) && is_file(one)) {
            remarks.push(format!("warning: `{}` is a file here; if the shell put it in place of a pattern, revoke that permission and \
                quote the `*`", name(file)));
        }
        remarks
    }
}

/// Warnings for namespace, name or group patterns that look like regular expressions or another broker's wildcards.
pub(super) fn doubts<'a>(
    permissions: impl IntoIterator<Item = &'a Permission>,
) -> BTreeSet<String> {
    let is_foreign = |pattern: &&String| {
        let beginning = pattern.strip_suffix('*').unwrap_or(pattern);
        beginning.contains(['*', '^', '|', '\\', '?', '['])
            || beginning.ends_with(['$', '+', '#', '>'])
            || *pattern == ".*"
    };
    let patterns = permissions
        .into_iter()
        .flat_map(|one| [&one.namespace, &one.name, &one.group]);
    let warning = |pattern: &String| {
        format!(
            "warning: in `{}`, only a `*` at the end stands for other characters; a pattern is not a regular expression, and '*' alone \
             matches all names",
            name(pattern)
        )
    };
    patterns.filter(is_foreign).map(warning).collect()
}

pub(super) fn is_file(pattern: &str) -> bool {
    !pattern.contains('*') && Path::new(pattern).symlink_metadata().is_ok()
}

/// Fails if the shell seems to have expanded a glob: several patterns are local files and unknown to the cluster (`is_strange`).
/// A single such pattern may be a coincidence.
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
    use ticketrail_client::proto::Right;

    use super::*;
    use ticketrail_hints::permission;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn several_files_in_place_of_a_pattern_are_refused() {
        let check = |line| check_not_expanded(&words(line), |word| word.contains('.'));
        assert!(check("orders invoices orders.toml").is_ok());
        let told = check("orders.csv orders.toml").unwrap_err().lines();
        assert!(told[0].contains("put the pattern in quotes"), "{told:?}");
        let told = ExistingNames::Unknown.remarks_on_typed("default", &words("Cargo.toml"));
        assert!(told[0].contains("is a file here"), "{told:?}");
    }

    #[test]
    fn a_pattern_of_another_broker_gets_a_warning_in_each_place() {
        for (patterns, warnings) in [
            (".* .+ ^a a$ a|b *.dead a.# a.> a**", 1),
            ("* a a.* a-*", 0),
        ] {
            for pattern in patterns.split(' ') {
                for [namespace, name, group] in
                    [[pattern, "a", ""], ["a", pattern, ""], ["a", "a", pattern]]
                {
                    let given = permission(Right::Consume, namespace, name, group);
                    assert_eq!(doubts([&given]).len(), warnings, "{given:?}");
                }
            }
        }
    }

    #[test]
    fn a_pattern_that_matches_nothing_is_said() {
        let there = ExistingNames::Names(words("orders"));
        let told = |line| there.remarks("default", &words(line));
        assert!(told("orders ord* *").is_empty());
        assert!(told("oders")[0].contains("`oders` yet (did you mean `orders`?)"));
        let told = ExistingNames::NoNamespace.remarks("shop", &words("orders"));
        assert!(told[0].contains("no namespace `shop` yet"), "{told:?}");
    }
}
