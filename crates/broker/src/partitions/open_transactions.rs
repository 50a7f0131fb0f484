//! An operator's calls on the transactions that Kafka's producers have open: listing them, and aborting one.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message as _;
use ticketrail_core::command::AbortTransaction;
use ticketrail_core::version::TRANSACTIONAL_PRODUCERS;
use ticketrail_core::{
    ANONYMOUS, Command, OpenTransaction, ProducerEpoch, QueueId, Right, State, TransactionalId,
    UserId, limits, split_group,
};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::{public, v1};
use tokio::time::Instant;

use crate::access::Resource;
use crate::broker::AuthorizedBroker;
use crate::broker::state::{Committed, done};
use crate::input::check;
use crate::input::limits::{PAGE_DEFAULT, TRANSACTION_NAMES_SHOWN_MAX, TRANSACTION_PAGE_BYTES};
use crate::input::names::Namespace;
use crate::input::valid::PageSize;
use crate::log::visibility::Visibility;

impl AuthorizedBroker {
    /// A page of the transactions that are open or being aborted, the oldest first. The caller sees those that have a stream which it may watch.
    ///
    /// # Errors
    /// The caller has no `watch` right in the namespace, or on the stream; a bad field; no such namespace or stream; no leader in time.
    pub async fn list_open_transactions(
        &self,
        request: &v1::ListTransactionsRequest,
        deadline: Instant,
    ) -> Result<v1::ListTransactionsResponse, Problem> {
        let Namespace(namespace) = Namespace::new(&request.namespace)?;
        let size = PageSize::new(request.page_size, PAGE_DEFAULT)?.get();
        let after = parse_token(&request.page_token)?;
        let stream = Some(request.stream.as_str()).filter(|stream| !stream.is_empty());
        if let Some(stream) = stream {
            check::name(stream, "stream")?;
            self.require(Right::Watch, namespace, stream).await?;
        }
        let read = self.read_namespace(namespace, deadline, |state, visibility| {
            let stream = stream.map(|stream| state.find_stream_id(namespace, stream));
            stream.transpose().map(|stream| {
                let all = Unfinished::all(state, namespace);
                let all = all.filter(|it| Some(it.place()) > after);
                let all = all.filter(|it| stream.is_none_or(|stream| it.has(stream)));
                Viewer::new(state, visibility, namespace).page(all.collect(), size)
            })
        });
        let page = read.await?;
        page.map_err(|missing| self.problem_in(namespace, &missing))
    }

    /// Aborts a transaction as its timeout would, which also fences its producer.
    ///
    /// # Errors
    /// The caller lacks `operate` on one of its streams; a bad field; no such namespace; the transaction is not open, or hidden from the caller.
    pub async fn abort_open_transaction(
        &self,
        request: &v1::AbortTransactionRequest,
        deadline: Instant,
    ) -> Result<Committed<()>, Problem> {
        let Namespace(namespace) = Namespace::new(&request.namespace)?;
        let name = &request.transactional_id;
        let max = limits::TRANSACTIONAL_ID_BYTES_MAX;
        if !(1..=max).contains(&name.len()) || name.chars().any(char::is_control) {
            let must = format!("1..{max} bytes of UTF-8 without control characters");
            return Err(Problem::invalid_field("transactional_id", must));
        }
        if request.began_index == 0 {
            let must = "the `began_index` that ListTransactions gave";
            return Err(Problem::invalid_field("began_index", must));
        }
        let caller = self.caller();
        caller.require_somewhere(Right::Operate, namespace).await?;
        let read = self.read_namespace(namespace, deadline, |state, visibility| {
            if state.version() < TRANSACTIONAL_PRODUCERS {
                return Err(Problem::being_upgraded("aborting a transaction"));
            }
            let mut viewer = Viewer::new(state, visibility, namespace);
            let found = Unfinished::all(state, namespace).find(|it| {
                it.transaction.began_index == request.began_index
                    && it.id.name == *name
                    && user_name(state, it.id.user) == request.user
            });
            let found = found.filter(|it| !it.transaction.is_aborting && viewer.sees(it));
            let found = found.ok_or_else(|| not_open(name))?;
            let streams = viewer.streams(&found).into_keys().map(str::to_owned);
            Ok((found.id.clone(), streams.collect::<Vec<_>>()))
        });
        let (id, streams) = read.await??;
        // A refusal must not name a stream that the caller may not watch.
        let is_hidden =
            |stream: &String| !caller.may(Right::Watch, Resource::name(namespace, stream));
        if streams.is_empty() || streams.iter().any(is_hidden) {
            caller.require_everywhere(Right::Operate, namespace).await?;
        }
        for stream in &streams {
            self.require(Right::Operate, namespace, stream).await?;
        }
        let began_index = request.began_index;
        let command = Command::AbortTransaction(AbortTransaction { id, began_index });
        self.write_checked(namespace, self.act_of(&command), &command, deadline, done)
            .await
    }
}

/// A transaction's place in the list: the index at which it began, and its producer's id, since several may begin in one entry.
type Place = (u64, u64);

/// A transaction that is open or being aborted.
struct Unfinished<'a> {
    id: &'a TransactionalId,
    producer: ProducerEpoch,
    transaction: &'a OpenTransaction,
}

impl<'a> Unfinished<'a> {
    fn all(state: &'a State, namespace: &'a str) -> impl Iterator<Item = Self> {
        let all = state.unfinished_transactions();
        all.filter(move |(id, _)| id.namespace == namespace)
            .filter_map(|(id, row)| {
                Some(Self {
                    id,
                    producer: row.producer,
                    transaction: row.transaction.as_deref()?,
                })
            })
    }

    fn place(&self) -> Place {
        (self.transaction.began_index, self.producer.id)
    }

    fn has(&self, stream: QueueId) -> bool {
        let partitions = &self.transaction.partitions;
        let mut of_stream = partitions.range((stream, 0)..=(stream, u32::MAX));
        of_stream.next().is_some()
    }
}

/// Describes transactions as one user may see them.
struct Viewer<'a> {
    state: &'a State,
    visibility: &'a Visibility,
    namespace: &'a str,
    /// The streams and groups that were looked up; `None` for a deleted one. Many transactions have the same few.
    names: BTreeMap<QueueId, Option<&'a str>>,
}

impl<'a> Viewer<'a> {
    fn new(state: &'a State, visibility: &'a Visibility, namespace: &'a str) -> Self {
        Self {
            state,
            visibility,
            namespace,
            names: BTreeMap::new(),
        }
    }

    fn page(&mut self, mut all: Vec<Unfinished<'_>>, size: usize) -> v1::ListTransactionsResponse {
        all.sort_unstable_by_key(Unfinished::place);
        let mut page = v1::ListTransactionsResponse::default();
        let (mut bytes, mut last) = (0, (0, 0));
        for next in &all {
            if !self.sees(next) {
                continue;
            }
            if page.transactions.len() == size || bytes >= TRANSACTION_PAGE_BYTES {
                page.next_page_token = format!("{}.{}", last.0, last.1);
                break;
            }
            let described = self.describe(next);
            bytes += described.encoded_len();
            last = next.place();
            page.transactions.push(described);
        }
        page
    }

    fn sees(&mut self, one: &Unfinished<'_>) -> bool {
        let (visibility, namespace) = (self.visibility, self.namespace);
        let mut names = (one.transaction.partitions.keys()).filter_map(|(id, _)| self.name(*id));
        visibility.sees_all(namespace) || names.any(|name| visibility.sees(namespace, name))
    }

    fn describe(&mut self, one: &Unfinished<'_>) -> v1::ProducerTransaction {
        let (state, transaction) = (self.state, one.transaction);
        let (visibility, namespace) = (self.visibility, self.namespace);
        let streams = self.streams(one);
        let stream_count = streams.len();
        let streams: Vec<_> = (streams.into_values())
            .filter(|stream| visibility.sees(namespace, &stream.name))
            .take(TRANSACTION_NAMES_SHOWN_MAX)
            .collect();
        let groups = transaction.positions.keys();
        let groups: BTreeSet<&str> = groups.filter_map(|(id, _)| self.name(*id)).collect();
        let groups = (groups.into_iter())
            .filter(|name| visibility.sees(namespace, name))
            .take(TRANSACTION_NAMES_SHOWN_MAX)
            .map(split_group)
            .map(|(stream, group)| v1::TransactionGroup {
                stream: stream.to_owned(),
                name: group.unwrap_or_default().to_owned(),
            });
        let remaining_ms = transaction.deadline.0.saturating_sub(state.lease_now().0);
        let times_out_at = public::timestamp(state.wall_now().plus_ms(remaining_ms));
        let phase = match transaction.is_aborting {
            true => v1::ProducerTransactionState::Aborting,
            false => v1::ProducerTransactionState::Open,
        };
        v1::ProducerTransaction {
            transactional_id: one.id.name.clone(),
            user: user_name(state, one.id.user).to_owned(),
            producer_id: one.producer.id,
            epoch: one.producer.epoch,
            state: phase.into(),
            began_index: transaction.began_index,
            began_at: Some(public::timestamp(transaction.began_at)),
            times_out_at: (!transaction.is_aborting).then_some(times_out_at),
            unlisted_streams: (stream_count - streams.len()) as u64,
            streams,
            groups: groups.collect(),
        }
    }

    /// Its streams that still exist, by name, also the hidden ones.
    fn streams(&mut self, one: &Unfinished<'_>) -> BTreeMap<&'a str, v1::TransactionStream> {
        let mut streams = BTreeMap::new();
        for ((id, partition), written) in &one.transaction.partitions {
            let Some(name) = self.name(*id) else { continue };
            let stream = streams
                .entry(name)
                .or_insert_with(|| v1::TransactionStream {
                    name: name.to_owned(),
                    ..v1::TransactionStream::default()
                });
            stream.partitions.push(*partition);
            if written.is_some() {
                stream.written_partitions.push(*partition);
            }
        }
        streams
    }

    fn name(&mut self, id: QueueId) -> Option<&'a str> {
        let state = self.state;
        let look_up = || state.queue_by_id(id).map(|view| view.name);
        *self.names.entry(id).or_insert_with(look_up)
    }
}

/// Empty for a deleted user. `anonymous` has no row until it is changed.
fn user_name(state: &State, user: UserId) -> &str {
    match state.user_by_id(user) {
        Some(row) => &row.name,
        None if user == UserId::ANONYMOUS => ANONYMOUS,
        None => "",
    }
}

fn parse_token(token: &str) -> Result<Option<Place>, Problem> {
    if token.is_empty() {
        return Ok(None);
    }
    let parts = token.split_once('.');
    let place = parts.and_then(|(index, producer)| index.parse().ok().zip(producer.parse().ok()));
    let must = "the `next_page_token` of the previous page, or empty for the first page";
    place
        .map(Some)
        .ok_or_else(|| Problem::invalid_field("page_token", must))
}

fn not_open(name: &str) -> Problem {
    let message = format!(
        "this transaction of `{name}` is not open, and may have ended; ListTransactions shows the open ones"
    );
    Problem::new(Reason::TransactionNotOpen, message)
}
