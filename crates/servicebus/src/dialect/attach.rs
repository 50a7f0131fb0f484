//! Opens links.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_amqp1::{Attach, Map, Reply, Terminus, Value};
use ticketrail_broker::CallKind;
use ticketrail_core::Right;

use super::logins::Logins;
use super::{CBS, Link, Receiving, Source};
use crate::entity::Access;
use crate::error::{NOT_ALLOWED, Result, unsupported};
use crate::limits::SESSION_WAIT_MAX;
use crate::links::receiver::Receiver;
use crate::links::sender::Sender;
use crate::links::session::Session;
use crate::login::scope;

const SESSION_FILTER: &str = "com.microsoft:session-filter";
/// .NET counts its ticks of 100 ns from the year 1.
const TICKS_AT_1970: i64 = 621_355_968_000_000_000;

pub(super) fn open(
    attach: Attach,
    logins: &Logins,
) -> impl Future<Output = Result<(Link, Reply)>> + Send + use<> {
    let asked = attach.node.unwrap_or_default();
    // Python's SDK learns the id of its session only if the address comes back unchanged.
    let node = Terminus {
        address: asked.address.clone(),
        ..Terminus::default()
    };
    let address = asked.address.unwrap_or_default();
    let path = Arc::<str>::from(scope(&address));
    let access = logins.access(&path);
    let session = asked
        .filters
        .0
        .iter()
        .find(|(key, _)| key.text() == Some(SESSION_FILTER));
    let session = session.map(|(_, name)| name.plain().text().map(str::to_owned));
    let wait = attach
        .properties
        .get("com.microsoft:timeout")
        .integer()
        .and_then(|ms| ms.try_into().ok());
    let wait = wait
        .map_or(Duration::from_secs(60), Duration::from_millis)
        .min(SESSION_WAIT_MAX);
    let (is_receiver, deletes, own_address) =
        (attach.is_receiver, attach.is_presettled, attach.own_address);
    let (is_coordinator, is_via) = (
        asked.is_coordinator,
        *attach
            .properties
            .get("com.microsoft:transfer-destination-address")
            != Value::Null,
    );
    async move {
        let mut reply = Reply {
            node,
            properties: Map::default(),
        };
        let is_node = &*path == CBS || address.to_lowercase().ends_with("/$management");
        let link = match (is_node, is_receiver) {
            _ if is_coordinator || is_via => {
                return Err(unsupported(
                    "the transactions of Service Bus",
                    "send first, and complete afterwards",
                ));
            }
            _ if path.contains("/$transfer") => {
                return Err(unsupported(
                    "transfer dead-letter queues",
                    "read the entity's dead-letter queue",
                ));
            }
            (true, true) => Link::Replies(path, own_address),
            (true, false) => Link::Requests(path),
            (false, false) => {
                let access = access?.in_home().await?;
                access
                    .entity(
                        &access.admit("send", CallKind::Read).await?.broker,
                        Right::Publish,
                    )
                    .await?;
                Link::Sender(Sender::new(access))
            }
            (false, true) => {
                let access = access?.in_home().await?;
                let source = source(&access, session, wait, &mut reply).await?;
                Link::Receiver(Receiving {
                    access,
                    source,
                    deletes,
                })
            }
        };
        Ok((link, reply))
    }
}

async fn source(
    access: &Access,
    session: Option<Option<String>>,
    wait: Duration,
    reply: &mut Reply,
) -> Result<Source> {
    let Some(name) = session else {
        let broker = access.admit("subscribe", CallKind::Read).await?.broker;
        return match access
            .entity(&broker, Right::Consume)
            .await?
            .requires_session
        {
            Some(true) => Err(NOT_ALLOWED.because(format!(
                "the entity `{}` requires sessions; accept one",
                access.path
            ))),
            _ => Ok(Source::Plain(Receiver::default())),
        };
    };
    let mut session = Session::accept(access.clone(), name, wait).await?;
    let until = Value::Long(TICKS_AT_1970 + 10_000 * session.renew());
    reply
        .properties
        .set(Value::symbol("com.microsoft:locked-until-utc"), until);
    reply
        .node
        .filters
        .set(Value::symbol(SESSION_FILTER), session.id.as_str().into());
    Ok(Source::Session(Box::new(session)))
}
