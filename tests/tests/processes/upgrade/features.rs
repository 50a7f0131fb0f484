//! Each command and setting that came after the first release, as a client asks for it. A cluster that is being upgraded refuses by name
//! what its oldest node does not know, and takes all the rest.

use std::collections::BTreeMap;

use prost_types::{FieldMask, Timestamp};
use ticketrail_core::STATE_VERSION;
use ticketrail_proto::checklist;
use ticketrail_proto::v1::*;
use ticketrail_tests::cluster::consumer::{open, receive, settle_items};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Clients, Cluster, Consumer, NodeId, Refused, duration, secs};
use tonic::Status;

/// Asks a node for everything, in a cluster whose state has this version.
pub(crate) async fn ask_for_each(cluster: &Cluster, node: NodeId, version: u32) {
    let name = format!("node {node} at version {version}");
    cluster.queue(&name).create().await;
    let mut asking = Asking {
        clients: cluster.on(node),
        name,
        version,
    };
    asking.exchanges().await;
    asking.labels().await;
    asking.overflows().await;
    asking.messages().await;
    asking.consumers().await;
    asking.operations().await;
    asking.single_messages().await;
    asking.settings(cluster).await;
    asking.streams().await;
    asking.keys().await;
    asking.transactions().await;
    asking.open_transactions().await;
    asking.tls_policy().await;
    asking.archive().await;
    asking.shards().await;
    asking.users().await;
    asking.quotas().await;
    asking.statuses().await;
    asking.schedules().await;
    asking.policies().await;
}

struct Asking {
    clients: Clients,
    /// Of a queue, and of whatever else is made.
    name: String,
    version: u32,
}

/// A request with these fields, and the others left out.
macro_rules! with {
    ($kind:ident { $($field:ident: $value:expr),* }) => {{
        #[allow(clippy::needless_update, reason = "some requests have no other fields")]
        let request = $kind { $($field: $value.into(),)* ..$kind::default() };
        request
    }};
}

// After the macro, which they use.
mod keys;
mod policies;
mod statuses;
mod streams;
mod users;

impl Asking {
    /// Holds the answer to something that came with version `since`, and is called `field`.
    #[track_caller]
    fn expect<T>(&self, since: u32, field: &str, answer: Result<T, Status>) {
        let refused = answer.err().map(|status| Refused::from(&status));
        if since <= self.version {
            return assert_eq!(refused, None, "{field}, {}", self.name);
        }
        let refused = refused.unwrap_or_else(|| panic!("{} took {field}", self.name));
        let named = refused
            .metadata
            .get("field")
            .is_some_and(|said| said.ends_with(field));
        assert!(refused.reason == "NOT_YET" && named, "{field}: {refused}");
    }

    async fn exchanges(&mut self) {
        let mut topology = self.clients.topology.clone();
        for kind in ExchangeType::all() {
            let (since, field) = match kind {
                ExchangeType::Unspecified
                | ExchangeType::Direct
                | ExchangeType::Fanout
                | ExchangeType::Topic
                | ExchangeType::Headers => (2, "an exchange"),
            };
            let name = format!("{} {kind:?}", self.name);
            let settings = with!(ExchangeSettings { r#type: kind });
            let create = with!(CreateExchangeRequest {
                name: &name,
                settings: settings.clone()
            });
            self.expect(since, field, topology.create_exchange(create).await);
            let exchanges = [DeclaredExchange {
                name: name + " declared",
                settings: Some(settings),
                ..DeclaredExchange::default()
            }];
            let apply = with!(ApplyTopologyRequest {
                topology: with!(Topology {
                    exchanges: exchanges
                })
            });
            self.expect(since, field, topology.apply_topology(apply).await);
        }
        let exchange = format!("{} Fanout", self.name);
        let destination = binding::Destination::Queue(self.name.clone());
        let binding = with!(Binding {
            exchange: &exchange,
            destination: destination
        });
        let create = with!(CreateBindingRequest {
            binding: binding.clone()
        });
        self.expect(2, "a binding", topology.create_binding(create).await);
        let filtered = Binding {
            filter: "never".to_owned(),
            ..binding.clone()
        };
        let created = topology.create_binding(with!(CreateBindingRequest {
            binding: filtered.clone()
        }));
        self.expect(5, "a binding with a filter", created.await);
        let deleted = topology.delete_binding(with!(DeleteBindingRequest { binding: filtered }));
        self.expect(5, "a binding with a filter", deleted.await);
        let routed = PublishItem {
            exchange: exchange.clone(),
            ..item("", "routed")
        };
        let answer = self.clients.publisher.publish(batch(vec![routed])).await;
        self.expect(2, "exchange", answer);
        let delete = with!(DeleteBindingRequest { binding: binding });
        self.expect(2, "a binding", topology.delete_binding(delete).await);
        let delete = with!(DeleteExchangeRequest { name: exchange });
        self.expect(2, "an exchange", topology.delete_exchange(delete).await);
    }

    async fn labels(&mut self) {
        let mut topology = self.clients.topology.clone();
        let labels = BTreeMap::from([("team".to_owned(), "billing".to_owned())]);
        let name = format!("{} labelled", self.name);
        let update = with!(UpdateLabelsRequest {
            subject: update_labels_request::Subject::Queue(self.name.clone()),
            set: labels.clone()
        });
        self.expect(3, "labels", topology.update_labels(update).await);
        let create = CreateNamespaceRequest {
            name: name.clone(),
            labels: labels.clone(),
        };
        self.expect(3, "labels", topology.create_namespace(create).await);
        let create = with!(CreateQueueRequest {
            name: &name,
            labels: labels.clone()
        });
        self.expect(3, "labels", topology.create_queue(create).await);
        let fanout = with!(ExchangeSettings {
            r#type: ExchangeType::Fanout
        });
        let create = with!(CreateExchangeRequest {
            name: &name,
            settings: fanout,
            labels: labels.clone()
        });
        self.expect(3, "labels", topology.create_exchange(create).await);
        let binding = with!(Binding {
            exchange: &name,
            destination: binding::Destination::Queue(name.clone()),
            labels: labels.clone()
        });
        let create = with!(CreateBindingRequest { binding: binding });
        self.expect(3, "labels", topology.create_binding(create).await);
        let queues = [with!(DeclaredQueue {
            name: name + " declared",
            labels: labels
        })];
        let apply = with!(ApplyTopologyRequest {
            topology: with!(Topology { queues: queues })
        });
        self.expect(3, "labels", topology.apply_topology(apply).await);
    }

    async fn overflows(&mut self) {
        for kind in (1..).map_while(|number| OverflowPolicy::try_from(number).ok()) {
            // A policy comes with a limit, which is named first where both are of one version.
            let (since, field) = match kind {
                OverflowPolicy::Unspecified
                | OverflowPolicy::RejectPublish
                | OverflowPolicy::DropHead
                | OverflowPolicy::DeadLetterHead => (2, "max_messages"),
            };
            let target = with!(DeadLetterTarget {
                routing_key: self.name.clone()
            });
            let settings = with!(QueueSettings {
                max_messages: 5,
                overflow: kind,
                dead_letter: target
            });
            let create = with!(CreateQueueRequest {
                name: format!("{} {kind:?}", self.name),
                settings: settings
            });
            let answer = self.clients.topology.create_queue(create).await;
            self.expect(since, field, answer);
        }
    }

    async fn messages(&mut self) {
        let mut publisher = self.clients.publisher.clone();
        let hour = duration(secs(3_600));
        let extra = with!(ExtraProperties { app_id: "shop" });
        for (since, field, properties) in [
            (
                1,
                "content_type",
                with!(Properties {
                    content_type: "text/plain"
                }),
            ),
            (2, "priority", with!(Properties { priority: 9 })),
            (
                4,
                "extra",
                with!(Properties {
                    extra: Box::new(extra)
                }),
            ),
            (2, "ttl", with!(Properties { ttl: hour })),
            (2, "delay", with!(Properties { delay: hour })),
            (
                2,
                "deliver_at",
                with!(Properties {
                    deliver_at: with!(Timestamp { seconds: 1 })
                }),
            ),
        ] {
            let mut last = item(&self.name, field);
            last.message.as_mut().unwrap().properties = Some(properties);
            let request = batch(vec![item(&self.name, "plain"), last]);
            self.expect(since, field, publisher.publish(request).await);
        }
        let named = with!(PublishRequest {
            request_id: &self.name,
            items: [item(&self.name, "named")]
        });
        self.expect(2, "request_id", publisher.publish(named).await);
        let open = with!(OpenProducerRequest {
            name: &self.name,
            expected: ProducerExpectation::New
        });
        self.expect(2, "expected", publisher.open_producer(open).await);
        let delete = with!(DeleteProducerRequest { name: &self.name });
        self.expect(
            2,
            "producer's name",
            publisher.delete_producer(delete).await,
        );
        let cancel = with!(CancelDelayedRequest {
            queue: &self.name,
            message_ids: [1]
        });
        self.expect(
            2,
            "the end of a delay",
            publisher.cancel_delayed(cancel).await,
        );
    }

    async fn consumers(&mut self) {
        let held = receive(&self.clients, &self.name, 1)
            .await
            .unwrap()
            .remove(0);
        let later = with!(SettleItem {
            receipt: held.receipt,
            kind: SettleKind::Release,
            delay: duration(secs(60))
        });
        self.expect(
            2,
            "delay",
            settle_items(&self.clients, &self.name, vec![later]).await,
        );
        for (since, field, open) in [
            (
                2,
                "consumer_priority",
                ConsumeOpen {
                    consumer_priority: Some(1),
                    ..open(&self.name)
                },
            ),
            (
                2,
                "prefetch_bytes",
                ConsumeOpen {
                    prefetch_bytes: Some(9_000),
                    ..open(&self.name)
                },
            ),
            (2, "exclusive", with!(ConsumeOpen { exclusive: true })),
        ] {
            self.expect(since, field, Consumer::open(&self.clients, open).await);
        }
    }

    async fn operations(&mut self) {
        let Clients {
            mut admin,
            mut dead_letters,
            ..
        } = self.clients.clone();
        let end = with!(EndLeasesRequest {
            queue: &self.name,
            holder: end_leases_request::Holder::Everybody(true)
        });
        self.expect(2, "leases", admin.end_leases(end).await);
        let redrive = with!(RedriveDeadLettersRequest { queue: &self.name });
        self.expect(
            2,
            "dead letters",
            dead_letters.redrive_dead_letters(redrive).await,
        );
        let delete = with!(DeleteDeadLettersRequest { queue: &self.name });
        self.expect(
            2,
            "dead letters",
            dead_letters.delete_dead_letters(delete).await,
        );
        let delete = with!(DeleteDeadLettersRequest {
            queue: &self.name,
            filter: with!(MessageFilter { offsets: [0] })
        });
        self.expect(3, "offsets", dead_letters.delete_dead_letters(delete).await);
        for (field, filter) in [
            (
                "failure_kinds",
                with!(MessageFilter {
                    failure_kinds: [FailureKind::Nacked as i32]
                }),
            ),
            (
                "failure_reason",
                with!(MessageFilter {
                    failure_reason: String::new()
                }),
            ),
            (
                "source_group",
                with!(MessageFilter {
                    source_queue: "events",
                    source_group: "billing"
                }),
            ),
            (
                "failure_pattern",
                with!(MessageFilter {
                    failure_pattern: String::new()
                }),
            ),
        ] {
            let delete = with!(DeleteDeadLettersRequest {
                queue: &self.name,
                filter: filter
            });
            self.expect(3, field, dead_letters.delete_dead_letters(delete).await);
        }
        // A node answers it without the log.
        let list = with!(ListConsumersRequest { queue: &self.name });
        let listed = self.clients.consumer.list_consumers(list).await;
        self.expect(1, "consumers", listed);
        let close = with!(CloseConnectionRequest {
            address: "127.0.0.1:1"
        });
        let closed = self.clients.cluster.close_connection(close).await;
        self.expect(1, "closing a connection", closed);
        let caps = self.clients.cluster.list_caps(ListCapsRequest {}).await;
        self.expect(1, "the caps", caps);
    }

    async fn single_messages(&mut self) {
        let mut messages = self.clients.messages.clone();
        let queue = format!("{} single", self.name);
        let create = with!(CreateQueueRequest { name: &queue });
        self.clients.topology.create_queue(create).await.unwrap();
        let request = batch(vec![item(&queue, "needle"); 3]);
        self.clients.publisher.publish(request).await.unwrap();
        // What only reads needs no new version.
        let search = with!(SearchMessagesRequest {
            queue: &queue,
            text: "needle"
        });
        let found = messages.search_messages(search).await.unwrap().into_inner();
        let at = |nth: usize| {
            let found = found.matches[nth].message.as_ref().unwrap();
            MessageReference {
                offset: found.offset,
                message_id: found.message_id,
            }
        };
        let events = with!(ListMessageEventsRequest {
            message_id: at(0).message_id
        });
        self.expect(1, "events", messages.list_message_events(events).await);
        let delete = with!(DeleteMessagesRequest {
            queue: &queue,
            messages: [at(0)]
        });
        self.expect(
            3,
            "deleting a message",
            messages.delete_messages(delete).await,
        );
        let request = with!(MoveMessagesRequest {
            queue: &queue,
            messages: [at(1)],
            to_queue: &self.name
        });
        self.expect(3, "moving a message", messages.move_messages(request).await);
        let replace = with!(ReplaceMessageRequest {
            queue: &queue,
            old: at(2),
            message: Message::default()
        });
        self.expect(
            3,
            "replacing a message",
            messages.replace_message(replace).await,
        );
    }

    async fn open_transactions(&mut self) {
        let mut transactions = self.clients.transactions.clone();
        // What only reads needs no new version.
        let listed = transactions
            .list_transactions(ListTransactionsRequest::default())
            .await;
        self.expect(1, "listing transactions", listed);
        let abort = with!(AbortTransactionRequest {
            transactional_id: &self.name,
            began_index: 1_u64
        });
        let answer = match transactions.abort_transaction(abort).await {
            // An upgraded cluster has looked for it.
            Err(status) if Refused::from(&status).reason == "TRANSACTION_NOT_OPEN" => Ok(()),
            answer => answer.map(drop),
        };
        self.expect(5, "aborting a transaction", answer);
    }

    /// The nodes have no bucket, so an upgraded cluster refuses it for another reason.
    async fn archive(&mut self) {
        let mut cluster = self.clients.cluster.clone();
        let for_no_bucket = |answer: Result<(), Status>| match answer {
            Err(status) if Refused::from(&status).reason == "ARCHIVE_NOT_READY" => Ok(()),
            answer => answer,
        };
        let enabled = cluster
            .enable_archive(with!(EnableArchiveRequest {
                url: "file:///no/such/folder"
            }))
            .await;
        self.expect(5, "an archive", for_no_bucket(enabled.map(drop)));
        let verified = cluster
            .verify_archive(VerifyArchiveRequest::default())
            .await;
        self.expect(1, "verifying no archive", for_no_bucket(verified.map(drop)));
        let disabled = cluster.disable_archive(DisableArchiveRequest {}).await;
        self.expect(1, "disabling no archive", disabled);
    }

    /// The nodes are no new shard, so an upgraded cluster refuses them for another reason.
    async fn shards(&mut self) {
        let mut cluster = self.clients.cluster.clone();
        let allowing = |reason: &str, answer: Result<(), Status>| match answer {
            Err(status) if Refused::from(&status).reason == reason => Ok(()),
            answer => answer,
        };
        let listed = cluster.list_shards(ListShardsRequest {}).await;
        let listed = listed.expect("any version lists its shards").into_inner();
        let peer = listed.shards[0].nodes[0].peer_address.clone();
        let created = cluster.create_shard(with!(CreateShardRequest {
            name: "events",
            peer_address: peer
        }));
        self.expect(
            5,
            "a shard",
            allowing("SHARD_NOT_READY", created.await.map(drop)),
        );
        let removed = cluster
            .remove_shard(with!(RemoveShardRequest { name: "events" }))
            .await;
        self.expect(
            1,
            "removing no shard",
            allowing("SHARD_NOT_FOUND", removed.map(drop)),
        );
        let placed = cluster.place_namespace(with!(PlaceNamespaceRequest {
            name: "default",
            shard: "main"
        }));
        self.expect(1, "a namespace of `main`", placed.await);
    }

    /// The one policy that nodes without certificates can take.
    async fn tls_policy(&mut self) {
        let allow = SetTlsPolicyRequest {
            policy: TlsPolicy::AllowPlain.into(),
        };
        let answer = self.clients.cluster.set_tls_policy(allow).await;
        self.expect(3, "a TLS policy", answer);
    }

    /// Each one in a new queue, and as a change of one that is there.
    async fn settings(&mut self, cluster: &Cluster) {
        let mut topology = self.clients.topology.clone();
        let hour = duration(secs(3_600));
        let at_once = with!(RetryBackoff {
            base: duration(secs(1)),
            first_at_once: true
        });
        let exchange = with!(DeadLetterTarget {
            exchange: "failures"
        });
        let released = [
            (
                1,
                "lease_duration",
                with!(QueueSettings {
                    lease_duration: hour
                }),
            ),
            (
                1,
                "max_deliveries",
                with!(QueueSettings { max_deliveries: 3 }),
            ),
            (2, "idle_expiry", with!(QueueSettings { idle_expiry: hour })),
            (
                2,
                "single_active_consumer",
                with!(QueueSettings {
                    single_active_consumer: true
                }),
            ),
            (2, "message_ttl", with!(QueueSettings { message_ttl: hour })),
            (2, "max_messages", with!(QueueSettings { max_messages: 5 })),
            (2, "max_bytes", with!(QueueSettings { max_bytes: 5_000 })),
            (
                2,
                "overflow",
                with!(QueueSettings {
                    overflow: OverflowPolicy::DropHead
                }),
            ),
            (
                2,
                "messages_per_second",
                with!(QueueSettings {
                    messages_per_second: 5.0
                }),
            ),
            (
                2,
                "on_reject",
                with!(QueueSettings {
                    on_reject: RejectPolicy::Park
                }),
            ),
            (
                2,
                "retry_backoff.first_at_once",
                with!(QueueSettings {
                    retry_backoff: at_once
                }),
            ),
            (
                2,
                "dead_letter.exchange",
                with!(QueueSettings {
                    dead_letter: exchange
                }),
            ),
            (
                3,
                "deduplication_window",
                with!(QueueSettings {
                    deduplication_window: hour
                }),
            ),
            (
                3,
                "deduplication",
                with!(QueueSettings {
                    deduplication: DeduplicationMode::UntilDone
                }),
            ),
            (
                3,
                "on_key_failure",
                with!(QueueSettings {
                    on_key_failure: KeyFailurePolicy::Hold
                }),
            ),
        ];
        // The others have the checklist's values.
        let is_released = |name: &str| {
            released
                .iter()
                .any(|(_, field, _)| field.split('.').next() == Some(name))
        };
        let mut new = checklist::settings();
        new.retain(|setting| !is_released(&setting.name));
        // No work queue can be changed to these: `streams` asks for them.
        new.retain(|setting| setting.alone.kind() != QueueKind::Stream);
        let new = new.iter().map(|setting| {
            let since = match setting.name.as_str() {
                "auto_delete" | "max_priority" | "rabbitmq_rules" | "keep_results"
                | "delivery_delay" | "no_isolation" => 4,
                // It is new in the next release.
                _ => STATE_VERSION,
            };
            (since, setting.name.as_str(), setting.alone.clone())
        });
        for (since, field, settings) in released.into_iter().chain(new) {
            let name = format!("{} {field}", self.name);
            let create = with!(CreateQueueRequest {
                name: format!("{name} new"),
                settings: settings.clone()
            });
            self.expect(since, field, topology.create_queue(create).await);
            // No update can change it.
            if field == "ignore_keys" {
                continue;
            }
            cluster.queue(&name).create().await;
            let paths = field.split('.').take(1).map(str::to_owned).collect();
            let update = with!(UpdateQueueRequest {
                name: name,
                settings: settings,
                update_mask: FieldMask { paths }
            });
            self.expect(since, field, topology.update_queue(update).await);
        }
    }
}
