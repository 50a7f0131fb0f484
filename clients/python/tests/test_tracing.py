"""A trace goes from a publisher through its handlers. The tests with the oldest gRPC run without OpenTelemetry."""

import asyncio

import pytest
import ticketrail
from conftest import PATIENCE_S
from ticketrail import AsyncCluster

trace = pytest.importorskip("opentelemetry.trace")
tracer = pytest.importorskip("opentelemetry.sdk.trace").TracerProvider().get_tracer("test")


def current():
    context = trace.get_current_span().get_span_context()
    return context.trace_id, context.span_id, context.trace_state.to_header()


def test_each_kind_of_publish_passes_the_span_on_to_its_handler(cluster, queue, new_name):
    state, sampled = trace.TraceState([("shop", "7")]), trace.TraceFlags(1)
    with trace.use_span(trace.NonRecordingSpan(trace.SpanContext(5, 6, True, sampled, state))):
        cluster.publish(queue, "plain", request_id=queue)
        cluster.producer(new_name()).publish(queue, "producer")
        cluster.transact(publish=[ticketrail.PublishItem(routing_key=queue, message=ticketrail.Message())])
        later = ticketrail.to_queue(queue, "later")
    with tracer.start_as_current_span("another request"):
        assert cluster.publish(queue, "plain", request_id=queue).duplicate
        cluster.transact(publish=[later])
    cluster.publish(queue, "without a span")
    cluster.publish(queue, "broken", headers={"traceparent": 7})
    seen = []
    with cluster.work(queue, lambda _: seen.append(current())) as worker:
        worker.wait_until_idle(PATIENCE_S)
    assert seen == 4 * [(5, 6, "shop=7")] + 2 * [(0, 0, "")]


def test_an_async_handler_continues_the_trace(endpoints, new_queue):
    first, second = new_queue(), new_queue()

    async def forward(message):
        await asyncio.sleep(0)
        with tracer.start_as_current_span("forward") as span:
            return ticketrail.to_queue(second, [span.parent.span_id, current()[1]])

    async def main():
        async with AsyncCluster(endpoints, timeout=PATIENCE_S) as cluster:
            with tracer.start_as_current_span("request"):
                trace_id, span_id, _ = current()
                await cluster.publish(first, "7")
            async with cluster.transform(first, forward):
                (message,) = await cluster.receive(second, wait=PATIENCE_S)
        parent, own = message.json()
        assert parent == span_id and message.headers["traceparent"].startswith(f"00-{trace_id:032x}-{own:016x}-")

    asyncio.run(main())
