//! Tests that the commands suggested by errors and remarks are valid. Each `--option` in the sources must belong to the command
//! that it follows, else to the verb of its file, else to every verb.

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Command, CommandFactory};

use crate::args::Arguments;

/// Pairs of (source path prefix, verbs whose options the files under that prefix may mention).
const SPEAK_FOR: [(&str, &[&str]); 41] = [
    ("verbs/dev/", &["dev", "serve"]),
    ("show/user", &["user"]),
    (
        "show/option",
        &[
            "archive", "consume", "dead", "exchange", "message", "publish", "queue", "receive",
            "schedule", "transact",
        ],
    ),
    ("verbs/audit", &["audit"]),
    ("verbs/shard", &["namespace", "shard"]),
    ("verbs/login", &["login"]),
    ("verbs/namespace", &["namespace"]),
    ("invocation/secret", &["login", "user"]),
    ("verbs/user", &["user"]),
    ("backup.rs", &["backup", "restore"]),
    ("restore", &["restore"]),
    ("verbs/bench", &["bench"]),
    ("verbs/binding", &["binding"]),
    ("verbs/cancel", &["cancel"]),
    ("verbs/certificate", &["certificate"]),
    ("file_set.rs", &["certificate", "init"]),
    ("verbs/cluster", &["cluster"]),
    ("invocation/consent", &["dead", "message", "topology"]),
    ("verbs/consume", &["consume"]),
    ("verbs/context", &["context"]),
    ("verbs/dead", &["dead"]),
    ("verbs/exchange", &["exchange"]),
    ("verbs/group", &["group"]),
    ("queues/source", &["consume"]),
    ("verbs/stream", &["stream"]),
    ("verbs/init", &["init", "serve"]),
    ("verbs/lease", &["lease"]),
    ("verbs/message", &["message"]),
    ("verbs/policy", &["policy"]),
    ("verbs/publish", &["publish"]),
    ("verbs/queue", &["queue"]),
    ("verbs/receive", &["receive", "settle"]),
    ("environment.rs", &["serve"]),
    // `verbs/route` suggests a `binding` command, so it also mentions that command's options.
    ("verbs/route", &["route", "binding"]),
    ("verbs/schedule", &["schedule"]),
    ("verbs/transaction", &["transaction"]),
    ("verbs/transact", &["transact"]),
    ("verbs/topology", &["topology"]),
    ("topology/", &["topology"]),
    ("settings/", &["queue"]),
    ("verbs/top", &["top"]),
];

#[test]
fn each_option_that_is_advised_exists() {
    let mut program = Arguments::command();
    program.build();
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let folders = [
        "verbs/src",
        "cli/src",
        "views/src/settings",
        "views/src/text",
        "views/src/topology",
    ];
    for file in folders
        .iter()
        .flat_map(|folder| files(&crates.join(folder)))
    {
        let (_, name) = file.to_str().unwrap().rsplit_once("/src/").unwrap();
        let text = fs::read_to_string(&file).unwrap();
        let text = text.split("#[cfg(test)]\nmod tests").next();
        let text = text.unwrap_or_default();
        let code = text.lines().filter(|line| !line.trim().starts_with("//"));
        for line in code {
            let wrong = unknown(&program, name, line);
            assert!(wrong.is_empty(), "{name}: {wrong:?}: {line}");
        }
    }
}

#[test]
fn an_option_of_another_verb_is_found() {
    let mut program = Arguments::command();
    program.build();
    let wrong = |name, line| unknown(&program, name, line);
    assert_eq!(wrong("verbs/publish/mod.rs", "say --force"), ["--force"]);
    assert_eq!(wrong("verbs/suggest.rs", "say --force"), ["--force"]);
    assert_eq!(
        wrong("failure.rs", "`ticketrail queue create --force`"),
        ["--force"]
    );
    let fine = "ticketrail queue delete --force; or --timeout, --help";
    assert!(wrong("verbs/publish/mod.rs", fine).is_empty());
}

/// All sources, without those of the options themselves and of tests.
fn files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let is_left_out = ["args", "advice.rs", "tests.rs"]
            .iter()
            .any(|name| path.ends_with(name));
        match path.is_dir() {
            _ if is_left_out => {}
            true => found.extend(files(&path)),
            false => found.push(path),
        }
    }
    found
}

/// The options in a line that their command does not accept.
fn unknown(program: &Command, file: &str, line: &str) -> Vec<String> {
    let speaks_for = SPEAK_FOR.iter().find(|(name, _)| file.starts_with(name));
    let is_here = |option: &str| match speaks_for {
        Some((_, verbs)) => verbs.iter().any(|verb| {
            let verb = program.find_subcommand(verb);
            verb.is_some_and(|verb| has(verb, option))
        }),
        None => program
            .get_subcommands()
            .filter(|verb| verb.get_name() != "help")
            .all(|verb| has(verb, option)),
    };
    let mut wrong = Vec::new();
    for phrase in line
        .split(['`', '"', ';'])
        .flat_map(|part| part.split("ticketrail "))
        // Skip `systemctl` commands, whose options are not ours.
        .filter(|phrase| !phrase.contains("systemctl "))
    {
        let command = named(program, phrase);
        let words = phrase.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
        for option in words.filter_map(|word| word.strip_prefix("--")) {
            let is_known = match command {
                Some(command) => has(command, option),
                None => is_here(option),
            };
            // More than two leading dashes mean a PEM marker, not an option.
            if !is_known && !option.is_empty() && !option.starts_with('-') {
                wrong.push(format!("--{option}"));
            }
        }
    }
    wrong
}

/// The command that a phrase begins with.
fn named<'a>(program: &'a Command, phrase: &str) -> Option<&'a Command> {
    let mut words = phrase.split_whitespace();
    let mut command = program.find_subcommand(words.next()?)?;
    for word in words {
        match command.find_subcommand(word) {
            Some(inner) => command = inner,
            None => break,
        }
    }
    Some(command)
}

/// Whether a command, or one below it, has the option.
fn has(command: &Command, option: &str) -> bool {
    let is_own = command
        .get_arguments()
        .any(|arg| arg.get_long() == Some(option));
    is_own || command.get_subcommands().any(|inner| has(inner, option))
}
