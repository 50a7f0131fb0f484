//! What clients and tools ask about the server when they connect.

use bytes::Bytes;

use super::arguments::{Arguments, now};
use super::glob::Glob;
use super::plan::{Parsed, Plan};
use super::table::{COMMANDS, Command};
use crate::error::{Error, PAGE};
use crate::limits::{COMMANDS_ASKED_MAX, DATABASES};
use crate::reply::Reply;

/// Libraries choose their commands by this version.
pub(super) const REDIS_VERSION: &str = "7.0.0";

/// `PING` and `ECHO`.
pub(super) fn ping(arguments: &mut Arguments<'_>) -> Parsed {
    let text = match arguments.rest {
        [] => None,
        [text] => Some(text.clone()),
        _ => return Err(Error::arity(arguments.command)),
    };
    Plan::local(move || text.clone().map_or(Reply::Status("PONG"), Reply::Bulk))
}

pub(super) fn time(_: &mut Arguments<'_>) -> Parsed {
    Plan::local(|| {
        let now = now();
        let parts = [now.as_secs(), now.subsec_micros().into()];
        Reply::array(parts.map(|part| Reply::text(part.to_string())))
    })
}

/// Has only the fields that libraries and health checks read. The figures of a node are in its metrics.
pub(super) fn info(arguments: &mut Arguments<'_>) -> Parsed {
    let asked = arguments.rest.to_vec();
    Plan::local(move || {
        let names = |name: &str| asked.iter().any(|it| is(it, name));
        let wants_all = asked.is_empty() || ["all", "default", "everything"].into_iter().any(names);
        let (own, bits) = (env!("CARGO_PKG_VERSION"), usize::BITS);
        let server = format!(
            "redis_version:{REDIS_VERSION} ticketrail_version:{own} redis_mode:standalone arch_bits:{bits}"
        );
        let sections = [
            ("Server", server.as_str()),
            ("Memory", "maxmemory_policy:noeviction"),
            ("Persistence", "loading:0 aof_enabled:1"),
            ("Replication", "role:master connected_slaves:0"),
            ("Cluster", "cluster_enabled:0"),
        ];
        let wanted = sections.iter().filter(|(name, _)| wants_all || names(name));
        let texts = wanted.map(|(name, it)| format!("# {name}\r\n{}\r\n", it.replace(' ', "\r\n")));
        Reply::Verbatim(texts.collect::<Vec<_>>().join("\r\n"))
    })
}

/// `CONFIG GET`, with the settings by which Redis would come closest to a node.
pub(super) fn settings(arguments: &mut Arguments<'_>) -> Parsed {
    let glob = |pattern: &Bytes| Glob::new(&pattern.to_ascii_lowercase().into());
    let patterns = arguments.rest.iter().map(glob);
    let patterns = patterns.collect::<Result<Vec<_>, _>>()?;
    Plan::local(move || {
        let mut settings = vec![
            ("appendfsync", Reply::text("always")),
            ("appendonly", Reply::text("yes")),
            ("databases", Reply::text(DATABASES.to_string())),
            ("maxmemory-policy", Reply::text("noeviction")),
            ("save", Reply::text("")),
            ("timeout", Reply::text("0")),
        ];
        settings.retain(|(name, _)| patterns.iter().any(|it| it.matches(name)));
        Reply::Map(settings)
    })
}

/// `COMMAND` and `COMMAND INFO`.
pub(super) fn commands(arguments: &mut Arguments<'_>) -> Parsed {
    let asked = arguments.rest.to_vec();
    // The reply is far larger than the request.
    if asked.len() > COMMANDS_ASKED_MAX {
        return Err(Error::arity(arguments.command));
    }
    Plan::local(move || {
        if asked.is_empty() {
            return Reply::array(families().map(describe_family));
        }
        Reply::array(asked.iter().map(|name| {
            let family = families().find(|it| is(name, it[0].family()));
            let subcommand = || COMMANDS.iter().find(|it| is(name, it.name));
            let found = family.map(describe_family);
            let found = found.or_else(|| subcommand().map(|it| describe(it, it.name, &[])));
            found.unwrap_or(Reply::Null)
        }))
    })
}

pub(super) fn command_count(_: &mut Arguments<'_>) -> Parsed {
    Plan::local(|| Reply::count(families().count() as u64))
}

pub(super) fn command_names(_: &mut Arguments<'_>) -> Parsed {
    Plan::local(|| Reply::array(families().map(|it| Reply::text(it[0].family()))))
}

/// `redis-cli` asks for these when it starts. There are none.
pub(super) fn command_docs(_: &mut Arguments<'_>) -> Parsed {
    Plan::local(|| Reply::Map(Vec::new()))
}

pub(super) fn help(arguments: &mut Arguments<'_>) -> Parsed {
    let (family, _) = arguments.command.split_once('|').unwrap_or_default();
    Plan::local(move || {
        let own = COMMANDS.iter().filter(|it| it.family() == family);
        let names = own.filter_map(Command::subcommand).map(Reply::Status);
        Reply::array(names.chain([Reply::text(format!("See {PAGE}."))]))
    })
}

fn is(word: &Bytes, name: &str) -> bool {
    word.eq_ignore_ascii_case(name.as_bytes())
}

/// Each command, together with its subcommands.
fn families() -> impl Iterator<Item = &'static [Command]> {
    COMMANDS.chunk_by(|one, next| one.method == next.method)
}

fn describe_family(family: &'static [Command]) -> Reply {
    let first = &family[0];
    let subcommands = &family[usize::from(first.subcommand().is_none())..];
    describe(first, first.family(), subcommands)
}

fn describe(command: &Command, name: &'static str, subcommands: &[Command]) -> Reply {
    let (arity, (first_key, last_key)) = match subcommands {
        [] => (command.arity, command.keys),
        _ if command.name == name => (-1, (0, 0)),
        _ => (-2, (0, 0)),
    };
    let (number, none) = (|it: i8| Reply::Integer(it.into()), || Reply::Set(vec![]));
    Reply::array([
        Reply::text(name),
        number(arity),
        Reply::Set(vec![Reply::Status(command.flag)]),
        number(first_key),
        number(last_key),
        number(first_key.signum()),
        // Categories for ACLs, tips for proxies, and specifications of keys.
        none(),
        none(),
        none(),
        Reply::array(subcommands.iter().map(|it| describe(it, it.name, &[]))),
    ])
}
