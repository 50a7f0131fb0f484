//! A closed node with something for each call to work on, and its users.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use bytes::Bytes;
use prost_types::FileDescriptorSet;
use ticketrail_proto::v1::consumer_service_client::ConsumerServiceClient;
use ticketrail_proto::v1::dead_letter_service_client::DeadLetterServiceClient;
use ticketrail_proto::v1::publisher_service_client::PublisherServiceClient;
use ticketrail_proto::v1::schedule_service_client::ScheduleServiceClient;
use ticketrail_proto::v1::stream_service_client::StreamServiceClient;
use ticketrail_proto::v1::topology_service_client::TopologyServiceClient;
use ticketrail_proto::v1::user_service_client::UserServiceClient;
use ticketrail_proto::v1::*;
use ticketrail_proto::{PUBLIC_DESCRIPTORS, SHARD_METADATA};
use tonic::metadata::AsciiMetadataValue;
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Channel;
use tonic::{Request, Status};

use crate::support::{Cluster, PATIENCE, item, seconds};

/// Not `default`, so that a check which forgets the request's namespace fails.
pub(super) const NAMESPACE: &str = "bank";

/// A message of this name that is empty but for [`NAMESPACE`], if it has such a field.
pub(super) fn in_namespace<M: prost::Message + Default>(name: &str) -> M {
    static FILES: LazyLock<FileDescriptorSet> =
        LazyLock::new(|| prost::Message::decode(PUBLIC_DESCRIPTORS).unwrap());
    let messages = FILES.file.iter().flat_map(|file| &file.message_type);
    let mut fields = messages
        .filter(|one| one.name() == name)
        .flat_map(|one| &one.field);
    let mut bytes = Vec::new();
    if let Some(field) = fields.find(|field| field.name() == "namespace") {
        prost::encoding::string::encode(
            field.number().unsigned_abs(),
            &NAMESPACE.to_owned(),
            &mut bytes,
        );
    }
    M::decode(&bytes[..]).unwrap()
}

/// A request in [`NAMESPACE`] with these fields, and the others left out.
macro_rules! with {
    ($kind:ident { $($field:ident: $value:expr),* }) => {{
        #[allow(clippy::needless_update, clippy::useless_conversion)]
        let request = $kind { $($field: $value.into(),)* ..$crate::rights_table::shop::in_namespace(stringify!($kind)) };
        request
    }};
}
pub(super) use with;

/// A caller. All that the calls name is in [`NAMESPACE`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Who {
    /// Has these rights on all names there.
    With(Vec<Right>),
    /// Has all rights there, on names that no call uses.
    OnOtherNames,
    /// Has all rights on all names of the namespace `default`.
    InAnotherNamespace,
    /// Has no login, and no right.
    Anonymous,
}

pub(super) fn rights_on_names() -> Vec<Right> {
    Right::all().filter(|one| !one.is_cluster_wide()).collect()
}

/// The metadata of each call.
#[derive(Clone, Debug, Default)]
pub(super) struct Token {
    authorization: Option<AsciiMetadataValue>,
    shard: Option<AsciiMetadataValue>,
}

impl Interceptor for Token {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let Self {
            authorization,
            shard,
        } = self.clone();
        for (key, value) in [("authorization", authorization), (SHARD_METADATA, shard)] {
            if let Some(value) = value {
                request.metadata_mut().insert(key, value);
            }
        }
        Ok(request)
    }
}

pub(super) type Connection = InterceptedService<Channel, Token>;

/// A caller's connection, and the ids that requests need.
#[derive(Clone)]
pub(super) struct Scene {
    pub(super) connection: Connection,
    /// A ready message of `orders`.
    pub(super) message: MessageReference,
    /// The id of a dead letter in `dead`.
    pub(super) letter_id: u64,
    /// A redrive of `archive`.
    pub(super) job_id: u64,
    /// Of the user `spare`.
    pub(super) secret_id: String,
    /// Of a delivery of `orders` to this caller, where the line asks for one.
    pub(super) receipt: Bytes,
}

pub(super) struct Shop {
    _nodes: (Cluster, Option<Cluster>),
    direct: Channel,
    /// To a node of another shard, which the callers then use.
    relay: Option<Channel>,
    /// The builder's. It is none of the callers, so what it makes is nobody's own.
    scene: Scene,
    users: BTreeMap<Who, Token>,
}

impl Shop {
    pub(super) async fn open(is_relayed: bool) -> Self {
        let cluster = Cluster::start(1).await;
        let relay = match is_relayed {
            true => Some(cluster.add_shard("relay").await),
            false => None,
        };
        let anonymous = Connection::new(cluster.channel(0), Token::default());
        let admin = permissions(&Who::With(vec![Right::Admin]));
        let builder = create_user(&anonymous, "builder", admin).await;
        let builder = Connection::new(cluster.channel(0), builder);
        let mut users = UserServiceClient::new(builder.clone());
        let close = with!(DeleteUserRequest { name: "anonymous" });
        users.delete_user(close).await.unwrap();
        let mut shop = Self {
            direct: cluster.channel(0),
            relay: relay.as_ref().map(|it| it.channel(0)),
            _nodes: (cluster, relay),
            scene: Scene {
                connection: builder,
                message: MessageReference::default(),
                letter_id: 0,
                job_id: 0,
                secret_id: String::new(),
                receipt: Bytes::new(),
            },
            users: BTreeMap::from([(Who::Anonymous, Token::default())]),
        };
        shop.build_anew().await;
        shop
    }

    pub(super) async fn scene(&mut self, who: &Who, with_receipt: bool) -> Scene {
        if !self.users.contains_key(who) {
            let name = format!("caller {}", self.users.len());
            let builder = &self.scene.connection;
            let user = create_user(builder, &name, permissions(who)).await;
            self.users.insert(who.clone(), user);
        }
        let mut scene = self.scene.clone();
        let mut token = self.users[who].clone();
        scene.connection = Connection::new(self.direct.clone(), token.clone());
        if with_receipt {
            scene.receipt = self.lend_a_delivery(&scene.connection).await;
        }
        if let Some(relay) = self.relay.clone() {
            token.shard = Some(AsciiMetadataValue::from_static("main"));
            scene.connection = Connection::new(relay, token);
        }
        scene
    }

    /// Lets a user consume for as long as it takes to get one delivery. Nobody can use another's receipt, whatever his rights.
    async fn lend_a_delivery(&self, user: &Connection) -> Bytes {
        let me = async || {
            let mut users = UserServiceClient::new(user.clone());
            let answer = users.who_am_i(WhoAmIRequest {}).await.unwrap();
            answer.into_inner().user.unwrap()
        };
        let before = me().await;
        let mut builder = UserServiceClient::new(self.scene.connection.clone());
        let consume = [with!(Permission {
            right: Right::Consume,
            name: "orders"
        })];
        let give = with!(UpdateUserRequest {
            name: &before.name,
            allow: consume.clone()
        });
        builder.update_user(give).await.unwrap();
        let knows = async |count: usize| {
            let waiting = async { while me().await.permissions.len() != count {} };
            tokio::time::timeout(PATIENCE, waiting).await.unwrap();
        };
        knows(before.permissions.len() + 1).await;
        let receipt = receive_one(user).await.receipt;
        let take = with!(UpdateUserRequest {
            name: &before.name,
            disallow: consume
        });
        builder.update_user(take).await.unwrap();
        knows(before.permissions.len()).await;
        receipt
    }

    /// Removes what a call may have made or changed, and makes what the calls work on. What they make is called `new`.
    pub(super) async fn build_anew(&mut self) {
        self.clear().await;
        self.declare().await;
        let builder = &self.scene.connection;
        let mut publisher = PublisherServiceClient::new(builder.clone());
        let open = with!(OpenProducerRequest { name: "till" });
        publisher.open_producer(open).await.unwrap();
        let items = ["orders", "orders", "orders", "events"].map(|queue| item(queue, "a coffee"));
        let publish = with!(PublishRequest { items: items });
        let stored = publisher.publish(publish).await.unwrap().into_inner();
        let reject = with!(SettleItem {
            receipt: receive_one(builder).await.receipt,
            kind: SettleKind::Reject
        });
        let settle = with!(SettleRequest {
            queue: "orders",
            items: [reject]
        });
        let mut consumer = ConsumerServiceClient::new(builder.clone());
        consumer.settle(settle).await.unwrap();
        let redrive = with!(RedriveDeadLettersRequest { queue: "archive" });
        let mut letters = DeadLetterServiceClient::new(builder.clone());
        let job = letters.redrive_dead_letters(redrive).await.unwrap();
        let spare = with!(CreateUserRequest {
            name: "spare",
            secret: token()
        });
        let mut users = UserServiceClient::new(builder.clone());
        let spare = users.create_user(spare).await.unwrap().into_inner();

        self.scene.letter_id = stored.results[0].message_id;
        self.scene.message = MessageReference {
            offset: 2,
            message_id: stored.results[2].message_id,
        };
        self.scene.job_id = job.into_inner().job.unwrap().id;
        self.scene.secret_id = spare.user.unwrap().secrets.remove(0).id;
    }

    async fn clear(&self) {
        let builder = &self.scene.connection;
        let mut topology = TopologyServiceClient::new(builder.clone());
        let mut users = UserServiceClient::new(builder.clone());
        let mut schedules = ScheduleServiceClient::new(builder.clone());
        let delete = with!(DeleteScheduleRequest { name: "new" });
        is_gone(schedules.delete_schedule(delete).await);
        for name in ["orders", "dead", "archive", "events", "new"] {
            let delete = with!(DeleteQueueRequest { name: name });
            is_gone(topology.delete_queue(delete).await);
        }
        // `shop` may be the alternate exchange of `new`.
        for name in ["new", "shop"] {
            let delete = with!(DeleteExchangeRequest {
                name: name,
                with_bindings: true
            });
            is_gone(topology.delete_exchange(delete).await);
        }
        is_gone(
            topology
                .delete_namespace(with!(DeleteNamespaceRequest { name: "new" }))
                .await,
        );
        for name in ["spare", "new"] {
            is_gone(
                users
                    .delete_user(with!(DeleteUserRequest { name: name }))
                    .await,
            );
        }
        let mut publisher = PublisherServiceClient::new(builder.clone());
        is_gone(
            publisher
                .delete_producer(with!(DeleteProducerRequest { name: "new" }))
                .await,
        );
    }

    async fn declare(&self) {
        let builder = &self.scene.connection;
        let mut topology = TopologyServiceClient::new(builder.clone());
        for name in [NAMESPACE, "spare"] {
            let create = with!(CreateNamespaceRequest { name: name });
            topology.create_namespace(create).await.unwrap();
        }
        let stream = with!(QueueSettings {
            kind: QueueKind::Stream,
            keep_forever: true
        });
        let queues = [
            with!(DeclaredQueue { name: "archive" }),
            with!(DeclaredQueue { name: "dead" }),
            with!(DeclaredQueue {
                name: "orders",
                settings: dead_letters_to("dead")
            }),
            with!(DeclaredQueue {
                name: "events",
                settings: stream
            }),
        ];
        let all = with!(Topology {
            queues: queues,
            exchanges: [with!(DeclaredExchange {
                name: "shop",
                settings: fanout()
            })],
            bindings: [binding_to("orders")],
            schedules: [with!(DeclaredSchedule {
                name: "nightly",
                settings: nightly()
            })]
        });
        let apply = with!(ApplyTopologyRequest { topology: all });
        topology.apply_topology(apply).await.unwrap();
        let group = with!(CreateGroupRequest {
            stream: "events",
            name: "billing",
            start: earliest()
        });
        let mut streams = StreamServiceClient::new(builder.clone());
        streams.create_group(group).await.unwrap();
    }
}

pub(super) fn token() -> NewSecret {
    with!(NewSecret {
        kind: new_secret::Kind::Token(true)
    })
}

pub(super) fn nightly() -> ScheduleSettings {
    with!(ScheduleSettings {
        every: seconds(86_400),
        routing_key: "archive"
    })
}

pub(super) fn fanout() -> ExchangeSettings {
    with!(ExchangeSettings {
        r#type: ExchangeType::Fanout
    })
}

pub(super) fn binding_to(queue: &str) -> Binding {
    with!(Binding {
        exchange: "shop",
        destination: binding::Destination::Queue(queue.to_owned())
    })
}

pub(super) fn target(queue: &str) -> DeadLetterTarget {
    with!(DeadLetterTarget {
        routing_key: queue.to_owned()
    })
}

pub(super) fn dead_letters_to(queue: &str) -> QueueSettings {
    with!(QueueSettings {
        dead_letter: target(queue)
    })
}

pub(super) fn earliest() -> StreamPosition {
    with!(StreamPosition {
        kind: stream_position::Kind::Earliest(true)
    })
}

fn permissions(who: &Who) -> Vec<Permission> {
    let (rights, namespace, name) = match who {
        Who::With(rights) => (rights.clone(), NAMESPACE, "*"),
        Who::OnOtherNames => (rights_on_names(), NAMESPACE, "other*"),
        Who::InAnotherNamespace => (rights_on_names(), "default", "*"),
        Who::Anonymous => (Vec::new(), "", ""),
    };
    let one = |right: Right| match right {
        Right::Admin | Right::Backup | Right::Audit | Right::Impersonate => with!(Permission {
            right: right,
            namespace: ""
        }),
        _ => with!(Permission {
            right: right,
            namespace: namespace,
            name: name
        }),
    };
    rights.into_iter().map(one).collect()
}

/// Makes a user, and returns its login.
async fn create_user(by: &Connection, name: &str, permissions: Vec<Permission>) -> Token {
    let create = with!(CreateUserRequest {
        name: name,
        permissions: permissions,
        secret: token()
    });
    let mut users = UserServiceClient::new(by.clone());
    let token = users.create_user(create).await.unwrap().into_inner().token;
    let value = format!("Bearer {token}").parse().unwrap();
    Token {
        authorization: Some(value),
        shard: None,
    }
}

async fn receive_one(user: &Connection) -> Delivery {
    let receive = with!(ReceiveRequest {
        queue: "orders",
        max_messages: 1_u32
    });
    let mut consumer = ConsumerServiceClient::new(user.clone());
    let answer = consumer.receive(receive).await.unwrap();
    answer.into_inner().deliveries.remove(0)
}

#[track_caller]
fn is_gone<T>(deleted: Result<T, Status>) {
    if let Err(status) = deleted {
        assert_eq!(status.code(), tonic::Code::NotFound, "{status}");
    }
}
