//! `/api/bindings`: lists, adds and removes bindings. As in RabbitMQ, each queue has a binding from the default exchange, too.
//!
//! A binding's `properties_key` tells it from the others between its ends: its routing key, and after a `~` a hash of its arguments.

use http::HeaderValue;
use http::header::LOCATION;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use prost::Message as _;
use serde_json::{Value, json};
use ticketrail_broker::{Name, Namespace, Problem, Valid};
use ticketrail_core::ExchangeId;
use ticketrail_core::view::{BindingCursor, BindingFilter};
use ticketrail_gateway::http::RequestBody;
use ticketrail_proto::error::Reason;
use ticketrail_proto::public;
use ticketrail_proto::v1::{self, binding::Destination};
use ticketrail_rabbitmq::{binding_arguments, namespace_of, virtual_host_of};
use xxhash_rust::xxh3::xxh3_64;

use super::answer::{self, Answer};
use super::exchanges::exchange_of;
use super::fields::short;
use super::listing::Listing;
use super::request::{Cursor, Request, full_page, unless_deleted};
use crate::exception::Exception;
use crate::topology::{Binding, unless_missing};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');
const ORDER: &[&str] = &[
    "vhost",
    "source",
    "destination",
    "routing_key",
    "properties_key",
];

/// Chooses bindings. An end that is absent may be any.
#[derive(Default)]
pub(super) struct Ends {
    source: Option<String>,
    destination: Option<Destination>,
}

/// The place in a list of bindings, which begins with those of the default exchange.
struct Place {
    queues: Cursor,
    stored: BindingCursor,
}

impl Ends {
    /// The `kind` of a destination is `q` or `e`.
    pub(super) fn to(kind: &str, name: &str) -> Self {
        let destination = match kind {
            "q" => Destination::Queue(name.to_owned()),
            _ => Destination::ToExchange(exchange_of(name).to_owned()),
        };
        Self {
            source: None,
            destination: Some(destination),
        }
    }

    pub(super) fn of(self, source: &str) -> Self {
        let source = Some(exchange_of(source).to_owned());
        Self { source, ..self }
    }

    /// `None` if an end is the default exchange, which has no stored bindings.
    fn filter(&self) -> Option<BindingFilter<'_>> {
        Some(match (self.source.as_deref(), &self.destination) {
            (Some(""), _) => return None,
            (_, Some(Destination::ToExchange(name))) if name.is_empty() => return None,
            (_, Some(Destination::ToExchange(name))) => BindingFilter::ToExchange(name),
            (_, Some(Destination::Queue(name))) => BindingFilter::ToQueue(name),
            (Some(source), None) => BindingFilter::Of(source),
            (None, None) => BindingFilter::All,
        })
    }
}

impl Place {
    fn first() -> Self {
        Self {
            queues: Cursor::default(),
            stored: (ExchangeId(0), 0),
        }
    }
}

impl Request<'_> {
    pub(super) async fn bindings(
        &self,
        virtual_host: Option<&str>,
        ends: Ends,
    ) -> Result<Answer, Problem> {
        let mut listing = Listing::new(self).await?.ordered_by(ORDER);
        if let Some(name) = virtual_host {
            self.list_bindings(namespace_of(name), &ends, &mut listing)
                .await?;
        } else {
            for namespace in self.namespaces().await? {
                unless_deleted(self.list_bindings(&namespace, &ends, &mut listing).await)?;
            }
        }
        listing.finish(self).await
    }

    pub(super) async fn binding(
        &self,
        virtual_host: &str,
        ends: Ends,
        key: &str,
    ) -> Result<Answer, Problem> {
        let namespace = namespace_of(virtual_host);
        let found = self.existing_binding(namespace, &ends, key).await?;
        let described = describe(namespace, &found);
        Ok(answer::ok(&self.query.columns_of(described)))
    }

    pub(super) async fn bind(
        &self,
        virtual_host: &str,
        source: &str,
        kind: &str,
        name: &str,
        body: RequestBody,
    ) -> Result<Answer, Exception> {
        let mut fields = self.fields(body, false).await?;
        let source = short(exchange_of(source), "source")?;
        let key = fields.short("routing_key")?.unwrap_or_default();
        let arguments = fields.table("arguments")?.unwrap_or_default();
        let binding = match kind {
            "q" => Binding::of_queue(&source, &short(name, "destination")?, &key, "")?,
            _ => Binding::of_exchange(&source, &short(exchange_of(name), "destination")?, &key)?,
        };
        let topology = self.enter(virtual_host).await?;
        let stored = Box::pin(topology.bind(&self.broker, binding, &arguments)).await?;
        // Tools learn the key from this address, which is relative to that of the request.
        let key = properties_key(&public::binding(&stored));
        let location = format!("{}/{}", escaped(name), escaped(&key)).replace("%7E", "~");
        let location = HeaderValue::from_str(&location).expect("all other bytes are escaped");
        let mut created = answer::done(true);
        created.headers_mut().insert(LOCATION, location);
        Ok(created)
    }

    pub(super) async fn unbind(
        &self,
        virtual_host: &str,
        ends: Ends,
        key: &str,
    ) -> Result<Answer, Exception> {
        let topology = self.enter(virtual_host).await?;
        let found = self
            .existing_binding(topology.namespace(), &ends, key)
            .await?;
        Box::pin(topology.unbind_listed(&self.broker, found)).await?;
        Ok(answer::done(false))
    }

    async fn list_bindings(
        &self,
        namespace: &str,
        ends: &Ends,
        listing: &mut Listing,
    ) -> Result<(), Problem> {
        let mut place = Place::first();
        while let Some(bindings) = self.next_bindings(namespace, ends, &mut place).await? {
            for binding in bindings {
                listing
                    .add(&binding.exchange, || describe(namespace, &binding))
                    .await?;
            }
        }
        Ok(())
    }

    async fn existing_binding(
        &self,
        namespace: &str,
        ends: &Ends,
        key: &str,
    ) -> Result<v1::Binding, Problem> {
        let (routing_key, hash) = key.split_once('~').unwrap_or((key, ""));
        // People also write a routing key without its escapes.
        let routing_key = routing_key.replace('+', " ");
        let routing_key = percent_decode_str(&routing_key).decode_utf8_lossy();
        let mut place = Place::first();
        while let Some(bindings) = self.next_bindings(namespace, ends, &mut place).await? {
            for binding in bindings {
                if binding.routing_key == *routing_key && arguments_hash(&binding) == hash {
                    return Ok(binding);
                }
            }
        }
        let text = format!(
            "no binding between these ends has the `properties_key` `{key}`; the list of bindings shows theirs"
        );
        Err(Problem::new(Reason::BindingNotFound, text))
    }

    /// `None` at the end. A missing queue or exchange has no bindings.
    async fn next_bindings(
        &self,
        namespace: &str,
        ends: &Ends,
        place: &mut Place,
    ) -> Result<Option<Vec<v1::Binding>>, Problem> {
        if !place.queues.is_done {
            let queues = self.next_bound_by_default(namespace, ends, &mut place.queues);
            let queues = queues.await?;
            return Ok(Some(queues.into_iter().map(default_binding).collect()));
        }
        let Some(filter) = ends.filter() else {
            return Ok(None);
        };
        let (namespace, filter) = (Namespace::new(namespace)?, Valid::binding_filter(filter)?);
        let (from, size) = (place.stored, full_page()?);
        let reading = (self.broker).list_bindings(namespace, filter, from, size, self.deadline);
        let listed = unless_missing(reading.await)?.unwrap_or_default();
        let Some(&((exchange, number), _, _)) = listed.last() else {
            return Ok(None);
        };
        place.stored = (exchange, number + 1);
        let mut bindings = Vec::new();
        for (_, binding, _) in &listed {
            let source = ends.source.as_deref();
            if source.is_none_or(|source| source == binding.exchange) {
                bindings.push(public::binding(binding));
            }
        }
        Ok(Some(bindings))
    }

    /// The queues whose binding from the default exchange has these ends.
    async fn next_bound_by_default(
        &self,
        namespace: &str,
        ends: &Ends,
        cursor: &mut Cursor,
    ) -> Result<Vec<v1::Queue>, Problem> {
        match (ends.source.as_deref(), &ends.destination) {
            (None | Some(""), None) => self.next_queues(namespace, cursor).await,
            (None | Some(""), Some(Destination::Queue(name))) => {
                cursor.is_done = true;
                let name = Name::new(namespace, name, "queue")?;
                let found = unless_missing(self.broker.queue(name, self.deadline).await)?;
                Ok(Vec::from_iter(found))
            }
            _ => {
                cursor.is_done = true;
                Ok(Vec::new())
            }
        }
    }
}

fn default_binding(queue: v1::Queue) -> v1::Binding {
    v1::Binding {
        routing_key: queue.name.clone(),
        destination: Some(Destination::Queue(queue.name)),
        ..v1::Binding::default()
    }
}

fn describe(namespace: &str, binding: &v1::Binding) -> Value {
    let (kind, destination) = match &binding.destination {
        Some(Destination::Queue(name)) => ("queue", name.as_str()),
        Some(Destination::ToExchange(name)) => ("exchange", name.as_str()),
        None => ("", ""),
    };
    json!({
        "source": binding.exchange,
        "vhost": virtual_host_of(namespace),
        "destination": destination,
        "destination_type": kind,
        "routing_key": binding.routing_key,
        "arguments": binding_arguments(binding),
        "properties_key": properties_key(binding),
    })
}

fn properties_key(binding: &v1::Binding) -> String {
    let key = escaped(&binding.routing_key).replace("%20", "+");
    match arguments_hash(binding) {
        hash if hash.is_empty() && !key.is_empty() => key,
        hash => format!("{key}~{hash}"),
    }
}

/// Empty for a binding without arguments. Tools keep it, so it must be the same in every release.
fn arguments_hash(binding: &v1::Binding) -> String {
    let arguments = v1::Binding {
        headers: binding.headers.clone(),
        r#match: binding.r#match,
        filter: binding.filter.clone(),
        ..v1::Binding::default()
    };
    match arguments.encode_to_vec() {
        bytes if bytes.is_empty() => String::new(),
        bytes => format!("{:016x}", xxh3_64(&bytes)),
    }
}

fn escaped(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}
