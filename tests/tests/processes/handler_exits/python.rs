//! `work` of the package in `clients/python`. Each body is an expression for `tests/python/handler_exits.py`.

use ticketrail_client::{Binding, ExchangeSettings, ExchangeType, Publication, Settlement, Wanted};
use ticketrail_tests::cluster::{Cluster, secs, until};
use tokio::process::Command;

use super::End::{Acknowledged, Failed, Postponed, Rejected, Untouched};
use super::{Cases, one_node};
use crate::examples::{Example, prepared};
use crate::python;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python"]
async fn only_a_handler_that_ran_to_its_end_acknowledges() {
    prepared("odd ends in python", python::prepare).await;
    let cluster = one_node().await;
    for way in ["function", "session"] {
        by_what_they_raise_and_return(&cluster, way).await;
    }
    what_a_call_does_not_run_is_no_handler(&cluster).await;
    while_the_worker_stops(&cluster).await;
    two_letters_of_one_message_are_two(&cluster).await;
}

impl Cases<'_> {
    fn worker(&self, handler: &str) -> Example {
        self.worker_by("function", handler)
    }

    /// By the `function` `ticketrail.work`, or by a `session` of `Cluster.work`.
    fn worker_by(&self, way: &str, handler: &str) -> Example {
        let mut command = Command::new(python::prepare().unwrap());
        command
            .args(["tests/python/handler_exits.py", way, self.queue, handler])
            .env("TICKETRAIL_NODES", self.cluster.address(1));
        Example::start(command, false)
    }
}

async fn has_begun(worker: &Example, count: usize) {
    until("the handlers to begin", secs(30), async || {
        let begun = worker.said("began ");
        (begun.len() == count)
            .then_some(())
            .ok_or((begun, worker.errors()))
    })
    .await;
}

async fn by_what_they_raise_and_return(cluster: &Cluster, way: &'static str) {
    let table = [
        ("1 / 0", Failed),
        ("sys.exit()", Failed),
        ("sys.exit(0)", Failed),
        ("sys.exit(1)", Failed),
        ("throw(KeyboardInterrupt())", Failed),
        ("throw(BaseException())", Failed),
        ("throw(GeneratorExit())", Failed),
        ("throw(StopIteration())", Failed),
        ("throw(asyncio.CancelledError())", Failed),
        ("throw(tr.Reject)", Rejected),
        ("throw(Hopeless('no such customer'))", Rejected),
        ("throw(tr.NotNow(600))", Postponed),
        ("throw(tr.NotNow('soon'))", Failed),
        ("throw(tr.NotNow(1e12))", Postponed),
        // It comes again at once, and is done then.
        (
            "next(first_time, False) and throw(tr.NotNow(-1))",
            Acknowledged,
        ),
        // As behind a decorator or a lambda: the call returns, and nothing has run.
        ("awaits(delivery)", Failed),
        ("yields(delivery)", Failed),
        ("awaits_and_yields(delivery)", Failed),
        ("asyncio.run(awaits(delivery))", Acknowledged),
        ("None", Acknowledged),
        ("False", Acknowledged),
        ("tr.SETTLE_KIND_REJECT", Acknowledged),
        ("['a', 'list']", Acknowledged),
    ];
    let cases = Cases::new(cluster, way, &table).await;
    let mut worker = cases.worker_by(way, "evaluates");
    has_begun(&worker, table.len()).await;
    cases.all_settled().await;
    worker.interrupt().await;
    worker.succeeded().await;
    cases.check().await;
    assert!(worker.errors().contains("ZeroDivisionError"), "it says why");
}

async fn what_a_call_does_not_run_is_no_handler(cluster: &Cluster) {
    let cases = Cases::new(cluster, "unseen", &[("None", Untouched)]).await;
    for mut worker in ["awaits", "yields", "awaits_and_yields"].map(|name| cases.worker(name)) {
        assert!(!worker.ended().await.success());
        let errors = worker.errors();
        assert!(errors.contains("TypeError: a handler with"), "{errors}");
    }
    cases.check().await;
}

async fn while_the_worker_stops(cluster: &Cluster) {
    let table = [
        ("stopping(), sys.exit(0)", Failed),
        ("stopping(), throw(tr.Reject)", Rejected),
        ("stopping(), throw(tr.NotNow(600))", Postponed),
        // Work that goes on when the others are settled.
        ("stopping(), time.sleep(0.2)", Acknowledged),
    ];
    let cases = Cases::new(cluster, "stopped", &table).await;
    let mut worker = cases.worker("evaluates");
    has_begun(&worker, table.len()).await;
    worker.interrupt().await;
    worker.succeeded().await;
    cases.check().await;
}

/// The copies of a message have one id, and may die into one queue. The handler of one says nothing of the other.
async fn two_letters_of_one_message_are_two(cluster: &Cluster) {
    let cases = Cases::new(cluster, "letters", &[("None", Acknowledged)]).await;
    let (client, queues) = (&cases.client, ["mail", "invoices"]);
    let fanout = ExchangeSettings {
        r#type: ExchangeType::Fanout.into(),
        ..Default::default()
    };
    client.create_exchange("events", fanout).await.unwrap();
    for queue in queues {
        cluster
            .queue(queue)
            .dead_letters_to("letters")
            .create()
            .await;
        let binding = Binding::to_queue("events", queue);
        client.create_binding(binding).await.unwrap();
    }
    // The barrier gives 0 to one of them, and 1 to the other.
    let event = Publication::to_exchange("events", "", "1 / both_run.wait()");
    client.publish([event]).await.unwrap();
    for queue in queues {
        let taken = client.receive(queue, Wanted::up_to(1)).await.unwrap();
        let rejected = [(taken[0].receipt().clone(), Settlement::Reject)];
        client.settle(queue, rejected).await.unwrap();
    }
    let worker = cases.worker("evaluates");
    has_begun(&worker, 3).await;
    cases.all_settled().await;
    let stats = cluster.stats("letters").await;
    assert_eq!((stats.acknowledged, stats.delayed), (2, 1));
}
