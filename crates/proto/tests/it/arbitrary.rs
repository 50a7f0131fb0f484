//! Any value that the core's types can hold, sensible or not: conversions must not care.

mod archive;
mod compaction;
mod kafka;
mod labels;
mod letters;
mod policies;
mod redis;
mod repeats;
mod rows;
mod schedules;
mod settings;
mod shards;
mod statuses;
mod streams;
mod tls;
mod transactional;
mod users;

use std::net::{SocketAddr, SocketAddrV6};
use std::num::{NonZeroU64, NonZeroU128};

use proptest::collection::vec;
use proptest::option::of;
use proptest::prelude::*;
use ticketrail_core::command::*;
use ticketrail_core::filter::Filter;
use ticketrail_core::*;
use ticketrail_proto::stored::Origin;

use self::letters::message_at;
use self::settings::{changes, settings};

pub(crate) use archive::page;
pub(crate) use kafka::produce;
pub(crate) use redis::push;
pub(crate) use rows::{row, row_key};
pub(crate) use schedules::scheduled;
pub(crate) use statuses::output;

/// Boxed, like other widely used strategies: unboxed, the strategy for all commands would not fit on the stack.
fn name() -> BoxedStrategy<String> {
    prop_oneof![Just(String::new()), "[a-z/.# ü]{1,12}", any::<String>()].boxed()
}

fn owner() -> impl Strategy<Value = Owner> {
    any::<(u64, u64, u64)>().prop_map(|(node, boot, connection)| Owner {
        node: NodeId(node),
        boot: BootId(boot),
        connection,
    })
}

pub(crate) fn origin() -> impl Strategy<Value = Option<Origin>> {
    of(owner().prop_map(|owner| Origin {
        node: owner.node,
        boot: owner.boot,
        correlation: owner.connection,
    }))
}

/// A client's address, without IPv6 flow information: the text form cannot hold it, and nothing needs it.
fn client() -> BoxedStrategy<Option<SocketAddr>> {
    let short = any::<([u8; 4], u16)>().prop_map(SocketAddr::from);
    let long = any::<([u8; 16], u16, u32)>()
        .prop_map(|(ip, port, scope)| SocketAddrV6::new(ip.into(), port, 0, scope).into());
    of(prop_oneof![short, long]).boxed()
}

fn key_hash() -> impl Strategy<Value = KeyHash> {
    any::<u64>().prop_map(|hash| KeyHash(NonZeroU64::MIN | hash))
}

fn deduplication_hash() -> impl Strategy<Value = DeduplicationHash> {
    any::<u128>().prop_map(|hash| DeduplicationHash(NonZeroU128::MIN | hash))
}

fn request() -> impl Strategy<Value = PublishRequest> {
    any::<(u128, u64)>().prop_map(|(id, digest)| PublishRequest { id, digest })
}

/// A transaction and the messages that it holds.
pub(crate) fn transaction() -> BoxedStrategy<(Command, Vec<Vec<u8>>)> {
    let parts = (name(), of(request()), settle().boxed(), publish().boxed());
    let transaction = parts.prop_map(|(namespace, request, settle, (publish, messages))| {
        let transact = Transact {
            namespace,
            request,
            settle,
            publish,
        };
        (Command::Transact(transact), messages)
    });
    transaction.boxed()
}

/// A publish and the messages that it holds.
pub(crate) fn publish() -> impl Strategy<Value = (Publish, Vec<Vec<u8>>)> {
    let timing =
        any::<(Option<u64>, u64, Option<u64>)>().prop_map(|(ttl_ms, delay_ms, at)| Timing {
            ttl_ms,
            delay_ms,
            deliver_at: at.map(WallTime),
        });
    let run = ((name(), name()), 0_u32..4, any::<(u64, bool, u8)>(), timing).prop_map(
        |((exchange, routing_key), count, (bytes, mandatory, priority), timing)| PublishRun {
            exchange,
            routing_key,
            priority,
            count,
            bytes,
            mandatory,
            timing,
            options: Default::default(),
        },
    );
    let digests = || vec(any::<u64>(), 0..5);
    let producer = (any::<(u128, u32, u64, u64)>(), digests(), digests()).prop_map(
        |((id, epoch, first_sequence, user), digests, former_digests)| ProducerSequence {
            id: ProducerId(id),
            epoch,
            first_sequence,
            digests,
            former_digests,
            user: UserId(user),
        },
    );
    let runs = vec(run, 0..4);
    let by = (of(producer), of(request()), any::<u64>().prop_map(UserId));
    let taken = prop_oneof![
        message_at().prop_map(Taken::Letter),
        message_at().prop_map(Taken::Message)
    ];
    let hashes = (
        vec(of(key_hash()), 0..4),
        vec(of(deduplication_hash()), 0..4),
    )
        .boxed();
    (name(), by, any::<bool>(), runs, of(taken), hashes).prop_flat_map(
        |(
            namespace,
            (producer, request, publisher),
            atomic,
            runs,
            takes,
            (keys, deduplication_ids),
        )| {
            let count: u32 = runs.iter().map(|run| run.count).sum();
            let publish = Publish {
                namespace,
                producer,
                publisher,
                atomic,
                runs,
                takes,
                request,
                keys,
                deduplication_ids,
            };
            (Just(publish), vec(vec(any::<u8>(), 0..40), count as usize))
        },
    )
}

fn settle() -> impl Strategy<Value = Settle> {
    let kind = prop_oneof![
        Just(SettleKind::Ack),
        any::<Option<u64>>().prop_map(|delay_ms| SettleKind::Nack { delay_ms }),
        Just(SettleKind::Reject),
        any::<u64>().prop_map(|delay_ms| SettleKind::Release { delay_ms }),
        any::<u64>().prop_map(|lease_ms| SettleKind::Extend { lease_ms }),
    ];
    let range = (any::<(u64, u64, u32, u64, Option<u16>)>(), kind).prop_map(
        |((queue, offset, count, fence, reason), kind)| SettleRange {
            queue: QueueId(queue),
            first_offset: Offset(offset),
            count,
            first_fence: Fence(fence),
            kind,
            reason,
        },
    );
    let owner = proptest::option::of(owner());
    (vec(range, 0..5), vec(name(), 0..3), owner).prop_map(|(ranges, reasons, owner)| Settle {
        session: (ranges.len() % 2 == 0).then_some(SessionId(7)),
        owner,
        ranges,
        reasons,
    })
}

/// Any command that holds no messages.
pub(crate) fn command() -> BoxedStrategy<Command> {
    prop_oneof![
        topology().boxed(),
        routing().boxed(),
        letters::command().boxed(),
        labels::command().boxed(),
        policies::command(),
        streams::command().boxed(),
        redis::command().boxed(),
        kafka::command(),
        compaction::command(),
        transactional::command(),
        statuses::command().prop_union(schedules::command()).boxed(),
        consuming().boxed(),
        cluster().boxed(),
        users::command().boxed(),
    ]
    .boxed()
}

fn exchange_type() -> impl Strategy<Value = ExchangeType> {
    proptest::sample::select(ExchangeType::ALL)
}

fn exchange_settings() -> impl Strategy<Value = ExchangeSettings> {
    (exchange_type(), of(name()), any::<[bool; 2]>()).prop_map(
        |(kind, alternate_exchange, [auto_delete, rabbitmq_rules])| ExchangeSettings {
            kind,
            alternate_exchange,
            auto_delete,
            rabbitmq_rules,
        },
    )
}

fn rule() -> impl Strategy<Value = BindingRule> {
    let value = of(vec(any::<u8>(), 0..9));
    let header = (name(), value).prop_map(|(name, value)| HeaderMatch { name, value });
    let parts = (name(), vec(header, 0..3), any::<bool>(), of(name()));
    parts.prop_map(|(key, headers, any, filter)| BindingRule {
        key,
        headers,
        any,
        filter: filter.map(|text| Filter::new(text, crate::samples::filters::condition()).into()),
    })
}

fn binding() -> impl Strategy<Value = Binding> {
    let to = prop_oneof![
        name().prop_map(Destination::Queue),
        name().prop_map(Destination::Exchange),
    ];
    (name(), to, rule()).prop_map(|(exchange, to, rule)| Binding { exchange, to, rule })
}

fn routing() -> impl Strategy<Value = Command> {
    let names = || (name(), name());
    prop_oneof![
        (names(), exchange_settings()).prop_map(|((namespace, exchange), settings)| {
            Command::CreateExchange(CreateExchange {
                namespace,
                exchange,
                settings,
            })
        }),
        (names(), of(name())).prop_map(|((namespace, exchange), alternate_exchange)| {
            Command::UpdateExchange(UpdateExchange {
                namespace,
                exchange,
                alternate_exchange,
            })
        }),
        (names(), any::<[bool; 2]>()).prop_map(
            |((namespace, exchange), [with_bindings, with_sources])| {
                Command::DeleteExchange(DeleteExchange {
                    namespace,
                    exchange,
                    with_bindings,
                    with_sources,
                })
            }
        ),
        (name(), binding()).prop_map(|(namespace, binding)| {
            Command::CreateBinding(CreateBinding { namespace, binding })
        }),
        (name(), binding()).prop_map(|(namespace, binding)| {
            Command::DeleteBinding(DeleteBinding { namespace, binding })
        }),
        (names(), binding(), vec(name(), 0..3), any::<bool>()).prop_map(
            |((namespace, key_prefix), Binding { exchange, to, rule }, expected_keys, adds)| {
                Command::ReplaceBindings(ReplaceBindings {
                    namespace,
                    exchange,
                    to,
                    key_prefix,
                    expected_keys,
                    rule: adds.then_some(rule),
                    labels: Labels::default(),
                })
            }
        ),
    ]
}

fn past() -> impl Strategy<Value = Option<ProducerPast>> {
    of(prop_oneof![
        Just(ProducerPast::New),
        Just(ProducerPast::Known)
    ])
}

fn topology() -> impl Strategy<Value = Command> {
    let names = || (name(), name());
    prop_oneof![
        name().prop_map(|namespace| Command::CreateNamespace(CreateNamespace { namespace })),
        name().prop_map(|namespace| Command::DeleteNamespace(DeleteNamespace { namespace })),
        (names(), settings()).prop_map(|((namespace, queue), settings)| {
            Command::CreateQueue(CreateQueue {
                namespace,
                queue,
                settings,
            })
        }),
        (names(), settings()).prop_map(|((namespace, queue), settings)| {
            Command::NoteDeclaration(CreateQueue {
                namespace,
                queue,
                settings,
            })
        }),
        (names(), changes(), any::<Option<u64>>()).prop_map(
            |((namespace, queue), changes, revision)| {
                Command::UpdateQueue(UpdateQueue {
                    namespace,
                    queue,
                    changes,
                    revision,
                })
            }
        ),
        (names(), any::<[bool; 3]>()).prop_map(
            |((namespace, queue), [if_empty, if_unused, ignores_leased])| {
                Command::DeleteQueue(DeleteQueue {
                    namespace,
                    queue,
                    if_empty,
                    if_unused,
                    ignores_leased,
                })
            }
        ),
        (names(), any::<[bool; 3]>(), of(any::<(u64, u64)>())).prop_map(
            |((namespace, queue), [include_delayed, include_parked, include_leased], rest)| {
                let rest = rest.map(|(queue, below)| PurgeRest {
                    queue: QueueId(queue),
                    below: Offset(below),
                });
                Command::PurgeQueue(PurgeQueue {
                    namespace,
                    queue,
                    include_delayed,
                    include_parked,
                    include_leased,
                    rest,
                })
            }
        ),
        (name(), of(name()), any::<(u128, u64, bool)>(), past()).prop_map(
            |(namespace, name, by, expected)| {
                let (id, user, may_take_over) = by;
                Command::OpenProducer(OpenProducer {
                    namespace,
                    name,
                    fresh_id: ProducerId(id),
                    expected,
                    user: UserId(user),
                    may_take_over,
                })
            }
        ),
        names().prop_map(|(namespace, name)| {
            Command::DeleteProducer(DeleteProducer { namespace, name })
        }),
    ]
}

fn mode() -> impl Strategy<Value = SessionMode> {
    any::<[bool; 4]>().prop_map(|[bound, plain_turns, sole, passive]| SessionMode {
        bound,
        plain_turns,
        sole,
        passive,
        key: None,
    })
}

fn consuming() -> impl Strategy<Value = Command> {
    let session = || any::<u128>().prop_map(SessionId);
    let key_prefetch = || prop_oneof![0_u32..3, any::<u32>()].boxed();
    let receive = (
        name(),
        name(),
        (any::<u32>(), any::<Option<u64>>(), key_prefetch()),
        vec(any::<u8>(), 0..130),
        client(),
        name(),
    );
    let declaration = (settings(), labels::labels())
        .prop_map(|(settings, labels)| Box::new(QueueDeclaration { settings, labels }));
    let attach = (
        name(),
        name(),
        session(),
        owner(),
        any::<(u32, Option<u64>, Option<u64>, i32, bool, u64)>(),
        client(),
        name(),
        (key_prefetch(), mode(), of(declaration), of(session())).boxed(),
    );
    prop_oneof![
        receive.prop_map(
            |(
                namespace,
                queue,
                (max_messages, lease_ms, key_prefetch),
                attempt,
                client,
                consumer_name,
            )| {
                Command::Receive(Receive {
                    namespace,
                    queue,
                    max_messages,
                    lease_ms,
                    attempt,
                    client,
                    consumer_name,
                    key_prefetch,
                    offsets: Vec::new(),
                })
            }
        ),
        attach.prop_map(
            |(namespace, queue, session, owner, numbers, client, consumer_name, more)| {
                let (key_prefetch, mode, declaration, queue_owner) = more;
                let (prefetch, prefetch_bytes, lease_ms, priority, exclusive, user) = numbers;
                Command::AttachConsumer(AttachConsumer {
                    namespace,
                    queue,
                    session,
                    owner,
                    prefetch,
                    prefetch_bytes,
                    lease_ms,
                    priority,
                    client,
                    exclusive,
                    user: UserId(user),
                    consumer_name,
                    key_prefetch,
                    mode,
                    declaration,
                    queue_owner,
                })
            }
        ),
        (session(), owner(), any::<(u32, Option<u64>, bool)>()).prop_map(
            |(session, owner, most)| {
                let (prefetch, prefetch_bytes, passive) = most;
                Command::SetPrefetch(SetPrefetch {
                    session,
                    owner,
                    prefetch,
                    prefetch_bytes,
                    passive,
                })
            }
        ),
        (session(), owner(), any::<(bool, bool)>()).prop_map(|(session, owner, how)| {
            let (release, in_order) = how;
            Command::DetachConsumer(DetachConsumer {
                session,
                owner,
                release,
                in_order,
            })
        }),
        (
            session(),
            owner(),
            proptest::collection::vec(any::<u64>().prop_map(Offset), 0..3)
        )
            .prop_map(|(session, owner, offsets)| Command::Fetch(Fetch {
                session,
                owner,
                offsets
            })),
        settle().prop_map(Command::Settle),
    ]
}

fn cluster() -> impl Strategy<Value = Command> {
    prop_oneof![
        any::<(u128, u64)>().prop_map(|(cluster_id, hash_seed)| {
            Command::Bootstrap(Bootstrap {
                cluster_id,
                hash_seed,
            })
        }),
        any::<u32>().prop_map(|version| Command::SetVersion(SetVersion { version })),
        any::<(u64, u64)>().prop_map(|(node, boot)| {
            Command::NodeBooted(NodeBooted {
                node: NodeId(node),
                boot: BootId(boot),
            })
        }),
        any::<(u64, u64)>().prop_map(|(node, boot)| {
            Command::SessionsLost(SessionsLost {
                node: NodeId(node),
                boot: BootId(boot),
            })
        }),
        any::<(u64, u128)>().prop_map(|(node, disk)| {
            Command::AdmitNode(AdmitNode {
                node: NodeId(node),
                disk: DiskId(disk),
            })
        }),
        any::<u64>().prop_map(|node| Command::RetireNode(RetireNode { node: NodeId(node) })),
        prop_oneof![tls::command(), archive::command(), shards::command()],
    ]
}
