//! Labels, from the command line and the library; and that `bench` and the demo leave others' queues of the same name alone.

use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use serde_json::{Value, json};
use ticketrail_client::proto::{Binding as Bound, ExchangeSettings};
use ticketrail_client::{Binding, Client, ExchangeType, Labelled, Labels, QueueSettings};

use crate::dev::{Dev, PROGRAM, base_port};

/// With full labels, this many items do not fit one response.
const MANY: usize = 130;

#[tokio::test(flavor = "multi_thread")]
async fn labels_are_kept_and_names_give_no_right() {
    let (folder, port) = (tempfile::tempdir().unwrap(), base_port());
    let data = folder.path().join("data");
    let mut dev = Dev::with_nodes(&data, port, 1);
    let client = Client::connect([&dev.endpoints]).await.unwrap();
    each_owner_changes_its_own_keys(&dev);
    what_is_wrong_is_named_and_changes_nothing(&dev);
    a_file_carries_them(&dev, folder.path());
    bench_leaves_a_queue_that_took_the_name_of_its_own(&dev, &client).await;
    lists_with_full_labels_come_in_pages(&client).await;

    dev.ok(&words("queue create demo.orders"));
    dev.ok(&words("publish demo.orders mine"));
    let before = dev.ok(&words("topology export"));
    dev.press("q");
    dev.process.wait().unwrap();

    let dev = Dev::with_options(Path::new(PROGRAM), &data, port, 1, &["--demo"]);
    dev.line("the demo does not run: it would take all messages of `demo.orders`");
    assert_eq!(dev.ok(&words("topology export")), before);
    assert_eq!(client.queue_stats("demo.orders").await.unwrap().ready, 1);
}

/// The words of a line; none of them has a blank.
fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn labels(dev: &Dev, line: &str) -> Value {
    dev.json(&words(line)).pop().unwrap()["labels"].take()
}

fn each_owner_changes_its_own_keys(dev: &Dev) {
    let things = [
        ("namespace", "shop", "", "namespace show shop"),
        ("queue", "orders", " --lease 1m", "queue show orders"),
        (
            "exchange",
            "events",
            " --type topic",
            "exchange show events",
        ),
        ("binding", "events orders --key a.#", "", "binding list"),
    ];
    for (noun, name, settings, show) in things {
        let create = format!("{noun} create {name}{settings}");
        let made = labels(dev, &format!("{create} --label team=a=b --label old="));
        assert_eq!(made, json!({ "team": "a=b", "old": "" }));
        dev.ok(&words(&format!(
            "{noun} label {name} note=\u{1b}[2J --remove old"
        )));
        dev.ok(&words(&create));
        let again = dev.json(&words(&format!("{create} --label team=c")));
        assert_eq!(again[0]["already_existed"], true);
        let both = json!({ "team": "c", "note": "\u{1b}[2J" });
        for read in [
            show,
            &format!("{noun} list"),
            &format!("{noun} label {name}"),
        ] {
            assert_eq!(labels(dev, read), both, "{read}");
        }
        let shown = dev.ok(&words(show));
        assert!(
            shown.contains("team=c") && !shown.contains('\u{1b}'),
            "{shown}"
        );
    }

    // Neither a pause nor a label is a setting.
    dev.ok(&words("queue pause orders"));
    let etag = dev.json(&words("queue show orders"))[0]["etag"].take();
    let again = &dev.json(&words("queue create orders --lease 1m --label tier=1"))[0];
    assert_eq!((&again["etag"], &again["paused"]), (&etag, &json!(true)));

    dev.ok(&words("binding delete events orders --key a.#"));
    assert_eq!(
        labels(dev, "binding create events orders --key a.#"),
        json!({})
    );
}

fn what_is_wrong_is_named_and_changes_nothing(dev: &Dev) {
    let before = dev.ok(&words("topology export"));
    // This label fits alone, but not together with the existing ones.
    let large = format!("k={}", "x".repeat((32 << 10) - 1));
    for (line, code, told) in [
        ("queue create new --label team", 2, "KEY=VALUE"),
        (
            "queue create new --label a=1 --label a=2",
            2,
            "`a` is given twice",
        ),
        (
            "queue create new --label a\tb=1",
            1,
            "`--label` must have keys",
        ),
        (
            &format!("queue create new --label {large}x"),
            1,
            "`--label` must be up to 32 KiB",
        ),
        (
            &format!("queue label orders {large}"),
            1,
            "the labels must be up to 32 KiB",
        ),
        ("queue label orders a=1 --remove a", 1, "`--remove` must"),
        ("queue create orders --label a=1", 1, "ALREADY_EXISTS"),
        ("queue label oders a=1", 1, "did you mean `orders`?"),
        ("binding label events orders a=1", 1, "BINDING_NOT_FOUND"),
    ] {
        let (found, text) = dev.refused(&words(line));
        assert!(
            found == code && text.contains(told),
            "{told}: {found} {text}"
        );
    }
    assert_eq!(dev.ok(&words("topology export")), before);
}

fn a_file_carries_them(dev: &Dev, folder: &Path) {
    let file = folder.join("topology.toml");
    let apply = |text: &str| {
        std::fs::write(&file, text).unwrap();
        let line = "--namespace copy topology apply --delete-others --yes";
        let mut line = words(line);
        line.push(file.to_str().unwrap());
        let output = dev.run(&line);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    dev.ok(&words("namespace label default a.b=two\nlines\"'"));
    dev.ok(&words("binding label events orders --key a.# why=audit"));
    dev.ok(&words("namespace create copy"));
    let exported = dev.ok(&words("topology export"));
    apply(&exported);
    assert_eq!(dev.ok(&words("--namespace copy topology export")), exported);
    assert!(apply(&exported).contains("nothing to change"));

    dev.ok(&words("--namespace copy queue label orders theirs=1"));
    let changed = exported.replace("tier = \"1\"", "tier = \"2\"");
    let changed = changed.replace("\"1m\"", "\"2m\"").replace("audit", "law");
    let told = apply(&changed);
    for line in [
        "~ queue orders: lease 1m → 2m, labels.tier 1 → 2",
        "labels.why audit → law",
        "changed: 1 queue, 1 binding",
    ] {
        assert!(told.contains(line), "{told}");
    }
    let now = labels(dev, "--namespace copy queue show orders");
    assert_eq!((&now["tier"], &now["theirs"]), (&json!("2"), &json!("1")));

    let large = "x".repeat((32 << 10) - 1);
    for (text, told) in [
        (
            "[queues.a]\nlabels = { tier = 1 }",
            "line 2: labels must be strings",
        ),
        (
            "[queues.a]\n[labels]\n\"\" = \"\"",
            "line 2: `labels` must have keys",
        ),
        (
            &format!("[queues.a]\n[queues.orders]\nlabels = {{ k = \"{large}\" }}"),
            "line 2: `labels` must be up to 32 KiB",
        ),
    ] {
        let said = apply(text);
        assert!(said.contains(told), "{said}");
    }
    assert_eq!(dev.json(&words("--namespace copy queue list")).len(), 1);
}

async fn bench_leaves_a_queue_that_took_the_name_of_its_own(dev: &Dev, client: &Client) {
    dev.ok(&words("namespace create measured"));
    let client = client.with_namespace("measured");
    let mut bench = dev.command(&words(
        "--namespace measured bench publish --rate 5 --duration 10m",
    ));
    let mut bench = bench
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let deadline = Instant::now() + Duration::from_secs(40);
    let name = loop {
        if let Some(queue) = client.list_queues().await.unwrap().pop() {
            break queue.name;
        }
        assert!(Instant::now() < deadline, "`bench` made no queue");
        tokio::time::sleep(Duration::from_millis(10)).await;
    };
    let pid = bench.id().to_string();
    let signal = |name: &str| crate::dev::signal(name, &pid);
    // It must not end before the other queue is there.
    signal("-STOP");
    client.delete_queue(&name).await.unwrap();
    client
        .create_queue(&name, QueueSettings::default())
        .await
        .unwrap();
    signal("-CONT");
    signal("-TERM");
    bench.wait().unwrap();
    client.get_queue(&name).await.unwrap();
}

/// The library takes answers of any size, so the pages themselves are looked at.
async fn lists_with_full_labels_come_in_pages(client: &Client) {
    let full = Labels::from([("k".to_owned(), "x".repeat((32 << 10) - 1))]);
    client.create_namespace("large").await.unwrap();
    let large = client.with_namespace("large");
    let mut direct = ExchangeSettings::default();
    direct.set_type(ExchangeType::Direct);
    let create = async |n: usize| {
        let name = format!("n{n:03}");
        client
            .create_namespace_with_labels(&name, full.clone())
            .await?;
        large
            .create_queue_with_labels(&name, QueueSettings::default(), full.clone())
            .await?;
        large
            .create_exchange_with_labels(&name, direct.clone(), full.clone())
            .await?;
        let binding = Bound::from(Binding::to_queue(&name, &name));
        large.create_binding(binding.clone()).await?;
        large
            .update_labels(Labelled::Binding(binding), full.clone(), Vec::new())
            .await
    };
    for first in (0..MANY).step_by(26) {
        try_join_all((first..first + 26).map(create)).await.unwrap();
    }
    let page = large.list_queues_page_with_stats("").await.unwrap();
    assert!((100..128).contains(&page.queues.len()));
    let page = large.list_bindings_page(None, "").await.unwrap();
    assert!((100..128).contains(&page.bindings.len()));
    let mut all = Vec::new();
    all.extend(
        client
            .list_namespaces()
            .await
            .unwrap()
            .into_iter()
            .map(|one| one.labels),
    );
    all.extend(
        large
            .list_queues()
            .await
            .unwrap()
            .into_iter()
            .map(|one| one.labels),
    );
    all.extend(
        large
            .list_exchanges()
            .await
            .unwrap()
            .into_iter()
            .map(|one| one.labels),
    );
    all.extend(
        large
            .list_bindings(None)
            .await
            .unwrap()
            .into_iter()
            .map(|one| one.labels),
    );
    assert_eq!(all.iter().filter(|one| **one == full).count(), 4 * MANY);
    let refused = large.export_topology().await.unwrap_err();
    assert_eq!(refused.reason(), "TOPOLOGY_TOO_LARGE");
}
