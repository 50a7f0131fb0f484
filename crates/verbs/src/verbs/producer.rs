//! `ticketrail producer ...`: manages named producers, which make publishing idempotent.

use serde_json::json;
use ticketrail_client::Reason;

use crate::args::Producer;
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::show::{self, producer};

pub(super) async fn run(context: &Context, verb: Producer) -> Result {
    match verb {
        Producer::List { prefix } => list(context, &prefix).await,
        Producer::Delete { names } => delete(context, &names).await,
    }
}

async fn list(context: &Context, prefix: &str) -> Result {
    let producers = context.client.list_producers(prefix).await?;
    if context.show.is_json() {
        return context.json_lines(producers.iter().map(producer::json));
    }
    if producers.is_empty() {
        let namespace = &context.global.namespace;
        show::remark(&match prefix {
            "" => format!(
                "nothing was published under a name in namespace `{namespace}`: `ticketrail publish --idempotent NAME` does it"
            ),
            _ => format!("no producer name begins with `{prefix}` in namespace `{namespace}`"),
        });
        return Ok(());
    }
    Ok(context.show.line(&producer::table(&producers))?)
}

/// Deletes the producers that exist, and fails if any does not.
async fn delete(context: &Context, names: &[String]) -> Result {
    let mut missing: Option<Failure> = None;
    for name in names {
        match context.client.delete_producer(name).await {
            Ok(_) => {
                let sentence = format!("producer name `{name}` deleted");
                let object = json!({ "producer": name, "deleted": true });
                context.done(&sentence, &object)?;
            }
            Err(error) if error.is(Reason::ProducerNotFound) => {
                missing = Some(match missing {
                    None => error.into(),
                    Some(first) => first.hint(format!("nor is there a name `{name}`")),
                });
            }
            Err(error) => return Err(error.into()),
        }
    }
    missing.map_or(Ok(()), Err)
}
