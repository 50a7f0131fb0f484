//! What each request does.

use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use ticketrail_broker::{CallKind, Share, WhenWoken};
use ticketrail_gateway::Served;
use ticketrail_gateway::metrics::OpenCall;
use ticketrail_proto::error::Reason;

use super::Connection;
use super::announcements::Announcements;
use super::input::End;
use crate::codec::{Action, Request, Seen, Settle, Subscribe, Verdict};
use crate::consuming;
use crate::destination::Destination;
use crate::link::Connect;
use crate::link::{Link, authenticate};
use crate::publishing::{Manner, lost_delivery, rolled_back};
use crate::refusal::{Refusal, RefusalKind};

impl Connection {
    pub(super) async fn take(&mut self, request: Request, reservation: Option<Share>) {
        let Request { action, is_awaited } = request;
        let call = self.begin_call(action.method());
        let is_login = matches!(action, Action::Connect(_));
        let is_check = matches!(action, Action::Authenticate(_));
        let is_restorable = matches!(action, Action::Subscribe(_) | Action::Create(_));
        match &action {
            Action::Connect(connect) => self.is_restoring = connect.is_restored,
            _ if action.follows_restore() => self.is_restoring = false,
            _ => {}
        }
        let result = match (action, self.link.clone()) {
            (Action::Send(send), Some(link)) if send.transaction.is_none() => {
                return self
                    .send(link, (*send, is_awaited, call), reservation)
                    .await;
            }
            (Action::Settle(settle), Some(link)) => self.settle(&link, &settle),
            (Action::SetCredit(id, credit), Some(_)) => self.subscriptions.set_credit(&id, credit),
            (Action::Refuse(refusal), _) => Err(refusal),
            (Action::Nothing | Action::KeepAlive, _) => Ok(()),
            (Action::Close, _) => {
                self.subscriptions.close_all(&Bytes::new(), Seen::All);
                self.socket.answer(None);
                return self.end_with(End::Left);
            }
            (Action::Authenticate(client), _) => {
                let port = self.port.clone();
                let checked = self.beside(authenticate(&port, &client)).boxed().await;
                checked.map(drop)
            }
            (Action::Connect(connect), None) => self.connect(*connect).boxed().await,
            (Action::Disconnect(_), None) => Ok(()),
            (_, None) => {
                return self.end_with(End::Refused(Refusal::other("not connected; log in first")));
            }
            (action, Some(link)) => self.perform(link, action, is_awaited).boxed().await,
        };
        if is_awaited {
            self.catch_up().await;
        }
        let refusal = result.err();
        let is_denied = is_check && refusal.is_some();
        self.answer(call, refusal.clone());
        // Nobody reads the answers to what a client with `failover:` restores. So the connection ends, and the client tries again.
        let is_due =
            |why: &Refusal| self.is_restoring && (is_login || is_restorable && may_pass(why));
        if let Some(why) = refusal.filter(is_due) {
            self.end_with(End::Dismissed(why));
        } else if is_denied || is_login && self.link.is_none() {
            self.end_with(End::Left);
        }
    }

    pub(super) fn begin_call(&self, method: &str) -> OpenCall {
        let calls = &self.port.gateway.calls;
        match self.frequent.iter().find(|(name, _)| *name == method) {
            Some((_, known)) => calls.begin_known(*known),
            None => calls.begin(&self.port.method(method)),
        }
    }

    /// Answers the oldest request, unless the connection ends. A client with `failover:` then repeats it at another node.
    pub(super) fn answer(&mut self, call: OpenCall, refusal: Option<Refusal>) {
        call.end(refusal.as_ref().map(|it| &it.problem));
        match refusal {
            Some(why) if why.kind == RefusalKind::Node => self.end_with(End::Dismissed(why)),
            _ if self.end.is_some() => {}
            refusal => {
                // Programs repeat their requests at every reconnect, and many never show the answer.
                if let Some(why) = refusal.as_ref().filter(|it| it.kind != RefusalKind::Stale) {
                    why.log();
                }
                self.socket.answer(refusal.as_ref());
            }
        }
    }

    async fn connect(&mut self, connect: Connect) -> Result<(), Refusal> {
        if self.port.gateway.has_shards() {
            let port = self.port.clone();
            self.beside(authenticate(&port, &connect)).await?;
            if self.route().await? == Served::Elsewhere {
                return Ok(());
            }
        }
        let link = Arc::new(self.beside(Link::open(self.port.clone(), connect)).await?);
        self.lost = Some(WhenWoken::new(Arc::clone(&link).lost().boxed()));
        (self.link, self.socket.input.is_logged_in) = (Some(link), true);
        Ok(())
    }

    /// Ends the connection here if another shard has the namespace of its last login.
    pub(super) async fn route(&mut self) -> Result<Served, Refusal> {
        if self.port.connection.login.last_caller().is_none() {
            // A client may have only a certificate, whose user has a home. The owner tells it of a refusal.
            drop(authenticate(&self.port, &Connect::default()).await);
        }
        let caller = self.port.connection.login.last_caller();
        let port = caller.map_or_else(|| self.port.clone(), |it| self.port.for_caller(&it));
        let served = self.socket.hand_over(&port).await?;
        if served == Served::Elsewhere {
            self.end_with(End::Left);
        }
        Ok(served)
    }

    async fn perform(
        &mut self,
        link: Arc<Link>,
        action: Action,
        is_awaited: bool,
    ) -> Result<(), Refusal> {
        match action {
            Action::Connect(_) => Err(Refusal::other("already connected")),
            Action::Disconnect(seen) => {
                self.subscriptions.close_all(&Bytes::new(), seen);
                self.catch_up().await;
                if self.end.is_none() {
                    self.log_out().await;
                }
                Ok(())
            }
            Action::Send(send) => {
                let id = send.transaction.clone().unwrap_or_default();
                if !self.subscriptions.has_any_of(&send.session) {
                    self.transactions.note_send_only(&id);
                }
                let added = self
                    .transactions
                    .send(&link, &id, super::sends::check(&link, *send));
                self.defer_to_commit(&id, added, is_awaited)
            }
            Action::Produce(to) => {
                to.parts()?.iter().try_for_each(Destination::check_plain)?;
                // A program may have the destination from another of its connections, on another node.
                if to.is_temporary() && self.beside(link.prepare(&to)).await.is_ok() {
                    self.socket.announce(&to);
                }
                Ok(())
            }
            Action::Subscribe(subscribe) => self.subscribe(link, subscribe).await,
            Action::Unsubscribe(id, seen) => self.subscriptions.close(&id, seen),
            Action::UnsubscribeAll(prefix, seen) => {
                self.subscriptions.close_all(&prefix, seen);
                Ok(())
            }
            Action::Pull(id, wait) => self.subscriptions.pull(&id, wait),
            Action::SetPrefetch(id, prefetch) => self.subscriptions.set_prefetch(&id, prefetch),
            Action::Return(id, deliveries) => {
                self.subscriptions.give_back(&id, deliveries);
                Ok(())
            }
            Action::DeleteSubscription(name) => {
                self.change(&link, "unsubscribe", link.delete_durable(&name))
                    .await
            }
            Action::Delete(destination) => {
                self.change(&link, "delete", link.delete(&destination))
                    .await
            }
            Action::Create(destination) => {
                self.change(&link, "create", link.create(&destination))
                    .await
            }
            Action::Run(work) => {
                let done = self.beside(work.0(link)).await;
                self.end_if_unheard(&done, is_awaited);
                done
            }
            Action::WatchTemporary => {
                self.socket.announcements = Some(Announcements::new(link));
                Ok(())
            }
            Action::Begin(id) => self.transactions.begin(&link, &id, self.is_restoring),
            Action::Rollback(id) => self.transactions.end(&id).map(drop),
            Action::Commit(id) => {
                let committed = self
                    .commit(link, &id, is_awaited)
                    .await
                    .map_err(rolled_back);
                self.end_if_unheard(&committed, is_awaited);
                committed
            }
            Action::Settle(_)
            | Action::Refuse(_)
            | Action::Nothing
            | Action::KeepAlive
            | Action::Close
            | Action::Authenticate(_)
            | Action::SetCredit(..) => {
                unreachable!("`take` serves these")
            }
        }
    }

    /// Creates or deletes something, after the consumers that the client has closed have ended.
    async fn change(
        &mut self,
        link: &Link,
        method: &str,
        work: impl Future<Output = Result<(), Refusal>>,
    ) -> Result<(), Refusal> {
        self.catch_up().await;
        let admitted = async {
            link.admit(method, CallKind::Topology).await?;
            work.await
        };
        self.beside(admitted).await
    }

    async fn subscribe(
        &mut self,
        link: Arc<Link>,
        subscribe: Box<Subscribe>,
    ) -> Result<(), Refusal> {
        self.subscriptions.check_unused(&subscribe.id)?;
        self.catch_up().await;
        let mut subscription = self
            .beside(consuming::open(link, subscribe, self.is_restoring))
            .await?;
        subscription.has_jms_messages = self.socket.wire.has_jms_messages;
        // The answer comes before its first delivery, since nothing is left to wait for.
        self.subscriptions.add(subscription);
        Ok(())
    }

    fn settle(&mut self, link: &Link, settle: &Settle) -> Result<(), Refusal> {
        let named = self.subscriptions.settle(settle).transpose();
        match (&settle.transaction, named) {
            (Some(id), Some(named)) if settle.verdict != Verdict::Seen => {
                self.transactions.settle(link, id, named, &settle.verdict)
            }
            (_, Some(Err(refusal))) => Err(refusal),
            _ => Ok(()),
        }
    }

    /// A client that does not wait for a send of its transaction hears of a failure at the commit.
    fn defer_to_commit(
        &mut self,
        id: &Bytes,
        added: Result<(), Refusal>,
        is_awaited: bool,
    ) -> Result<(), Refusal> {
        if !is_awaited && self.transactions.is_open(id) {
            return Ok(());
        }
        self.end_if_unheard(&added, is_awaited);
        added
    }

    /// A later answer would tell the client that all was stored, so messages that are lost unheard end the connection. With `failover:`
    /// that would warn nobody, and drop the sends that follow, so only the `ExceptionListener` is told, as by ActiveMQ.
    pub(super) fn end_if_unheard(&mut self, result: &Result<(), Refusal>, is_awaited: bool) {
        if let Err(why) = result
            && !is_awaited
            && why.kind != RefusalKind::Node
            && !self.link.as_ref().is_some_and(|it| it.client.has_failover)
        {
            why.log();
            self.end_with(End::Refused(why.clone()));
        }
    }

    async fn commit(
        &mut self,
        link: Arc<Link>,
        id: &Bytes,
        is_awaited: bool,
    ) -> Result<(), Refusal> {
        let open = self.transactions.end(id)??;
        let take = |&(key, number): &_| Some((key, number, self.subscriptions.take(key, number)?));
        let held = Vec::from_iter(open.verdicts.keys().filter_map(take));
        // The credit shrinks first, or the commit would bring the client more messages than its prefetch.
        self.catch_up().await;
        let receipts = Vec::from_iter(held.iter().map(|(.., it)| it.receipt.clone()));
        let manner = Manner {
            is_awaited,
            is_of_worker: !held.is_empty() || self.subscriptions.holds_any(),
        };
        let committed = match held.len() == open.verdicts.len() && !open.may_have_lost_acks() {
            true => self.beside(open.commit(link, receipts, manner)).await,
            false => Err(lost_delivery()),
        };
        for (key, number, held) in held {
            match committed {
                Ok(()) => self.subscriptions.note_commit(key),
                Err(_) => self.subscriptions.put_back(key, number, held),
            }
        }
        committed
    }
}

/// Whether the same request may be allowed later. It was once, if the client restores it.
fn may_pass(refusal: &Refusal) -> bool {
    refusal.is(Reason::QueueInUse)
        || matches!(refusal.kind, RefusalKind::Resources | RefusalKind::Security)
}
