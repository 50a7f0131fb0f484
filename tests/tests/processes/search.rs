//! A search finds each message that has its text exactly once, also on the disk and across nodes. Other messages hardly notice it.

use std::collections::BTreeSet;

use ticketrail_proto::v1::{SearchMessagesRequest, SearchMessagesResponse};
use ticketrail_tests::cluster::producer::item;
use ticketrail_tests::cluster::users::publish_fast;
use ticketrail_tests::cluster::{Clients, Cluster, secs, within};

/// A search from page to page.
struct Search {
    request: SearchMessagesRequest,
    is_done: bool,
}

impl Search {
    fn new(text: &str, page_size: u32) -> Self {
        let request = SearchMessagesRequest {
            text: text.to_owned(),
            page_size: Some(page_size),
            ..SearchMessagesRequest::default()
        };
        Self {
            request,
            is_done: false,
        }
    }

    async fn next(&mut self, node: &Clients) -> SearchMessagesResponse {
        let (mut messages, request) = (node.messages.clone(), self.request.clone());
        let page = messages.search_messages(within(secs(30), request)).await;
        let page = page.unwrap().into_inner();
        assert_eq!(page.unreadable_messages, 0);
        self.request.page_token.clone_from(&page.next_page_token);
        self.is_done = page.next_page_token.is_empty();
        page
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_match_on_the_disk_is_found_once_whichever_node_is_asked() {
    const MESSAGES: u64 = 20_000;
    let cluster = Cluster::start().await;
    for queue in ["large", "small"] {
        cluster.queue(queue).create().await;
    }
    // The two queues share each entry of the log.
    let queue = |k: u64| if k % 10 == 3 { "small" } else { "large" };
    let body = |k: u64| format!("{{\"order\":{k},\"city\":\"Town {}.\"}}", k % 997);
    let items = (0..MESSAGES).map(|k| item(queue(k), body(k)));
    publish_fast(&cluster, items.collect()).await;
    // A node that starts has no entry in memory.
    cluster.stop().await;
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    for id in cluster.ids() {
        cluster.serves(id).await;
    }

    let mut search = Search::new("TOWN 13.", 4);
    let (mut found, mut searched) = (Vec::new(), 0);
    for id in cluster.ids().into_iter().cycle() {
        let page = search.next(&cluster.on(id)).await;
        searched += page.searched_messages;
        assert_eq!(searched + page.remaining_messages, MESSAGES);
        found.extend(page.matches.into_iter().map(|one| (one.queue, one.excerpt)));
        if search.is_done {
            break;
        }
    }
    assert_eq!(searched, MESSAGES);
    let wanted = (13..MESSAGES).step_by(997);
    let wanted: BTreeSet<_> = wanted.map(|k| (queue(k).to_owned(), body(k))).collect();
    assert_eq!(found.len(), wanted.len());
    assert_eq!(found[0].0, "small");
    assert_eq!(BTreeSet::from_iter(found), wanted);
}

/// Rounds of 5,000 messages a second, with and without a search on the leader, take turns. Their medians are compared.
#[cfg(target_os = "linux")]
mod long_form {
    use std::time::Instant;

    use super::*;
    use crate::backlog::cold::{bench, drop_page_cache};
    use crate::number;

    const P99_RATIO_MAX: f64 = 1.5;
    const OTHERS: &str = "bench e2e --rate 5000 -p 1 -c 1 --duration 2s --warmup 300ms";

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "needs release nodes and a quiet machine"]
    async fn a_search_on_the_disk_does_not_hold_up_other_messages() {
        let messages = number("TICKETRAIL_SEARCH_MESSAGES", 1_000_000) as u64;
        let cluster = Cluster::builder().alone().start().await;
        let fill = format!("bench publish -n {messages} --keep --queue-prefix old");
        bench(&cluster, &fill).await;
        publish_fast(&cluster, vec![item("old.1", "the last one: order 4711")]).await;

        let (mut without, mut beside) = (Vec::new(), Vec::new());
        let (mut searches, mut searched, mut seconds) = (0, 0, 0.0);
        let mut search = Search::new("no such order 0", 50);
        for _ in 0..number("TICKETRAIL_SEARCH_ROUNDS", 21) {
            drop_page_cache(&cluster);
            without.push(p99_ms(&cluster).await);
            let (leader, began) = (cluster.on(cluster.leader().await), Instant::now());
            let searching = async {
                loop {
                    searched += search.next(&leader).await.searched_messages;
                    if search.is_done {
                        // A node remembers what it has read for a text.
                        searches += 1;
                        search = Search::new(&format!("no such order {searches}"), 50);
                    }
                }
            };
            beside.push(tokio::select! {
                p99 = p99_ms(&cluster) => p99,
                never = searching => never,
            });
            seconds += began.elapsed().as_secs_f64();
        }
        println!("p99 in ms, without: {without:.2?}\nbeside: {beside:.2?}");
        for rounds in [&mut without, &mut beside] {
            rounds.sort_by(f64::total_cmp);
        }
        let quartile = |nth| [&without, &beside].map(|all| all[all.len() * nth / 4]);
        for nth in 1..=3 {
            println!(
                "quartile {nth}, without and beside: {:.2?} ms",
                quartile(nth)
            );
        }
        let ratio = quartile(2)[1] / quartile(2)[0];
        let speed = searched as f64 / seconds;
        println!("p99: {ratio:.2} times; the search read at least {speed:.0} messages a second");
        alone(&cluster, messages + 1).await;
        assert!(searched > 0 && ratio <= P99_RATIO_MAX);
    }

    /// From publish to delivery.
    async fn p99_ms(cluster: &Cluster) -> f64 {
        let measured = bench(cluster, OTHERS).await;
        measured["measured"]["deliver_ms"]["p99"].as_f64().unwrap()
    }

    async fn alone(cluster: &Cluster, messages: u64) {
        drop_page_cache(cluster);
        let (leader, began) = (cluster.on(cluster.leader().await), Instant::now());
        let (mut search, mut searched, mut found) = (Search::new("order 4711", 50), 0, 0);
        while !search.is_done {
            let page = search.next(&leader).await;
            searched += page.searched_messages;
            found += page.matches.len();
        }
        let seconds = began.elapsed().as_secs_f64();
        let speed = searched as f64 / seconds;
        println!("alone: {searched} messages in {seconds:.2} s, {speed:.0} a second");
        assert_eq!((searched, found), (messages, 1));
    }
}
