//! What each command of a client asks. Fields that mean nothing here are read past, or left unread at the end of their frame.

use std::time::Duration;

use bytes::Bytes;
use ticketrail_destinations::{
    Acks, Action, Connect, Deliveries, Destination, DestinationKind, Dialect, Refusal, Seen,
    Settle, Subscribe, Verdict,
};

use crate::fields::{Fields, Result, malformed};
use crate::ids::{CONNECTION_ID, CONSUMER_ID, SESSION_ID, no_xa};

pub(crate) const ADVISORY: &str = "ActiveMQ.Advisory.TempQueue,ActiveMQ.Advisory.TempTopic";

pub(crate) fn connection_info(fields: &mut Fields, program: &str) -> Result<Connect> {
    let connection_id = Fields(fields.id_of(CONNECTION_ID)?).text()?;
    let (client_id, password, user) = (fields.text()?, fields.text()?, fields.text()?);
    fields.skip_brokers()?;
    let [_, _, _, has_failover, is_restored] = fields.array()?.map(|flag| flag != 0);
    Ok(Connect {
        shares_client_id: Connect::is_made_up(&client_id),
        user,
        password,
        client_id,
        connection_id,
        has_failover,
        is_restored,
        program: program.to_owned(),
    })
}

/// Returns the consumer's id, too.
pub(crate) fn consumer_info(fields: &mut Fields) -> Result<(Action, Bytes)> {
    let (id, is_browser) = (fields.id_of(CONSUMER_ID)?, fields.flag()?);
    let (destination, prefetch) = (fields.required_destination()?, fields.int()?);
    let (_pending_max, _is_async, selector) = (fields.int()?, fields.flag()?, fields.text()?);
    let (_client_id, durable_name) = (fields.raw_text()?, fields.text()?);
    let [no_local, is_exclusive, is_retroactive] = fields.array()?.map(|flag| flag != 0);
    let priority = fields.byte()?.cast_signed();
    fields.skip_brokers()?;
    let is_of_bridge = fields.flag()? || fields.flag()?;
    let action = match is_advisory(&destination) {
        _ if is_of_bridge => Action::Refuse(no_network()),
        true => Action::WatchTemporary,
        false => Action::Subscribe(Box::new(Subscribe {
            counts_credit: false,
            id: id.clone(),
            destination,
            selector,
            dialect: Dialect::Jms,
            prefetch: prefetch.try_into().unwrap_or(0),
            acks: Acks::Individual,
            durable_name,
            priority,
            is_browser,
            is_exclusive,
            no_local,
            is_retroactive,
        })),
    };
    Ok((action, id))
}

fn is_advisory(destination: &Destination) -> bool {
    let mut names = Vec::from_iter(
        destination
            .name
            .split(',')
            .map(|it| it.trim_start_matches("topic://")),
    );
    names.sort_unstable();
    destination.kind == DestinationKind::Topic && names.join(",") == ADVISORY
}

pub(crate) fn no_network() -> Refusal {
    Refusal::unsupported(
        "networks of brokers",
        "connect the programs to any node of the cluster",
    )
}

/// Returns whether the producer has a window, too.
pub(crate) fn producer_info(fields: &mut Fields) -> Result<(Action, bool)> {
    let (_id, destination) = (fields.id()?, fields.destination()?);
    fields.skip_brokers()?;
    let (_is_async, window) = (fields.flag()?, fields.int()?);
    Ok((
        destination.map_or(Action::Nothing, Action::Produce),
        window > 0,
    ))
}

pub(crate) fn transaction_info(fields: &mut Fields) -> Result<Action> {
    let (_connection, id, step) = (fields.id()?, fields.transaction()?, fields.byte()?);
    Ok(match (id, step) {
        (Ok(Some(id)), 0) => Action::Begin(id),
        (Ok(Some(id)), 2) => Action::Commit(id),
        (Ok(Some(id)), 4) => Action::Rollback(id),
        _ => Action::Refuse(no_xa()),
    })
}

pub(crate) fn destination_info(fields: &mut Fields) -> Result<Action> {
    let (_connection, destination) = (fields.id()?, fields.required_destination()?);
    Ok(match fields.byte()? {
        0 => Action::Create(destination),
        _ => Action::Delete(destination),
    })
}

pub(crate) fn remove_subscription_info(fields: &mut Fields) -> Result<Action> {
    fields.id()?;
    Ok(Action::DeleteSubscription(fields.text()?))
}

pub(crate) fn remove_info(fields: &mut Fields) -> Result<Action> {
    let (kind, id) = fields.id()?.ok_or_else(|| malformed("an id is missing"))?;
    // The offset of the last message that the program saw. It is -1 for none, and -2 if the client does not know.
    let seen = match fields.long()? {
        ..-1 => Seen::All,
        offset => Seen::UpTo(offset.try_into().ok()),
    };
    Ok(match kind {
        CONNECTION_ID => Action::Disconnect(seen),
        SESSION_ID => Action::UnsubscribeAll(id, seen),
        CONSUMER_ID => Action::Unsubscribe(id, seen),
        _ => Action::Nothing,
    })
}

/// After a failover, a client restores its consumers without a prefetch, and then raises that.
pub(crate) fn consumer_control(fields: &mut Fields) -> Result<Action> {
    let (_destination, _close, id) = (
        fields.destination()?,
        fields.flag()?,
        fields.id_of(CONSUMER_ID)?,
    );
    Ok(Action::SetPrefetch(
        id,
        fields.int()?.try_into().unwrap_or(0),
    ))
}

pub(crate) fn message_pull(fields: &mut Fields) -> Result<Action> {
    let (id, _destination) = (fields.id_of(CONSUMER_ID)?, fields.destination()?);
    let wait = match fields.long()? {
        0 => None,
        ms => Some(Duration::from_millis(ms.try_into().unwrap_or(0))),
    };
    Ok(Action::Pull(id, wait))
}

pub(crate) fn message_ack(fields: &mut Fields) -> Result<Action> {
    let (_destination, transaction) = (fields.destination()?, fields.transaction()?);
    let (subscription, kind) = (fields.id_of(CONSUMER_ID)?, fields.byte()?);
    let (first, last, count) = (fields.message_id()?, fields.message_id()?, fields.int()?);
    let cause = fields.nullable(|it| Ok([it.raw_text()?, it.raw_text()?].join(&b": "[..])))?;
    let last = last
        .ok_or_else(|| malformed("an ack names no message"))?
        .delivery();
    let range = Deliveries::Range(
        first.map(|it| it.delivery()),
        last,
        count.try_into().unwrap_or(1),
    );
    let (deliveries, verdict) = match kind {
        // Delivered, and redelivered after a rollback.
        0 | 3 => (Deliveries::One(last), Verdict::Seen),
        1 => (range, Verdict::reject(&cause.unwrap_or_default())),
        // Standard, and unmatched.
        2 | 5 => (range, Verdict::Ack),
        4 => (Deliveries::One(last), Verdict::Ack),
        6 => (
            Deliveries::One(last),
            Verdict::Reject("java.lang.Throwable: Message Expired".to_owned()),
        ),
        _ => return Err(malformed("an ack has an unknown type")),
    };
    let subscription = Some(subscription);
    let settle = |transaction| {
        Action::Settle(Settle {
            subscription,
            deliveries,
            verdict,
            transaction,
        })
    };
    Ok(transaction.map_or_else(Action::Refuse, settle))
}
