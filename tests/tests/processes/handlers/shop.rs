//! A web shop on the Rust library, with the default settings. It is deployed twice in the middle of long jobs, and then loses the
//! majority of its nodes. Each order is paid once, none becomes a dead letter, and the log stays short.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ticketrail_client::{CancellationToken, Client, ClientOptions, Job, Message};
use ticketrail_client::{QueueOptions, Worker};
use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::{Cluster, millis, secs, until};
use tokio::time::{sleep, timeout};

use super::{PATIENCE, complete, drained, log};

const ORDERS: &str = "shop.orders";
const MAILS: &str = "shop.mails";
/// The first so many orders are long jobs.
const LONG: i64 = 3;
const CARD: &str = "4111111111111111";

/// The bank pays an order once for each message id: the delivery counts with which it was asked, by order and id.
type Payments = BTreeMap<(i64, u64), Vec<u32>>;

/// What outlives a deployment.
#[derive(Clone, Default)]
struct Shop {
    payments: Arc<Mutex<Payments>>,
    /// The `{:?}` of each job that was begun.
    log: Arc<Mutex<Vec<String>>>,
    long_jobs_end: CancellationToken,
}

impl Shop {
    /// Starts a worker, and returns when it is in the middle of all long jobs.
    async fn deploy(&self, client: &Client) -> Worker {
        let (shop, running) = (self.clone(), Arc::new(()));
        let counted = Arc::downgrade(&running);
        let builder = client.consumer(ORDERS).concurrency(8);
        let worker = builder
            .drain_timeout(millis(100))
            .try_handle(move |job| shop.clone().pay(job, running.clone()));
        let worker = worker.await.unwrap();
        until("the long jobs to run", PATIENCE, async || {
            let running = counted.strong_count() as i64 - 1;
            (running == LONG).then_some(()).ok_or(running)
        })
        .await;
        worker
    }

    async fn pay(self, job: Job, _running: Arc<()>) -> anyhow::Result<()> {
        self.log.lock().unwrap().push(format!("{job:?}"));
        let order = job.header_integer("order").unwrap();
        if order < LONG {
            self.long_jobs_end.cancelled().await;
        }
        let mut payments = self.payments.lock().unwrap();
        let asked = payments.entry((order, job.message_id())).or_default();
        asked.push(job.delivery_count());
        Ok(())
    }
}

/// What the web server does for these orders. Each browser sends its order twice.
async fn take_orders(client: Client, orders: std::ops::Range<i64>) {
    for order in orders.flat_map(|order| [order, order]) {
        let message = Message::new(CARD.repeat(64)).header("order", order);
        let publishing = client.publish_to(ORDERS, message);
        let publishing = publishing.request_id(format!("order-{order}"));
        publishing.await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_order_is_paid_once_through_deployments_and_a_lost_majority() {
    let away = secs(crate::number("TICKETRAIL_SHOP_AWAY_SECONDS", 2) as u64);
    let each = crate::number("TICKETRAIL_SHOP_ORDERS", 60) as i64 / 3;
    log::keep();
    let cluster = Cluster::start().await;
    let options = ClientOptions::new().timeout(Duration::MAX);
    let client = options.connect_lazy([cluster.endpoints()]).unwrap();
    let orders = QueueOptions::new().max_deliveries(2);
    for (queue, options) in [
        ("shop.dead", QueueOptions::new()),
        (MAILS, QueueOptions::new()),
        (ORDERS, orders.dead_letter("shop.dead")),
    ] {
        client.declare_queue(queue, options).await.unwrap();
    }
    let shop = Shop::default();
    take_orders(client.clone(), 0..each).await;

    for _ in 0..2 {
        let summary = drained(&mut shop.deploy(&client).await).await;
        complete(&summary);
        assert!(summary.interrupted >= LONG as u64, "{summary:?}");
        assert_eq!(summary.nacked, 0);
    }
    let mut worker = shop.deploy(&client).await;
    take_orders(client.clone(), each..2 * each).await;
    let web = take_orders(client.clone(), 2 * each..3 * each);
    let mut mailer = lose_the_majority(&cluster, &client, &worker, away, web).await;
    shop.long_jobs_end.cancel();

    let all = 3 * each as u64;
    let stats = cluster.stats_when(ORDERS, "all orders", |stats| stats.acknowledged == all);
    let stats = stats.await;
    let mailed = cluster.stats_when(MAILS, "the mail", |stats| stats.acknowledged == 1);
    mailed.await;
    worker.health().check().unwrap();
    complete(&drained(&mut worker).await);
    drained(&mut mailer).await;
    assert_eq!((stats.published, stats.dead_lettered_out), (all, 0));
    conserved(ORDERS, &stats);
    check_payments(&shop, 3 * each);
    check_log(&shop, away);
    agreed(&cluster).await;
}

/// Meanwhile the web server takes orders, a mail is published, and a worker for mails is started, which this returns.
async fn lose_the_majority(
    cluster: &Cluster,
    client: &Client,
    worker: &Worker,
    away: Duration,
    web: impl Future<Output = ()>,
) -> Worker {
    let producer = client.producer().give_up_after(Duration::MAX);
    let producer = producer.start().await.unwrap();
    let lost = [cluster.follower().await, cluster.leader().await];
    lost.iter().for_each(|id| cluster.kill(*id));
    let mail = producer.publish(MAILS, "we are back").await.unwrap();
    let mailer = client.consumer(MAILS).handle(|_| async { Ok(()) });
    let outage = async {
        log::says(ORDERS, "no subscription").await;
        log::says(MAILS, "no publish stream").await;
        // The length of the outage is what is tested.
        sleep(away).await;
        let health = worker.health();
        assert_eq!(health.check().unwrap_err().metadata("queue"), Some(ORDERS));
        assert!(!health.has_ended());
        lost.iter().for_each(|id| cluster.spawn(*id));
        log::says(ORDERS, "consuming again").await;
    };
    let all = async { tokio::join!(outage, web, mail, mailer) };
    let ((), (), mail, mailer) = timeout(away + 10 * PATIENCE, all).await.unwrap();
    mail.unwrap();
    mailer.unwrap()
}

fn check_payments(shop: &Shop, orders: i64) {
    let payments = shop.payments.lock().unwrap();
    let paid = payments.keys().map(|(order, _)| *order);
    assert!(paid.eq(0..orders), "each once: {payments:?}");
    let repeated = payments.values().filter(|asked| asked.len() > 1).count();
    println!("{orders} orders paid; the bank was asked twice for {repeated}");
}

fn check_log(shop: &Shop, away: Duration) {
    let jobs = shop.log.lock().unwrap();
    let longest = jobs.iter().map(String::len).max().unwrap();
    assert!(longest < 100 && !jobs.concat().contains(CARD), "{jobs:?}");
    let lines = [log::lines(ORDERS, ""), log::lines(MAILS, "")].concat();
    println!("{}", lines.join("\n"));
    println!(
        "{away:?} away; {} jobs, up to {longest} bytes each",
        jobs.len()
    );
    // Three streams, each with a beginning, an end, and reminders for 10 min; two drains; and leases that were lost.
    assert!(lines.len() <= 3 * 8 + 2 + 2, "{lines:#?}");
    assert!(!lines.concat().contains(CARD), "{lines:#?}");
}
