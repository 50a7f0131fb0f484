//! The bindings through which a user still reads an exchange after `user disallow`.

use ticketrail_client::Result;
use ticketrail_client::proto::binding::Destination;
use ticketrail_client::proto::list_bindings_request::Filter;
use ticketrail_client::proto::{Permission, Right, User};
use ticketrail_hints::permission;

use super::named;
use crate::invocation::Context;
use crate::invocation::rights::{covers, matches};
use crate::show::name;

/// How many such bindings are named.
const TOLD_MAX: usize = 10;

/// Warns of bindings that lead from an exchange that the user may no longer consume to something that it may. The cluster ends the
/// user's exclusive queues, but other queues may have other consumers.
pub(super) async fn tell_remaining(
    context: &Context,
    user: &User,
    removed: &[Permission],
) -> Result<()> {
    let was_reading = |one: &&Permission| one.right().includes(Right::Consume);
    let mut told = 0;
    if !removed.iter().any(|one| was_reading(&one)) {
        return Ok(());
    }
    for namespace in context.client.list_namespaces().await? {
        let namespace = namespace.name.as_str();
        if !removed
            .iter()
            .filter(was_reading)
            .any(|one| matches(&one.namespace, namespace))
        {
            continue;
        }
        let reads = |own: &[Permission], name: &str| {
            let wanted = permission(Right::Consume, namespace, name, "");
            own.iter().any(|one| covers(one, &wanted))
        };
        let client = context.client.with_namespace(namespace);
        for exchange in client.list_exchanges().await? {
            let exchange = exchange.name;
            if !reads(removed, &exchange) || reads(&user.permissions, &exchange) {
                continue;
            }
            for binding in client
                .list_bindings(Some(Filter::Exchange(exchange.clone())))
                .await?
            {
                let Some(Destination::Queue(to) | Destination::ToExchange(to)) =
                    binding.destination
                else {
                    continue;
                };
                if !reads(&user.permissions, &to) {
                    continue;
                }
                context.remark(&format!(
                    "warning: {} still gets the messages of `{}` in namespace `{}` through `{}`; delete that binding, or revoke `consume` there, too",
                    named(&user.name),
                    name(&exchange),
                    name(namespace),
                    name(&to)
                ));
                told += 1;
                if told == TOLD_MAX {
                    context.remark("further bindings are not listed");
                    return Ok(());
                }
            }
        }
    }
    Ok(())
}
