//! From a frame to its handler: the gate, the memory for the request, and what ends a call early.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use ticketrail_broker::{Budget, CallKind, Share};
use ticketrail_gateway::Served;
use ticketrail_gateway::metrics::OpenCall;
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::timeout_at;

use super::greeting::is_greeting;
use super::input::Frame;
use super::table::{Manner, Row, TABLE, apis};
use super::{Close, Connection};
use crate::addresses::Addresses;
use crate::call::{Call, NOTICES};
use crate::calls::unsupported;
use crate::error::{Error, Subject};
use crate::limits::{FREE_FRAME_BYTES_MAX, FREE_ITEMS_MAX, ITEM_BYTES, ITEMS_MAX, STRING_COPIES};
use crate::login::with_client_settings;
use crate::wire::{
    Api, ApiVersionsRequest, Encode, Header, Malformed, OffsetCommitRequest, ProduceRequest,
    Request, Writer,
};

impl Connection {
    pub(super) async fn take(&mut self, Frame { bytes, share }: Frame) -> Result<(), Close> {
        if self.has_raw_login && self.login.credentials().is_none() {
            return self.take_raw_token(&bytes).await;
        }
        if self.output.has_expired() {
            return Err(Close);
        }
        let header = Header::of(bytes).map_err(|why| malformed("a header", why))?;
        if header.client_id != self.client_id.as_bytes() {
            self.client_id = String::from_utf8_lossy(&header.client_id).into();
            self.introduce();
        }
        let api = apis().find(|it| it.key == header.key);
        if self.needs_route() && !is_greeting(header.key) {
            Box::pin(self.route()).await?;
        }
        let open = self
            .session
            .gateway
            .calls
            .begin(api.map_or("", |it| it.method));
        let api = supported(api, &header)?;
        if api.key == ProduceRequest::API.key {
            return self.produce(header, share, open).await;
        }
        self.answer_all().await?;
        match TABLE.iter().find(|row| row.api.key == api.key) {
            Some(row) => self.run(row, &header, share, open).await?,
            None => self.greet(&header, open).await?,
        }
        drop(header);
        match self.session.is_outdated.load(Ordering::Relaxed) {
            true => Err(Close),
            false => self.answer_all().await,
        }
    }

    pub(super) fn needs_route(&self) -> bool {
        !self.input.is_admitted && self.session.gateway.has_shards()
    }

    /// Fails if another shard serves the connection from now on. Its Metadata names its own nodes, so the client then connects to those.
    pub(super) async fn route(&mut self) -> Result<(), Close> {
        self.answer_all().await?;
        let (session, Some(credentials)) = (&self.session, self.login.credentials()) else {
            return Ok(());
        };
        let call = ticketrail_gateway::Call::new("kafka", CallKind::Read, credentials);
        let broker = match session.gateway.admit(&session.connection, &call).await {
            Ok(admitted) => admitted.broker,
            // The call itself is refused in the same way, and tells its client.
            Err(it) if matches!(it.reason(), Reason::NotLoggedIn | Reason::TlsRequired) => {
                return Ok(());
            }
            Err(_) => return Err(Close),
        };
        let namespace = broker
            .caller()
            .namespace_or(&session.port.settings.namespace);
        let (reader, writer) = (&mut self.input.reader, &mut self.output.writer);
        match session
            .gateway
            .hand_over(reader, Some(writer), namespace)
            .await
            .map_err(noticed)
        {
            Ok(Served::Here) => Ok(()),
            Ok(Served::Elsewhere) | Err(_) => Err(Close),
        }
    }

    /// Passes the gate.
    pub(super) async fn admit(
        &mut self,
        method: &str,
        kind: CallKind,
        version: i16,
    ) -> Result<Call, Problem> {
        let Some(credentials) = self.login.credentials() else {
            return Err(Problem::new(
                Reason::NotLoggedIn,
                "finish the SASL exchange before any other call",
            ));
        };
        let (session, call) = (
            &self.session,
            ticketrail_gateway::Call::new(method, kind, credentials),
        );
        let broker = session
            .gateway
            .admit(&session.connection, &call)
            .await
            .map_err(noticed)?
            .broker;
        if !self.input.is_admitted {
            broker
                .await_partitions(call.deadline)
                .await
                .map_err(noticed)?;
            self.input.is_admitted = true;
        }
        Ok(Call {
            broker,
            session: Arc::clone(session),
            version,
            client_id: Arc::clone(&self.client_id),
            received_at: self.input.received_at,
            deadline: call.deadline,
        })
    }

    pub(super) fn respond(&mut self, api: &Api, header: &Header, response: &dyn Encode) {
        self.output.push(Writer::frame(
            api,
            header.version,
            header.correlation_id,
            response,
        ));
    }

    async fn run(
        &mut self,
        row: &Row,
        header: &Header,
        share: Option<Share>,
        open: OpenCall,
    ) -> Result<(), Close> {
        let kind = match row.subject {
            Subject::Reading | Subject::Cluster => CallKind::Read,
            Subject::Writing | Subject::Topics => CallKind::Topology,
            Subject::Groups | Subject::Transactions => CallKind::Settle,
        };
        let call = match self.admit(row.api.method, kind, header.version).await {
            Ok(call) => call,
            Err(problem) => {
                return self
                    .refuse(row, header, &problem, FREE_ITEMS_MAX, open)
                    .and(Err(Close));
            }
        };
        let (gateway, waits) = (call.gateway(), row.manner == Manner::Waiting);
        if row.manner != Manner::Anywhere {
            Addresses::note_arrived(gateway, call.origin());
        }
        let admission = gateway.admission();
        // Other calls may wait long for records, members or the memory of their answers. They must hold up no commit.
        let commits =
            row.api.key == OffsetCommitRequest::API.key || row.subject == Subject::Transactions;
        let budget = match waits {
            true => &admission.memory.waiting_calls,
            false if commits => &admission.reserved,
            false => &admission.memory.large_calls,
        };
        let (running, _, decoded) = decode(&call, budget, &row.api, header.rest.len(), |max| {
            (row.start)(&call, header, max)
        })
        .await?;

        self.session
            .is_large
            .store(decoded.is_some(), Ordering::Relaxed);
        drop(share);
        let problem = tokio::select! {
            biased;
            result = running => match result {
                Ok(response) => {
                    open.end(None);
                    self.respond(&row.api, header, &*response);
                    return Ok(());
                }
                Err(problem) => return self.refuse(row, header, &noticed(problem), ITEMS_MAX, open),
            },
            () = gateway.quorum_loss.begins() => gateway.lost_quorum(),
            () = gateway.stopping.drains(), if waits => gateway.shutting_down(),
            () = self.input.ended(), if waits => {
                self.output.writer.abandon();
                return Ok(());
            }
        };
        self.refuse(row, header, &problem, ITEMS_MAX, open)
            .and(Err(Close))
    }

    fn refuse(
        &mut self,
        row: &Row,
        header: &Header,
        problem: &Problem,
        items_max: usize,
        open: OpenCall,
    ) -> Result<(), Close> {
        open.end(Some(problem));
        let refusal = (row.refuse)(header, &Error::of(problem, row.subject), items_max);
        self.respond(&row.api, header, &*refusal.ok_or(Close)?);
        Ok(())
    }
}

/// Decodes a request, and returns it with the number of its items. A large one first waits for a share that covers them and `bytes`.
pub(super) async fn decode<T>(
    call: &Call,
    budget: &Budget,
    api: &Api,
    bytes: usize,
    attempt: impl Fn(usize) -> Result<(T, usize), Malformed>,
) -> Result<(T, usize, Option<Share>), Close> {
    if bytes <= FREE_FRAME_BYTES_MAX {
        match attempt(FREE_ITEMS_MAX) {
            Ok((request, items)) => return Ok((request, items, None)),
            Err(Malformed::TooManyItems) => {}
            Err(why) => return Err(malformed(api.method, why)),
        }
    }
    // The first pass only counts: a request that waits must not hold its items.
    let (_, items) = attempt(ITEMS_MAX).map_err(|why| malformed(api.method, why))?;
    let share = budget.take(STRING_COPIES * bytes + items * ITEM_BYTES);
    let share = timeout_at(call.deadline, share).await.map_err(|_| Close)?;
    let (request, _) = attempt(items).map_err(|why| malformed(api.method, why))?;
    Ok((request, items, Some(share)))
}

pub(super) fn malformed(what: &str, why: Malformed) -> Close {
    NOTICES.once(&format!(
        "{what} cannot be read, and its connection is closed: {why}"
    ));
    Close
}

/// Logs a problem that an operator must solve, since most responses have no place for its text.
pub(super) fn noticed(problem: Problem) -> Problem {
    let problem = with_client_settings(problem);
    if matches!(
        problem.reason(),
        Reason::NotLoggedIn | Reason::TlsRequired | Reason::NotYet | Reason::InvalidField
    ) {
        NOTICES.once(problem.message());
    }
    problem
}

/// Only ApiVersions has an answer for a version that we do not know.
fn supported(api: Option<&'static Api>, header: &Header) -> Result<&'static Api, Close> {
    match api {
        Some(api) if api.versions.contains(&header.version) || api.key == ApiVersionsRequest::API.key => return Ok(api),
        Some(Api { method, versions, .. }) => NOTICES.once(&format!(
            "{method} is supported in versions {} to {} only; upgrade the client, or let it ask for the versions",
            versions.start(), versions.end()
        )),
        None => NOTICES.once(unsupported::feature_of(header.key).unwrap_or("a call that ApiVersions does not list is not supported")),
    }
    Err(Close)
}
