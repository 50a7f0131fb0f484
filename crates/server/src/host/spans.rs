//! Exports the broker's spans to a collector over OTLP. The exporter's own thread sends them in batches, and drops those that do not fit
//! its queue, so no message waits for it.

use std::sync::Arc;

use opentelemetry::trace::{
    Span as _, SpanContext, SpanId, SpanKind, Status, TraceContextExt, TraceFlags, TraceId,
    TraceState, Tracer as _, TracerProvider,
};
use opentelemetry::{Context, KeyValue};
use opentelemetry_otlp::{SpanExporter, WithExportConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{SdkTracer, SdkTracerProvider};
use ticketrail_broker::{Span, Tracer, Work};
use ticketrail_core::NodeId;

use crate::limits;

pub(crate) struct Exporter {
    provider: SdkTracerProvider,
    tracer: SdkTracer,
}

impl Exporter {
    /// Must be called within a tokio runtime. The error says why the endpoint is invalid.
    pub(crate) fn start(endpoint: &str, node: NodeId) -> Result<Arc<Self>, String> {
        let exporter = SpanExporter::builder()
            .with_tonic()
            .with_endpoint(endpoint)
            .with_timeout(limits::SPANS_EXPORT_MAX)
            .build()
            .map_err(|error| format!("`tracing.otlp_endpoint`: {error}"))?;
        let who = [
            KeyValue::new("service.name", "ticketrail"),
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            KeyValue::new("service.instance.id", node.to_string()),
        ];
        let provider = SdkTracerProvider::builder()
            .with_resource(Resource::builder_empty().with_attributes(who).build())
            .with_batch_exporter(exporter)
            .build();
        let tracer = provider.tracer("ticketrail");
        tracing::info!(endpoint, "spans of sampled messages are exported");
        Ok(Arc::new(Self { provider, tracer }))
    }

    /// Exports the remaining spans.
    pub(crate) async fn stop(&self) {
        let provider = self.provider.clone();
        let last = move || provider.shutdown_with_timeout(limits::SPANS_LAST_EXPORT_MAX);
        match tokio::task::spawn_blocking(last).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%error, "the last spans were not exported"),
            Err(error) => tracing::warn!(%error, "the last spans were not exported"),
        }
    }
}

impl Tracer for Exporter {
    fn record(&self, span: Span<'_>) -> String {
        let (name, kind, attributes) = describe(span.work);
        let builder = (self.tracer.span_builder(name))
            .with_kind(kind)
            .with_start_time(span.began)
            .with_attributes(attributes);
        let parent = context_of(span.parent).unwrap_or_default();
        let mut recorded = self.tracer.build_with_context(builder, &parent);
        if let Some(reason) = span.error {
            recorded.set_status(Status::error(reason.as_str()));
        }
        recorded.end_with_timestamp(span.ended);
        let own = recorded.span_context();
        format!("00-{}-{}-01", own.trace_id(), own.span_id())
    }
}

fn describe(work: Work<'_>) -> (&'static str, SpanKind, Vec<KeyValue>) {
    let operation = |name: &'static str, destination: Option<&str>| {
        let mut attributes = vec![
            KeyValue::new("messaging.system", "ticketrail"),
            KeyValue::new("messaging.operation.name", name),
        ];
        attributes.extend(
            destination.map(|it| KeyValue::new("messaging.destination.name", it.to_owned())),
        );
        attributes
    };
    match work {
        Work::Publish(to) => ("publish", SpanKind::Server, operation("publish", Some(to))),
        Work::Commit(index) => {
            let index = index.map(|it| KeyValue::new("ticketrail.log_index", it.cast_signed()));
            ("commit", SpanKind::Internal, Vec::from_iter(index))
        }
        Work::Deliver {
            queue,
            message_id,
            delivery_count,
        } => {
            let mut attributes = operation("receive", Some(queue));
            attributes
                .extend(message_id.map(|id| KeyValue::new("messaging.message.id", id.to_string())));
            attributes.extend(
                delivery_count.map(|it| KeyValue::new("ticketrail.delivery_count", i64::from(it))),
            );
            ("deliver", SpanKind::Producer, attributes)
        }
        Work::Settle(kind) => (
            "settle",
            SpanKind::Server,
            operation(kind.as_str_name(), None),
        ),
    }
}

fn context_of(traceparent: &str) -> Option<Context> {
    let mut parts = traceparent.split('-').skip(1);
    let trace = TraceId::from_hex(parts.next()?).ok()?;
    let span = SpanId::from_hex(parts.next()?).ok()?;
    let context = SpanContext::new(trace, span, TraceFlags::SAMPLED, true, TraceState::NONE);
    Some(Context::new().with_remote_span_context(context))
}
