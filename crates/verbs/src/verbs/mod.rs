//! One file per noun or verb. Each takes its arguments and a [`Context`], and prints what it did.

#[cfg(test)]
mod advice;
mod archive;
mod audit;
mod bench;
mod binding;
mod cancel;
mod certificate;
mod cluster;
mod completions;
mod console;
mod consume;
mod context;
mod dead;
mod dev;
mod exchange;
mod group;
mod health;
mod host;
mod init;
mod lease;
mod login;
mod man;
mod message;
mod namespace;
mod policy;
mod producer;
mod publish;
mod queue;
mod receive;
mod route;
mod schedule;
mod shard;
mod stream;
mod suggest;
mod top;
mod topology;
mod transact;
mod transaction;
mod user;

use futures::future::LocalBoxFuture;

use crate::args::{
    Arguments, Binding, Dead, Exchange, Group, Lease, Message, Namespace, Policy, Producer, Queue,
    Schedule, Transaction, User, Verb,
};
use crate::contexts;
use crate::failure::{Effect, Failure, Result};
use crate::invocation::Context;
use crate::invocation::command_line::in_same_place;
use crate::queues::source;
use crate::server::Server;
use crate::show::Show;
use suggest::{VerbHints, with_origin};

pub use cluster::by_role;

/// Does what the command line says.
///
/// The future is boxed so that its code is generated in this crate, and not again with each build of the program.
pub fn run(arguments: Arguments, server: Server) -> LocalBoxFuture<'static, Result> {
    Box::pin(run_with_advice(arguments, server))
}

/// Runs the verb, and adds to a failure what may help.
async fn run_with_advice(arguments: Arguments, server: Server) -> Result {
    let repeatable = is_repeatable(&arguments.verb);
    let of_verb = VerbHints {
        may_create: !removes(&arguments.verb),
        with_exchange: with_exchange(&arguments.verb),
        with_group: with_group(&arguments.verb),
        wants_stream: wants_stream(&arguments.verb),
    };
    // `login` uses the credentials that were typed, so a hint about the stored login would mislead.
    let has_own_login = matches!(arguments.verb, Verb::Login(_));
    let shard = match &arguments.verb {
        Verb::Cluster(args) => args.shard.clone().unwrap_or_default(),
        _ => String::new(),
    };
    let mut global = arguments.global.clone();
    let Err(failure) = dispatch(arguments, server, &mut global.namespace).await else {
        return Ok(());
    };
    let (failure, global) = match Context::new(global.clone()) {
        Ok(context) => {
            let context = context.with_client(context.client.with_shard(shard));
            let failure = suggest::explained(&context, failure, of_verb).await;
            let failure = match has_own_login {
                true => failure,
                false => with_origin(failure, &context.global),
            };
            (contexts::named_in(failure, &context.global), context.global)
        }
        Err(_) => (failure, global),
    };
    let failure = failure.with_advice(|text| in_same_place(text, &global));
    // Override only the default `Effect`. A verb may have set its own: for example, a job keeps running after following it has failed.
    let says_nothing = matches!(
        &failure,
        Failure::Cluster {
            effect: Effect::LookFirst,
            ..
        }
    );
    Err(match repeatable && says_nothing {
        true => failure.with_effect(Effect::Repeatable),
        false => failure,
    })
}

/// The command to suggest if the user passes the exchange NAME to a verb that needs a queue.
fn with_exchange(verb: &Verb) -> &'static str {
    match verb {
        Verb::Publish(_) => "publish --exchange NAME KEY BODY",
        Verb::Binding(Binding::Create { .. }) => "binding create FROM NAME --to-exchange",
        Verb::Binding(Binding::Delete(_)) => "binding delete FROM NAME --to-exchange",
        Verb::Binding(Binding::Label { .. }) => "binding label FROM NAME --to-exchange",
        Verb::Schedule(Schedule::Create { .. }) => "schedule create ... --exchange NAME",
        Verb::Queue(Queue::Delete { .. }) => "exchange delete NAME",
        Verb::Queue(Queue::Label { .. }) => "exchange label NAME",
        // The bindings show which queues have the messages.
        _ => "binding list --exchange NAME",
    }
}

/// The advice to give if the user names a stream, but `verb` needs one of its groups. `NAME` is a placeholder for the stream.
fn with_group(verb: &Verb) -> &'static str {
    match verb {
        Verb::Queue(Queue::Pause { .. }) => "pause one group: ticketrail group pause NAME GROUP",
        Verb::Queue(Queue::Resume { .. }) => "resume one group: ticketrail group resume NAME GROUP",
        _ => source::ADD_GROUP,
    }
}

/// Whether the verb needs a stream, so that a missing queue should be created as one.
fn wants_stream(verb: &Verb) -> bool {
    match verb {
        Verb::Group(_) | Verb::Stream(_) => true,
        Verb::Consume(args) => args.in_group.group.is_some(),
        Verb::Receive(args) => args.in_group.group.is_some(),
        _ => false,
    }
}

/// Whether the verb removes something or asks for a message, so that creating a missing object would not help.
fn removes(verb: &Verb) -> bool {
    matches!(
        verb,
        Verb::Queue(Queue::Delete { .. } | Queue::Purge { .. })
            | Verb::Group(Group::Delete { .. })
            | Verb::Cancel(_)
            | Verb::Message(Message::Delete { .. } | Message::Cancel(_) | Message::Status(_))
            | Verb::Dead(Dead::Delete { .. })
            | Verb::Exchange(Exchange::Delete { .. })
            | Verb::Binding(Binding::Delete(_))
            | Verb::Policy(Policy::Delete { .. })
            | Verb::Producer(Producer::Delete { .. })
            | Verb::Transaction(_)
            | Verb::Namespace(Namespace::Delete { .. })
            | Verb::User(
                User::Delete { .. }
                    | User::Disable { .. }
                    | User::Disallow(_)
                    | User::EndSecret { .. }
            )
    )
}

/// Whether the verb is idempotent.
fn is_repeatable(verb: &Verb) -> bool {
    match verb {
        Verb::Cancel(_) | Verb::Settle(_) | Verb::Message(_) => true,
        Verb::Shard(_)
        | Verb::Archive(_)
        | Verb::Cluster(_)
        | Verb::Route(_)
        | Verb::Topology(_) => true,
        Verb::Queue(verb) => !matches!(verb, Queue::Delete { .. } | Queue::Purge { .. }),
        Verb::Group(verb) => !matches!(verb, Group::Seek(_) | Group::Delete { .. }),
        // These are not idempotent: a retry would also redrive or delete newer messages, or take them from their consumer.
        Verb::Dead(verb) => !matches!(verb, Dead::Redrive(_) | Dead::Delete { .. }),
        Verb::Lease(verb) => !matches!(verb, Lease::End { .. }),
        Verb::Exchange(verb) => !matches!(verb, Exchange::Delete { .. }),
        Verb::Schedule(verb) => !matches!(verb, Schedule::Run { .. } | Schedule::Delete { .. }),
        Verb::Binding(verb) => !matches!(verb, Binding::Delete(_)),
        Verb::Policy(verb) => !matches!(verb, Policy::Delete { .. }),
        Verb::Producer(verb) => !matches!(verb, Producer::Delete { .. }),
        // A retry could abort the producer's next transaction.
        Verb::Transaction(verb) => !matches!(verb, Transaction::Abort { .. }),
        Verb::Namespace(verb) => !matches!(verb, Namespace::Delete { .. }),
        Verb::User(verb) => !matches!(
            verb,
            User::Create(_) | User::Rotate(_) | User::Delete { .. }
        ),
        Verb::Login(_) | Verb::Logout | Verb::Whoami | Verb::Audit(_) => true,
        _ => false,
    }
}

/// Runs the verb. A verb on queues sets `namespace` to the namespace that it used, for the advice after a failure.
async fn dispatch(arguments: Arguments, server: Server, namespace: &mut String) -> Result {
    let context = || Context::new(arguments.global.clone());
    let mut in_namespace = async || {
        let context = context()?.in_own_namespace().await?;
        namespace.clone_from(&context.global.namespace);
        Ok::<_, Failure>(context)
    };
    match arguments.verb {
        Verb::Serve(_) => unreachable!("the program runs it: see `Arguments::serve`"),
        Verb::Dev(args) => dev::run(args, server).await,
        Verb::Completions { shell } => completions::run(shell),
        Verb::Publish(args) => publish::run(&in_namespace().await?, args).await,
        Verb::Cancel(args) => cancel::run(&in_namespace().await?, args).await,
        Verb::Receive(args) => receive::receive(&in_namespace().await?, args).await,
        Verb::Settle(args) => receive::settle(&in_namespace().await?, args).await,
        Verb::Transact(args) => transact::run(&in_namespace().await?, args).await,
        Verb::Consume(args) => consume::run(&in_namespace().await?, args).await,
        Verb::Queue(verb) => queue::run(&in_namespace().await?, verb).await,
        Verb::Group(verb) => group::run(&in_namespace().await?, verb).await,
        Verb::Stream(verb) => stream::run(&in_namespace().await?, verb).await,
        Verb::Message(verb) => message::run(&in_namespace().await?, verb).await,
        Verb::Schedule(verb) => schedule::run(&in_namespace().await?, verb).await,
        Verb::Dead(verb) => dead::run(&in_namespace().await?, verb).await,
        Verb::Lease(verb) => lease::run(&in_namespace().await?, verb).await,
        Verb::Exchange(verb) => exchange::run(&in_namespace().await?, verb).await,
        Verb::Binding(verb) => binding::run(&in_namespace().await?, verb).await,
        Verb::Policy(verb) => policy::run(&in_namespace().await?, verb).await,
        Verb::Producer(verb) => producer::run(&in_namespace().await?, verb).await,
        Verb::Transaction(verb) => transaction::run(&in_namespace().await?, verb).await,
        Verb::Route(verb) => route::run(&in_namespace().await?, verb).await,
        Verb::Topology(verb) => topology::run(&in_namespace().await?, verb).await,
        Verb::Namespace(verb) => namespace::run(&context()?, verb).await,
        Verb::User(verb) => user::run(&context()?, verb).await,
        Verb::Login(args) => login::log_in(&context()?, args).await,
        Verb::Logout => login::log_out(&context()?).await,
        Verb::Whoami => login::who_am_i(&context()?).await,
        Verb::Audit(args) => audit::run(&context()?, &args).await,
        Verb::Cluster(verb) => cluster::run(&context()?, verb).await,
        Verb::Context(verb) => self::context::run(&arguments.global, verb),
        Verb::Health(args) => health::run(&context()?, args).await,
        Verb::Backup(args) => (server.backup)(&context()?, args).await,
        Verb::Shard(verb) => shard::run(&context()?, verb).await,
        Verb::Archive(verb) => archive::run(&context()?, verb).await,
        Verb::Bench(verb) => bench::run(&context()?, verb).await,
        Verb::Top(args) => top::run(&in_namespace().await?, args).await,
        Verb::Console(args) => console::run(&context()?, &args).await,
        Verb::Init(args) if args.join => init::run(&context()?, &args, server).await,
        Verb::Init(args) => {
            let context = Context::without_cluster(arguments.global.clone())?;
            init::run(&context, &args, server).await
        }
        Verb::Certificate(verb) => {
            certificate::run(Show::new(arguments.global.output), context, verb).await
        }
        Verb::Man { folder } => man::run(&folder),
        Verb::Restore(args) => (server.restore)(Show::new(arguments.global.output), args).await,
    }
}
