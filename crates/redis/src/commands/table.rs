//! All commands. `COMMAND` and the metrics show this table, too.

use bytes::Bytes;
use ticketrail_core::End::{Left, Right};

use super::arguments::Arguments;
use super::plan::{Control, Parsed, Plan};
use super::{claims, client, groups, keys, lists, missing, reads, search, server, streams};
use crate::error::Error;
use crate::session::Session;

/// A command, or a subcommand such as `xgroup|create`.
pub(crate) struct Command {
    pub(crate) name: &'static str,
    /// Its name in the metrics. A subcommand counts as its command.
    pub(crate) method: &'static str,
    /// The number of its words, with its name. A negative one is a minimum.
    pub(super) arity: i8,
    /// What it does with data: `readonly`, `write` or `fast`, which is nothing.
    pub(super) flag: &'static str,
    /// The places of its first and last key; 0 if it has none, or none at a fixed place.
    pub(super) keys: (i8, i8),
    parse: fn(&mut Arguments<'_>) -> Parsed,
}

macro_rules! commands {
    ($($name:literal $(| $sub:literal)?, $arity:literal, $flag:ident, $keys:expr, $parse:expr;)*) => {
        pub(crate) static COMMANDS: &[Command] = &[$(Command {
            name: concat!($name $(, "|", $sub)?),
            method: concat!("redis/", $name),
            arity: $arity,
            flag: stringify!($flag),
            keys: $keys,
            parse: $parse,
        },)*];
    };
}

// The search begins at the top, so the frequent commands come first.
commands! {
    "xadd", -5, write, (1, 1), streams::add;
    "xack", -4, write, (1, 1), claims::acknowledge;
    "xreadgroup", -7, write, (0, 0), |it| reads::read(it, true);
    "xread", -4, readonly, (0, 0), |it| reads::read(it, false);

    "lpush", -3, write, (1, 1), |it| lists::push(it, Left, true);
    "rpush", -3, write, (1, 1), |it| lists::push(it, Right, true);
    "lpushx", -3, write, (1, 1), |it| lists::push(it, Left, false);
    "rpushx", -3, write, (1, 1), |it| lists::push(it, Right, false);
    "lpop", -2, write, (1, 1), |it| lists::pop(it, Left);
    "rpop", -2, write, (1, 1), |it| lists::pop(it, Right);
    "blpop", -3, write, (1, -2), |it| lists::blocking_pop(it, Left);
    "brpop", -3, write, (1, -2), |it| lists::blocking_pop(it, Right);
    "lmpop", -4, write, (0, 0), |it| lists::pop_many(it, false);
    "blmpop", -5, write, (0, 0), |it| lists::pop_many(it, true);
    "lmove", 5, write, (1, 2), |it| lists::move_one(it, None);
    "blmove", 6, write, (1, 2), |it| lists::move_one(it, None);
    "rpoplpush", 3, write, (1, 2), |it| lists::move_one(it, Some((Right, Left)));
    "brpoplpush", 4, write, (1, 2), |it| lists::move_one(it, Some((Right, Left)));
    "llen", 2, readonly, (1, 1), |it| keys::length(it, false);
    "lrange", 4, readonly, (1, 1), lists::range;
    "lindex", 3, readonly, (1, 1), lists::index;
    "ltrim", 4, write, (1, 1), lists::trim;
    "lrem", 4, write, (1, 1), search::remove;
    "lpos", -3, readonly, (1, 1), search::position;
    "lset", 4, write, (1, 1), lists::change_in_the_middle;
    "linsert", 5, write, (1, 1), lists::change_in_the_middle;

    "xlen", 2, readonly, (1, 1), |it| keys::length(it, true);
    "xrange", -4, readonly, (1, 1), |it| streams::range(it, false);
    "xrevrange", -4, readonly, (1, 1), |it| streams::range(it, true);
    "xdel", -3, write, (1, 1), streams::delete;
    "xtrim", -4, write, (1, 1), streams::trim;
    "xsetid", -3, write, (1, 1), streams::set_id;
    "xpending", -3, readonly, (1, 1), claims::pending;
    "xclaim", -6, write, (1, 1), claims::claim;
    "xautoclaim", -6, write, (1, 1), claims::claim_any;
    "xgroup" | "create", -5, write, (2, 2), groups::create;
    "xgroup" | "setid", -5, write, (2, 2), groups::seek;
    "xgroup" | "destroy", 4, write, (2, 2), groups::destroy;
    "xgroup" | "createconsumer", 5, write, (2, 2), groups::create_consumer;
    "xgroup" | "delconsumer", 5, write, (2, 2), groups::delete_consumer;
    "xgroup" | "help", 2, fast, (0, 0), server::help;
    "xinfo" | "stream", -3, readonly, (2, 2), streams::describe;
    "xinfo" | "groups", 3, readonly, (2, 2), groups::list;
    "xinfo" | "consumers", 4, readonly, (2, 2), groups::list_consumers;
    "xinfo" | "help", 2, fast, (0, 0), server::help;

    "multi", 1, fast, (0, 0), |_| Ok(Plan::Control(Control::Multi));
    "exec", 1, fast, (0, 0), |_| Ok(Plan::Control(Control::Exec));
    "discard", 1, fast, (0, 0), |_| Ok(Plan::Control(Control::Discard));
    "reset", 1, fast, (0, 0), |_| Ok(Plan::Control(Control::Reset));
    "quit", -1, fast, (0, 0), |_| Ok(Plan::Control(Control::Quit));

    "del", -2, write, (1, -1), keys::delete;
    "unlink", -2, write, (1, -1), keys::delete;
    "exists", -2, readonly, (1, -1), keys::exists;
    "type", 2, readonly, (1, 1), keys::kind;
    "expire", -3, write, (1, 1), |it| keys::expire(it, 1_000, false);
    "pexpire", -3, write, (1, 1), |it| keys::expire(it, 1, false);
    "expireat", -3, write, (1, 1), |it| keys::expire(it, 1_000, true);
    "pexpireat", -3, write, (1, 1), |it| keys::expire(it, 1, true);
    "persist", 2, write, (1, 1), keys::persist;
    "ttl", 2, readonly, (1, 1), |it| keys::time_to_live(it, 1_000);
    "pttl", 2, readonly, (1, 1), |it| keys::time_to_live(it, 1);
    "keys", 2, readonly, (0, 0), keys::list;
    "scan", -2, readonly, (0, 0), keys::scan;
    "dbsize", 1, readonly, (0, 0), keys::count;
    "flushdb", -1, write, (0, 0), |it| keys::flush(it, false);
    "flushall", -1, write, (0, 0), |it| keys::flush(it, true);

    "hello", -1, fast, (0, 0), client::hello;
    "auth", -2, fast, (0, 0), client::log_in;
    "select", 2, fast, (0, 0), client::select;
    "client" | "setname", 3, fast, (0, 0), client::set_name;
    "client" | "setinfo", 4, fast, (0, 0), client::set_library;
    "client" | "getname", 2, fast, (0, 0), client::name;
    "client" | "id", 2, fast, (0, 0), client::id;
    "client" | "info", 2, fast, (0, 0), client::describe;
    "client" | "help", 2, fast, (0, 0), server::help;
    "ping", -1, fast, (0, 0), server::ping;
    "echo", 2, fast, (0, 0), server::ping;
    "time", 1, fast, (0, 0), server::time;
    "info", -1, fast, (0, 0), server::info;
    "config" | "get", -3, fast, (0, 0), server::settings;
    "config" | "help", 2, fast, (0, 0), server::help;
    "command", 1, fast, (0, 0), server::commands;
    "command" | "info", -2, fast, (0, 0), server::commands;
    "command" | "count", 2, fast, (0, 0), server::command_count;
    "command" | "list", 2, fast, (0, 0), server::command_names;
    "command" | "docs", -2, fast, (0, 0), server::command_docs;
    "command" | "help", 2, fast, (0, 0), server::help;
}

impl Command {
    /// The command that a request names.
    pub(crate) fn find(words: &[Bytes]) -> Result<&'static Self, Error> {
        let (name, arguments) = words.split_first().ok_or(Error::SYNTAX)?;
        let is = |word: &Bytes, name: &str| word.eq_ignore_ascii_case(name.as_bytes());
        let mut family = COMMANDS.iter().filter(|it| is(name, it.family()));
        let first = family
            .next()
            .ok_or_else(|| missing::command(name, arguments))?;
        let Some(word) = arguments.first() else {
            return match first.subcommand() {
                None => Ok(first),
                Some(_) => Err(Error::arity(first.family())),
            };
        };
        // Only `COMMAND` works with and without a subcommand.
        if first.subcommand().is_none() && first.name != "command" {
            return Ok(first);
        }
        let is_named = |it: &&Self| it.subcommand().is_some_and(|name| is(word, name));
        [first]
            .into_iter()
            .chain(family)
            .find(is_named)
            .ok_or_else(|| missing::subcommand(first.family(), word))
    }

    pub(crate) fn check_arity(&self, words: &[Bytes]) -> Result<(), Error> {
        let needed = usize::from(self.arity.unsigned_abs());
        match words.len() == needed || (self.arity < 0 && words.len() > needed) {
            true => Ok(()),
            false => Err(Error::arity(self.name)),
        }
    }

    /// Parses a request that has passed [`Self::check_arity`].
    pub(crate) fn plan(&self, words: &[Bytes], session: &Session, is_queued: bool) -> Parsed {
        (self.parse)(&mut Arguments {
            command: self.name,
            rest: &words[1 + usize::from(self.subcommand().is_some())..],
            session,
            is_queued,
        })
    }

    /// Its name without the subcommand.
    pub(super) fn family(&self) -> &'static str {
        &self.method["redis/".len()..]
    }

    pub(super) fn subcommand(&self) -> Option<&'static str> {
        self.name.get(self.family().len() + 1..)
    }
}
