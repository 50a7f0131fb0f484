//! `ticketrail transaction ...`: the transactions that Kafka's producers have open, and how an operator ends one.

use serde_json::Value;
use ticketrail_client::proto::{ProducerTransaction, ProducerTransactionState};
use ticketrail_client::{Code, Reason};
use ticketrail_views::json::transaction::json;

use crate::args::Transaction;
use crate::failure::{Failure, Result};
use crate::invocation::{Context, consent};
use crate::show::{name, quoted, transaction};

pub(super) async fn run(context: &Context, verb: Transaction) -> Result {
    match verb {
        Transaction::List { stream } => list(context, &stream.unwrap_or_default()).await,
        Transaction::Abort { name, user, yes } => abort(context, &name, user.as_deref(), yes).await,
    }
}

async fn list(context: &Context, stream: &str) -> Result {
    let all = context.client.list_transactions(stream).await?;
    if context.show.is_json() {
        return Ok(context
            .show
            .json(&all.iter().map(json).collect::<Value>())?);
    }
    if all.is_empty() {
        let place = match stream {
            "" => format!("namespace `{}`", context.global.namespace),
            _ => format!("stream `{}`", name(stream)),
        };
        context.remark(&format!(
            "no Kafka producer has an open transaction in {place}"
        ));
        return Ok(());
    }
    let clock = context.clock().await?;
    Ok(context.show.line(&transaction::table(&all, &clock))?)
}

async fn abort(context: &Context, id: &str, user: Option<&str>, yes: bool) -> Result {
    let all = context.client.list_transactions("").await;
    let all = all.map_err(Failure::before_change)?;
    let chosen = choose(&all, id, user)?;
    let what = format!(
        "the transaction of `{}` (user {})",
        name(id),
        transaction::user(chosen)
    );
    if !yes && consent::can_ask() {
        let records = match transaction::written_streams(chosen).as_str() {
            "" => String::new(),
            streams => format!(", remove its records from {streams} permanently,"),
        };
        let question = format!("abort {what}{records} and fence its producer?");
        if !consent::ask(context, question).await? {
            return Err(Failure::Refused("nothing was aborted".to_owned()));
        }
    }
    context.client.abort_transaction(chosen).await?;
    let object = serde_json::json!({ "transaction": json(chosen), "aborted": true });
    context.done(
        &format!("{what} is aborted, and its producer is fenced"),
        &object,
    )
}

/// The one open transaction that the command line means.
fn choose<'a>(
    all: &'a [ProducerTransaction],
    id: &str,
    user: Option<&str>,
) -> Result<&'a ProducerTransaction> {
    let named: Vec<_> = all
        .iter()
        .filter(|one| one.transactional_id == id)
        .collect();
    let users = named
        .iter()
        .map(|one| format!("--user {}", quoted(&one.user)));
    let users = users.collect::<Vec<_>>().join(" or ");
    let mut meant = named
        .iter()
        .copied()
        .filter(|one| user.is_none_or(|user| one.user == user));
    let id = name(id);
    let not_open = |message: String| {
        let reason = Reason::TransactionNotOpen.as_str();
        Failure::of_reason(Code::FailedPrecondition, reason, message)
    };
    match (meant.next(), meant.next()) {
        // Deleted users cannot be told apart, so their oldest transaction comes first.
        (Some(_), Some(_)) if user.is_none() => Err(Failure::Usage(format!(
            "several users have a transaction of `{id}`: add {users}"
        ))),
        (Some(one), _) if one.state() == ProducerTransactionState::Aborting => {
            Err(not_open(format!(
                "the transaction of `{id}` is aborted already, and its records are being removed"
            )))
        }
        (Some(one), _) => Ok(one),
        (None, _) if named.is_empty() => Err(not_open(format!(
            "no open transaction has the transactional id `{id}`"
        ))
        .hint("list those that you may see: ticketrail transaction list")),
        (None, _) => Err(
            not_open(format!("this user has no open transaction of `{id}`"))
                .hint(format!("another user has one: use {users}")),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_must_mean_one_open_transaction() {
        use ProducerTransactionState::{Aborting, Open};

        let one = |id: &str, user: &str, state: ProducerTransactionState| ProducerTransaction {
            transactional_id: id.to_owned(),
            user: user.to_owned(),
            state: state.into(),
            ..ProducerTransaction::default()
        };
        let all = [
            one("billing", "ada", Open),
            one("billing", "bob", Open),
            one("mail", "ada", Open),
            one("old", "ada", Aborting),
        ];
        assert_eq!(choose(&all, "mail", None).unwrap(), &all[2]);
        assert_eq!(choose(&all, "billing", Some("bob")).unwrap(), &all[1]);
        for (id, user, words) in [
            ("billing", None, "add --user ada or --user bob"),
            ("mail", Some("bob"), "use --user ada"),
            ("post", None, "ticketrail transaction list"),
            ("old", None, "aborted already"),
        ] {
            let said = choose(&all, id, user).unwrap_err().lines().join("\n");
            assert!(said.contains(words), "{said}");
        }
    }
}
