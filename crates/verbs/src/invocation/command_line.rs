//! Builds commands for the user to paste: the current command with changed options, or another for the same cluster and namespace.

use std::path::Path;

use crate::args::{By, ENDPOINTS_DEFAULT, Global};
use crate::contexts;
use crate::show::quoted;

/// Verbs that act in a namespace, and so may need `--namespace` when they appear in a suggested command.
const IN_A_NAMESPACE: [&str; 15] = [
    "binding",
    "cancel",
    "dead",
    "exchange",
    "group",
    "lease",
    "message",
    "policy",
    "producer",
    "publish",
    "queue",
    "route",
    "schedule",
    "stream",
    "transaction",
];

/// The current command line, minus the options in `without` and their values, plus the words in `with`.
pub(crate) fn again(without: &[&str], with: &[&str]) -> String {
    let words = std::env::args_os().map(|word| word.to_string_lossy().into_owned());
    changed(&words.collect::<Vec<_>>(), without, with)
}

fn changed(words: &[String], without: &[&str], with: &[&str]) -> String {
    let options_end = words.iter().position(|word| word == "--");
    let (options, rest) = words.split_at(options_end.unwrap_or(words.len()));
    let mut kept = Vec::new();
    let mut options = options.iter().map(String::as_str);
    while let Some(word) = options.next() {
        match word.split_once('=') {
            Some((option, _)) if without.contains(&option) => {}
            None if without.contains(&word) => drop(options.next()),
            _ => kept.push(word),
        }
    }
    kept.extend(with);
    kept.extend(rest.iter().map(String::as_str));
    kept.into_iter().map(quoted).collect::<Vec<_>>().join(" ")
}

/// Adds options to the commands suggested in a text, so that they target the same cluster and namespace as this one.
pub(crate) fn in_same_place(text: &str, global: &Global) -> String {
    let variable = |name| std::env::var(name).ok();
    let given = global.given;
    let usual_endpoints = match variable("TICKETRAIL_ENDPOINTS") {
        _ if given.context != By::Nobody => None,
        None if contexts::current().is_none() => Some(ENDPOINTS_DEFAULT.to_owned()),
        usual => usual,
    };
    let endpoints =
        Some(&global.endpoints).filter(|these| Some(*these) != usual_endpoints.as_ref());
    let context = global.context.clone().unwrap_or_default();
    // Leave out a CA that was read from a pipe: `global.ca` then holds PEM text instead of a path.
    let ca = global.ca.as_ref().filter(|ca| !ca.contains('\n'));
    let flags = [
        ("context", given.context, Some(&context)),
        ("endpoints", given.endpoints, endpoints),
        ("ca", given.ca, ca),
        (
            "server-name",
            given.server_name,
            global.server_name.as_ref(),
        ),
    ];
    let flags = flags.into_iter().filter(|(_, by, _)| *by == By::Flag);
    let token_file = global.token_file.as_ref().and_then(|path| path.to_str());
    // Repeat the value only if it names a file: otherwise it may be a secret token, typed in place of the path.
    let token_file = token_file.filter(|path| Path::new(path).is_file());
    let cluster: Vec<_> = flags
        .filter_map(|(name, _, value)| Some((name, value?.as_str())))
        .chain(token_file.map(|path| ("token-file", path)))
        .collect();
    // TICKETRAIL_NAMESPACE may be set for this command only, so a suggested command still needs the option.
    let is_usual = global.namespace == "default"
        && variable("TICKETRAIL_NAMESPACE").is_none_or(|name| name == "default")
        && (global.context.is_none() || given.namespace == By::Nobody);
    let namespace = (!is_usual).then_some(global.namespace.as_str());
    with_options(text, &cluster, namespace)
}

/// Adds options to the commands suggested in `text`. `cluster` has the connection flags, as (name, value).
fn with_options(text: &str, cluster: &[(&str, &str)], namespace: Option<&str>) -> String {
    let option = |name: &str, value: &str| format!(" --{name} {}", quoted(value));
    let cluster: String = cluster
        .iter()
        .map(|(name, value)| option(name, value))
        .collect();
    let namespace = namespace.map_or_else(String::new, |value| option("namespace", value));
    let in_one = IN_A_NAMESPACE.map(|verb| (verb, namespace.as_str()));
    let in_none = ["namespace", "user", "audit"].map(|verb| (verb, ""));
    let verbs = in_one.into_iter().chain(in_none);
    verbs.fold(text.to_owned(), |text, (verb, namespace)| {
        text.replace(
            &format!("ticketrail {verb} "),
            &format!("ticketrail{cluster}{namespace} {verb} "),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_replaced_however_they_were_typed() {
        for (typed, expected) in [
            ("t publish q --skip 5 -l", "t publish q -l --skip 7"),
            (
                "t publish --skip=5 q it's",
                r"t publish q 'it'\''s' --skip 7",
            ),
            ("t publish -- q --skip", "t publish --skip 7 -- q --skip"),
        ] {
            let words: Vec<String> = typed.split(' ').map(str::to_owned).collect();
            assert_eq!(changed(&words, &["--skip"], &["--skip", "7"]), expected);
        }
    }

    #[test]
    fn advised_commands_act_in_the_same_namespace() {
        let text = "create it: ticketrail queue create oders";
        assert_eq!(with_options(text, &[], None), text);
        let there = "create it: ticketrail --namespace 'my shop' queue create oders";
        assert_eq!(with_options(text, &[], Some("my shop")), there);
        let there =
            "create it: ticketrail --endpoints far:7400 --namespace default queue create oders";
        assert_eq!(
            with_options(text, &[("endpoints", "far:7400")], Some("default")),
            there
        );
        let text = "create it: ticketrail namespace create shop";
        assert_eq!(with_options(text, &[], Some("shop")), text);
    }
}
