//! The command line, as `--help` shows it.
#![allow(missing_docs, reason = "clap would print doc comments as help")]

mod archive;
mod audit;
mod backup;
mod bench;
mod binding;
mod cancel;
mod certificate;
mod cluster;
mod consent;
mod console;
mod context;
mod dead;
mod exchange;
mod gateway_ports;
mod global;
mod health;
mod init;
mod keys;
mod labels;
mod lease;
mod login;
mod message;
mod mistake;
mod namespace;
mod node;
mod policy;
mod producer;
mod publish;
mod queue;
mod route;
mod schedule;
mod shard;
mod single;
mod status;
mod stream;
mod top;
mod topology;
mod transact;
mod transaction;
mod user;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{Command, CommandFactory, FromArgMatches, Parser, Subcommand};
use clap_complete::Shell;

use crate::failure::{EXIT_CODES, Failure};

pub(crate) use archive::{Archive, ArchiveArgs, EnableArchive};
pub(crate) use audit::Audit;
pub use audit::Past;
pub use backup::{Backup, BackupVerb, Restore};
pub(crate) use bench::{Bench, Load, Timed};
pub(crate) use binding::{Binding, BindingOptions};
pub(crate) use cancel::{Cancel, Ids};
pub(crate) use certificate::{
    CaStep, Certificate, ClientCertificate, CreateCertificates, NodeFiles, RenewCertificates,
    Validity,
};
pub(crate) use cluster::{Cluster, InShard, TlsChange};
pub(crate) use consent::Consent;
pub(crate) use console::Console;
pub(crate) use context::Contexts;
pub(crate) use dead::{Dead, Edit, FailedBy, LetterFilter, OneLetter, Reason, Redrive};
pub(crate) use exchange::Exchange;
pub(crate) use gateway_ports::{ChosenPorts, PROTOCOLS, Protocol};
#[cfg(test)]
pub(crate) use global::Given;
pub use global::Global;
pub(crate) use global::{By, ChosenLogin, ENDPOINTS_DEFAULT, Origin};
pub(crate) use health::Health;
pub(crate) use init::Init;
pub(crate) use keys::{KeySort, Keys, MessageKeys};
pub(crate) use labels::{LabelChanges, LabelOptions};
pub(crate) use lease::{Lease, Whose};
pub(crate) use login::LogIn;
pub(crate) use message::{Consume, Receive, Settle, SettleHow};
pub(crate) use namespace::{Namespace, Quota};
pub(crate) use node::Dev;
pub use node::Serve;
pub(crate) use policy::{Policy, SetPolicy};
pub(crate) use producer::Producer;
pub(crate) use publish::{NameMustBe, Publish};
pub(crate) use queue::{Peek, Queue, State};
pub(crate) use route::{Explain, Route};
pub(crate) use schedule::{Schedule, ScheduleFlags};
pub(crate) use shard::Shard;
pub(crate) use single::{Message, Search, WhichMessages};
pub(crate) use status::{OneMessage, Progress, Status, Waiting};
pub(crate) use stream::{Group, GroupName, InGroup, Read, Seek, Stream};
pub(crate) use top::{SortBy, Top};
pub(crate) use topology::{ApplyFile, ImportFile, Topology};
pub(crate) use transact::Transact;
pub(crate) use transaction::Transaction;
pub(crate) use user::{CreateUser, Permissions, Rights, Rotate, User, UserSettings};

/// Ticketrail: a replicated message broker. Every confirmed message is on the disks of a majority.
#[derive(Debug, Parser)]
#[command(name = "ticketrail", max_term_width = 100, version, after_help = EXIT_CODES)]
pub struct Arguments {
    #[command(flatten)]
    pub global: Global,
    #[command(subcommand)]
    pub(crate) verb: Verb,
}

impl Arguments {
    /// The options of `serve`, if that is the verb. The program runs it, since the node's settings choose the runtime.
    #[must_use]
    pub fn serve(&self) -> Option<&Serve> {
        match &self.verb {
            Verb::Serve(args) => Some(args),
            _ => None,
        }
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    Dev(Dev),
    Init(Init),
    Serve(Serve),
    Publish(Publish),
    Cancel(Cancel),
    Receive(Receive),
    Settle(Settle),
    Transact(Transact),
    Consume(Consume),
    /// Create, show, change and delete queues: work queues and streams
    #[command(subcommand)]
    Queue(Queue),
    /// Create, show, move and delete consumer groups, which read a stream at their own pace
    #[command(subcommand)]
    Group(Group),
    /// Read a stream without a group. To create one: ticketrail queue create NAME --kind stream
    #[command(subcommand)]
    Stream(Stream),
    /// Set, list and delete policies, which give settings to all queues whose names match a pattern
    #[command(subcommand)]
    Policy(Policy),
    /// Show the status, the result or the history of a message; search for messages; cancel, delete or move them
    #[command(subcommand)]
    Message(Message),
    /// Create, show, pause, run and delete schedules, which publish a message at recurring times
    #[command(subcommand)]
    Schedule(Schedule),
    /// List, redrive, edit and delete dead letters: messages that were rejected, expired, ran out of retries or overflowed a queue
    #[command(subcommand)]
    Dead(Dead),
    /// List the leases of messages in flight, and end them
    #[command(subcommand)]
    Lease(Lease),
    /// Create, show, change and delete exchanges, which route messages to queues
    #[command(subcommand)]
    Exchange(Exchange),
    /// Create, list and delete bindings: the rules by which an exchange routes messages
    #[command(subcommand)]
    Binding(Binding),
    /// List and delete the producer names of `publish --idempotent`
    #[command(subcommand)]
    Producer(Producer),
    /// List and abort the open transactions of Kafka producers, which hold back readers. Those of `transact` are never open
    #[command(subcommand)]
    Transaction(Transaction),
    /// Explain how a message would be routed
    #[command(subcommand)]
    Route(Route),
    /// Apply or export a file of queues, exchanges, bindings, schedules and policies
    #[command(subcommand)]
    Topology(Topology),
    /// Create, show, label and delete namespaces, and set their quotas
    #[command(subcommand)]
    Namespace(Namespace),
    /// Manage users, their credentials and their permissions
    #[command(subcommand)]
    User(User),
    Login(LogIn),
    /// Remove the credentials from the context, and revoke the token that `login` obtained with a password
    Logout,
    /// Show which user this command authenticates as, and that user's permissions
    Whoami,
    Audit(Audit),
    /// Show the cluster, and change its members and its TLS policy
    Cluster(InShard),
    /// Create, renew and show the TLS certificates of nodes and clients
    #[command(subcommand)]
    Certificate(Certificate),
    /// Store the endpoints and the CA of a cluster under a name, and choose the cluster that commands go to
    ///
    /// Commands use the current context if they are given no endpoints. Flags and environment variables override it. Only flags override a
    /// context that is named with --context.
    ///
    /// The contexts are in ticketrail/contexts.toml in $XDG_CONFIG_HOME or ~/.config. TICKETRAIL_CONTEXTS_FILE names another file.
    #[command(subcommand)]
    Context(Contexts),
    Health(Health),
    Top(Top),
    Console(Console),
    Backup(Backup),
    Restore(Restore),
    /// Add groups of nodes that own namespaces, for more throughput and capacity
    #[command(subcommand)]
    Shard(Shard),
    /// Keep a continuous backup and the old messages of streams in object storage
    Archive(ArchiveArgs),
    /// Measure a cluster: messages per second, latency, CPU
    #[command(subcommand)]
    Bench(Bench),
    /// Print the completion script of a shell
    Completions {
        /// The shell
        shell: Shell,
    },
    /// Write the manual pages to a directory
    Man {
        /// The directory. It is created if it does not exist
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
}

/// Parses the command line, or exits with the error. The error is returned instead if it must be reported as JSON.
pub fn parse() -> Result<Arguments, Failure> {
    let words: Vec<OsString> = std::env::args_os().collect();
    read(&words)
        .map_err(|error| mistake::for_programs(&error, &words).unwrap_or_else(|| error.exit()))
}

fn read(words: &[OsString]) -> Result<Arguments, clap::Error> {
    let command = || with_negative_numbers(Arguments::command());
    let matches = command().try_get_matches_from(words);
    let matches = matches.map_err(|error| mistake::explained(error, command(), words))?;
    let mut arguments = Arguments::from_arg_matches(&matches)?;
    arguments.global.note_given(&matches);
    Ok(arguments)
}

/// Treats `-1` as a value, so that its option can say what is wrong with it; clap would take it for an unknown option.
fn with_negative_numbers(command: Command) -> Command {
    command
        .mut_args(|arg| {
            let takes_values = arg.get_action().takes_values();
            arg.allow_negative_numbers(takes_values)
        })
        .mut_subcommands(with_negative_numbers)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Arguments, clap::Error> {
        let words: Vec<OsString> = line.split_whitespace().map(OsString::from).collect();
        read(&words)
    }

    #[test]
    fn a_delay_of_more_than_a_year_is_refused() {
        for option in ["--retry-after", "--not-now"] {
            let line = format!("ticketrail consume orders --exec cat {option} 366d");
            assert!(parse(&line).is_ok());
            let error = parse(&format!("{line}1s")).unwrap_err().to_string();
            assert!(error.contains("at most 1 year"), "{error}");
        }
    }

    #[test]
    fn the_command_line_is_consistent() {
        with_negative_numbers(Arguments::command()).debug_assert();
    }

    #[test]
    fn reads_the_documented_forms() {
        for line in [
            "ticketrail dev --nodes 3 --base-port 7400 --data-dir ./x --demo",
            "ticketrail serve --node-id 1 --listen 127.0.0.1:7400 --peer-listen 127.0.0.1:7500 --data-dir d",
            "ticketrail namespace create shop",
            // RabbitMQ's spelling.
            "ticketrail queue declare orders",
            "ticketrail exchange declare logs --type topic",
            "ticketrail binding declare logs errors --key *.error",
            "ticketrail namespace declare shop",
            "ticketrail queue create orders --lease 1m --max-deliveries 3 --dead-letter orders.dead",
            "ticketrail queue create orders --on-reject park --retry-backoff 2s --retry-backoff-factor 3",
            "ticketrail queue update orders --no-dead-letter --max-deliveries default --on-reject drop",
            "ticketrail queue update orders --retry-backoff-max 5m --retry-backoff-jitter 0",
            "ticketrail queue update orders --retry-backoff-first-at-once=false --max-deliveries never",
            "ticketrail queue update orders --retry-backoff none",
            // The spelling of release 0.1.0.
            "ticketrail queue create orders --backoff 2s --backoff-factor 3 --backoff-max 1h --backoff-jitter 5",
            "ticketrail queue update orders --no-backoff --max-deliveries 0",
            "ticketrail queue purge orders --include-delayed",
            "ticketrail queue peek orders -n 5 --state in-flight --state ready",
            "ticketrail queue create jobs --message-ttl 1h --max-messages 10000 --overflow reject-publish --dead-letter late",
            "ticketrail queue create jobs --dead-letter-exchange failed --dead-letter-key jobs --rate 0.5",
            "ticketrail queue update jobs --message-ttl none --max-messages none --max-bytes none --rate none",
            "ticketrail queue create answers --idle-expiry 1h",
            "ticketrail queue update answers --idle-expiry none",
            "ticketrail publish jobs resize --delay 5m --ttl 1h",
            "ticketrail publish jobs resize --at 2026-01-31T18:30:00+01:00",
            "ticketrail publish jobs resize --at 2026-01-31T18:30",
            "ticketrail cancel 17,18 20-29 --queue jobs",
            "ticketrail dead list late --reason expired --reason max_deliveries --header customer=12 -n 5",
            "ticketrail dead list late --failure-kind lease-expired --failure-kind consumer_lost --failure= --failure-pattern *",
            "ticketrail dead show late 17",
            "ticketrail message search 4711 --all-namespaces -n 5",
            "ticketrail message delete orders 17,18 20-29 --offset 0-3 --yes",
            "ticketrail receive orders --name kitchen",
            "ticketrail settle orders AAAA --reject --reason no-gas",
            "ticketrail dead redrive late --id 17,20-29 --id 19 --from jobs --older-than 1d --newer-than 2d --text resize",
            "ticketrail dead redrive late --to-exchange events --key jobs --rate 100 --yes --detach",
            "ticketrail dead delete late --yes",
            "ticketrail dead undo 7",
            "ticketrail dead edit late 17 --body-file - --remove-header customer --to others",
            "ticketrail dead jobs -n 5",
            "ticketrail dead follow 7",
            "ticketrail dead pause 7",
            "ticketrail dead resume 7",
            "ticketrail dead cancel 7",
            "ticketrail queue create events --kind stream --keep-age 7d --keep-bytes 1TiB",
            "ticketrail queue update events --keep forever",
            "ticketrail group create events billing --from 18,220 --lease 1m",
            "ticketrail group update events billing --no-dead-letter --rate none",
            "ticketrail group seek events billing --to latest --yes",
            "ticketrail consume events --group billing --ack --count 3",
            "ticketrail dead list late --from events --from-group billing",
            "ticketrail stream read events -n 5 --follow --raw",
            "ticketrail queue create jobs --on-key-failure hold --deduplication until-done",
            "ticketrail queue keys events --group billing --key ada --held --sort count --limit 5",
            "ticketrail publish jobs --lines --group-key-field customer --deduplication-id-field /order/id",
            "ticketrail consume jobs --exec cat --key-prefetch 10",
            "ticketrail transact --ack A --ack B --publish a x --publish b y --request-id 7",
            "ticketrail lease list late",
            "ticketrail lease end late --holder 5f0c",
            "ticketrail lease end late --all",
            "ticketrail producer list",
            "ticketrail producer list --prefix import-",
            "ticketrail producer delete import-2025 import-2026",
            "ticketrail transaction list --stream events",
            "ticketrail transaction abort billing-1 --user shop --yes",
            "ticketrail queue create orders --single-active-consumer",
            "ticketrail queue update orders --no-single-active-consumer",
            "ticketrail exchange create logs --type topic --alternate unrouted",
            "ticketrail exchange list",
            "ticketrail exchange show logs",
            "ticketrail exchange update logs --no-alternate",
            "ticketrail exchange delete logs --with-bindings",
            "ticketrail binding create logs errors --key *.error",
            "ticketrail binding create events orders -H type=order --header customer --match any",
            "ticketrail binding create logs audit --key # --to-exchange",
            "ticketrail binding list --queue errors",
            "ticketrail binding delete logs errors --key *.error",
            "ticketrail route explain events --header type=order",
            "ticketrail topology apply shop.toml --dry-run",
            "ticketrail topology apply - --delete-others --yes",
            "ticketrail topology export",
            "ticketrail policy set low ^a --priority -1 --applies-to quorum-queues --lease 1m --label a=b --yes",
            "ticketrail publish --exchange logs kern.error hello --optional",
            "ticketrail publish orders hello --priority 9",
            "ticketrail publish orders hello -H a=b -H c=d=e",
            "ticketrail publish --file F --lines --idempotent import orders",
            "ticketrail publish --file F --lines --idempotent import --name-must-be known orders",
            "ticketrail publish --file F --lines --skip 100 orders",
            "ticketrail publish --stanzas orders -",
            "ticketrail receive orders -n 10 --wait 5s --ack",
            "ticketrail receive orders -n 100 --wait 20s --batch-wait 1s",
            "ticketrail settle orders AAAA --nack --delay 5s",
            "ticketrail settle orders AAAA --release --delay 5s",
            "ticketrail consume orders --exec cat --retry-after 1m --not-now 10m",
            "ticketrail consume orders --exec cat --count 5 --jobs 2 --job-timeout 5m",
            "ticketrail consume orders --consumer-priority -5 --prefetch-bytes 4MiB",
            "ticketrail --output json cluster status --endpoints a:1 --timeout 2s",
            "ticketrail cluster status --watch",
            "ticketrail cluster tls --ca ca.pem --server-name queues.example",
            "ticketrail cluster tls require --clients-only --force",
            "ticketrail --context prod cluster tls allow-plain",
            "ticketrail context add prod --endpoints a:1 --ca ca.pem --use --replace",
            "ticketrail context use --none",
            "ticketrail cluster add 4 --peer d:7500 --client d:7400 --wait",
            "ticketrail cluster promote 4 --wait --timeout 10m",
            "ticketrail cluster demote 4",
            "ticketrail cluster remove 4",
            "ticketrail cluster transfer",
            "ticketrail cluster transfer 2",
            "ticketrail serve --node-id 4 --join a:7400,b:7400 --learner",
            "ticketrail health --endpoints a:1",
            "ticketrail health --live",
            "ticketrail health --wait --timeout 1m",
            "ticketrail cluster can-stop 2 --wait",
            "ticketrail cluster clients --queue orders",
            "ticketrail cluster disconnect 10.0.0.7:51234 --node 2",
            "ticketrail init --nodes 10.0.0.1,10.0.0.2,10.0.0.3",
            "ticketrail init --nodes a,b:7410 --to settings --data-dir /data",
            "ticketrail backup --to b",
            "ticketrail --output json backup verify b",
            "ticketrail restore --from b --config node.toml --node-id 1",
            "ticketrail top --output json --interval 5s",
            "ticketrail console --listen 0.0.0.0:7490 --endpoints a:1",
            "ticketrail top --once --filter orders --sort in-flight",
            "ticketrail bench e2e -p 2 -c 2 --size 100 --duration 1s --warmup 0s --pids 1,2,3 --save a.json",
            "ticketrail bench publish --rate 1000 --queues 3 --keep --reuse",
            "ticketrail bench drain --count 1000",
            "ticketrail bench fanout --count 1000",
            "ticketrail --output json bench compare a.json b.json",
            "ticketrail dev --secure",
            "ticketrail user create ada --password --valid-for 30d --max-connections 5",
            "ticketrail user update ada --description=",
            "ticketrail --token-file admin.token user delete anonymous --yes",
            "ticketrail consume orders --exec cat --exec-login",
            "ticketrail audit --since 18:30 --until 5m -n 5",
            "ticketrail man pages",
            "ticketrail completions bash",
        ] {
            parse(line).unwrap_or_else(|error| panic!("{line}: {error}"));
        }
    }

    #[test]
    fn a_global_flag_is_one_wherever_it_stands() {
        for line in [
            "ticketrail --endpoints a:1 --ca= queue list",
            "ticketrail queue list --endpoints a:1 --ca=",
        ] {
            let given = parse(line).unwrap().global.given;
            assert_eq!([given.endpoints, given.ca], [By::Flag; 2], "{line}");
            assert!(given.namespace < By::Flag && given.context < By::Flag);
        }
    }

    #[test]
    fn refuses_what_makes_no_sense() {
        for line in [
            "ticketrail publish orders body --file F",
            "ticketrail publish orders --lines --wait",
            "ticketrail publish --exchange logs a x --wait",
            "ticketrail message status orders",
            "ticketrail message status orders 7 --deduplication-id a",
            "ticketrail message progress AAAA --percent 101",
            "ticketrail settle orders AAAA --nack --result 7",
            "ticketrail schedule create a --queue q",
            "ticketrail schedule create a --every 1m",
            "ticketrail schedule create a --every 1m --zone UTC --queue q",
            "ticketrail publish orders --lines --stanzas",
            "ticketrail publish orders --lines --correct 100",
            "ticketrail consume --ack",
            "ticketrail publish orders x --name-must-be new",
            "ticketrail publish orders x --idempotent till --name-must-be old",
            "ticketrail publish orders x -H novalue",
            "ticketrail publish orders x --priority 32",
            "ticketrail publish orders x --optional",
            "ticketrail publish orders x --exchange=",
            "ticketrail exchange create logs",
            "ticketrail exchange create logs --type topik",
            "ticketrail exchange update logs",
            "ticketrail exchange update logs --alternate a --no-alternate",
            "ticketrail binding create logs",
            "ticketrail binding create logs errors --match any",
            "ticketrail binding list --exchange logs --queue errors",
            "ticketrail queue update orders --single-active-consumer --no-single-active-consumer",
            "ticketrail topology apply",
            "ticketrail consume orders --ack --exec cat",
            "ticketrail consume orders --job-timeout 5m",
            "ticketrail consume orders --ack --job-timeout 5m",
            "ticketrail consume orders --ack --retry-after 5m",
            "ticketrail consume orders --ack --not-now 5m",
            "ticketrail settle orders AAAA",
            "ticketrail settle orders AAAA --ack --nack",
            "ticketrail settle orders AAAA --release --reason no-gas",
            "ticketrail message search 4711 --queue orders --all-namespaces",
            "ticketrail message delete orders",
            "ticketrail message move orders 17",
            "ticketrail settle orders AAAA --ack --delay 5s",
            "ticketrail queue create orders --lease soon",
            "ticketrail queue create orders --retry-backoff soon",
            "ticketrail queue create orders --backoff 2s --retry-backoff-max 5m",
            "ticketrail queue update orders --no-backoff --retry-backoff 2s",
            "ticketrail queue update orders --no-dead-letter --dead-letter dead",
            "ticketrail queue create jobs --message-ttl soon",
            "ticketrail queue create answers --idle-expiry soon",
            "ticketrail queue create jobs --overflow drop",
            "ticketrail queue create jobs --dead-letter late --dead-letter-exchange failed",
            "ticketrail queue create jobs --dead-letter-key jobs",
            "ticketrail queue create jobs --dead-letter late --dead-letter-key jobs",
            "ticketrail queue update jobs --no-dead-letter --dead-letter-exchange failed",
            "ticketrail publish jobs x --delay 5m --at 18:30",
            "ticketrail publish jobs x --at tomorrow",
            "ticketrail cancel",
            "ticketrail cancel 29-20",
            "ticketrail dead redrive late --reason lost",
            "ticketrail dead redrive late --to jobs --to-exchange events",
            "ticketrail dead redrive late --to jobs --key jobs",
            "ticketrail dead redrive late --rate fast",
            "ticketrail dead edit late 17 --body a --body-file b",
            "ticketrail producer delete",
            "ticketrail queue create events --kind stream --keep forever --keep-age 7d",
            "ticketrail queue create events --kind stream --keep-bytes 0",
            "ticketrail group create events billing",
            "ticketrail group seek events billing --to yesterday",
            "ticketrail consume --exclusive --group billing",
            "ticketrail lease list --group billing",
            "ticketrail dead list late --from-group billing",
            "ticketrail publish jobs x --group-key a --group-key-field customer",
            "ticketrail receive jobs --key-prefetch 0",
            "ticketrail transact",
            "ticketrail transact --publish jobs",
            "ticketrail lease end late",
            "ticketrail lease end late --all --holder 5f0c",
            "ticketrail context add a/b --endpoints a:1",
            "ticketrail context use",
            "ticketrail context use prod --none",
            "ticketrail cluster tls allow-plain --force",
            "ticketrail user create ada --password --write-token F",
            "ticketrail user create ada --no-secret --valid-for 1d",
            "ticketrail user allow ada read orders",
            "ticketrail login ada --token",
            "ticketrail audit --refused --action PurgeQueue",
            "ticketrail namespace quota shop --max-queues 0",
            "ticketrail consume orders --exec-login",
            "ticketrail dev --nodes 0",
            "ticketrail backup",
            "ticketrail backup --to b verify b",
            "ticketrail restore --config node.toml",
            "ticketrail bench",
            "ticketrail bench e2e --size 8",
            "ticketrail bench e2e --count 5 --duration 1s",
            "ticketrail bench drain --duration 1s",
            "ticketrail bench e2e --window 2000",
            "ticketrail top --sort colour",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }

    /// Collects the example command lines from the help texts.
    fn examples(command: &Command) -> Vec<String> {
        let help = command.get_after_help().map(ToString::to_string);
        let help = help.unwrap_or_default();
        let lines = help.lines().map(str::trim_start);
        let typed = lines.filter(|line| line.starts_with("ticketrail "));
        let mut found: Vec<String> = typed.map(str::to_owned).collect();
        found.extend(command.get_subcommands().flat_map(examples));
        found
    }

    /// Splits a line into words as the shell does.
    fn words(line: &str) -> Vec<OsString> {
        let line = line.split(" > ").next().unwrap_or_default();
        let mut words = vec![String::new()];
        let mut is_quoted = false;
        for character in line.chars() {
            match character {
                '\'' => is_quoted = !is_quoted,
                ' ' if !is_quoted => words.push(String::new()),
                _ => words.last_mut().unwrap().push(character),
            }
        }
        words.into_iter().map(OsString::from).collect()
    }

    #[test]
    fn each_example_can_be_typed() {
        let examples = examples(&Arguments::command());
        assert!(examples.len() >= 10, "{examples:?}");
        for line in examples {
            read(&words(&line)).unwrap_or_else(|error| panic!("{line}: {error}"));
        }
    }
}
