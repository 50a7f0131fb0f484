//! Every verb that is given an unknown name suggests the one that may have been meant.

use crate::dev::{Dev, base_port};

/// Verbs that name a queue; `oders` where `orders` was meant.
const OF_A_QUEUE: [&str; 26] = [
    "publish oders x",
    "publish oders x --idempotent till",
    "receive oders",
    "consume oders --count 1",
    "settle oders RECEIPT --ack",
    "queue show oders",
    "queue update oders --lease 1m",
    "queue delete oders",
    "queue purge oders",
    "queue peek oders",
    "queue pause oders",
    "queue resume oders",
    "dead list oders",
    "dead show oders 1",
    "dead redrive oders",
    "dead redrive oders --to invoices",
    "dead delete oders --yes",
    "message search tea --queue oders",
    "message delete oders 1 --yes",
    "message move invoices 1 --to oders",
    "lease list oders",
    "lease end oders --all",
    "binding create logs oders --key kern.#",
    "binding list --queue oders",
    "binding delete logs oders --key kern.#",
    "--output json queue show oders",
];

/// Verbs that name an exchange; `lgos` where `logs` was meant.
const OF_AN_EXCHANGE: [&str; 8] = [
    "publish --exchange lgos kern.error x",
    "exchange show lgos",
    "exchange update lgos --no-alternate",
    "exchange delete lgos",
    "binding create lgos orders --key kern.#",
    "binding list --exchange lgos",
    "binding delete lgos orders --key kern.#",
    "route explain lgos kern.error",
];

/// Verbs in a namespace; `shp` where `shop` was meant.
const IN_A_NAMESPACE: [&str; 22] = [
    "publish orders x",
    "publish orders x --idempotent till",
    "receive orders",
    "consume orders --count 1",
    "settle orders RECEIPT --ack",
    "queue list",
    "queue create orders",
    "queue show orders",
    "queue update orders --lease 1m",
    "queue delete orders",
    "queue purge orders",
    "queue peek orders",
    "queue pause orders",
    "queue resume orders",
    "exchange create logs --type topic",
    "exchange list",
    "binding list",
    "producer list",
    "transaction list",
    "topology export",
    "top --once --interval 200ms",
    "bench publish --count 1",
];

/// Verbs that name a node; there is no node 9.
const OF_A_NODE: [&str; 3] = [
    "cluster promote 9",
    "cluster demote 9",
    "cluster transfer 9",
];

#[test]
fn every_verb_tells_the_nearest_name() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::start(folder.path(), base_port());
    for name in ["orders", "invoices"] {
        dev.ok(&["queue", "create", name]);
    }
    dev.ok(&["exchange", "create", "logs", "--type", "topic"]);
    dev.ok(&["namespace", "create", "shop"]);
    dev.ok(&["publish", "orders", "x"]);
    let received = &dev.json(&["receive", "orders"])[0];
    let receipt = received["receipt"].as_str().unwrap();
    let says = |line: &str, code: i32, hint: &str| {
        let line = line.replace("RECEIPT", receipt);
        let words: Vec<&str> = line.split(' ').collect();
        let (found, text) = dev.refused(&words);
        assert_eq!(found, code, "{line}: {text}");
        assert!(text.contains(hint), "{line}: {text}");
        // What only a program can do is not advised here.
        for call in ["CreateQueue", "CreateNamespace", "mandatory"] {
            assert!(!text.contains(call), "{line}: {text}");
        }
        text
    };
    for line in OF_A_QUEUE {
        let text = says(line, 1, "did you mean `orders`?");
        assert_eq!(text.matches("`orders`").count(), 1, "{line}: {text}");
        let removes = line.contains("delete") || line.contains("purge");
        assert_eq!(
            text.contains("queue create oders"),
            !removes,
            "{line}: {text}"
        );
    }
    for line in OF_AN_EXCHANGE {
        let text = says(line, 1, "did you mean `logs`?");
        let create = "ticketrail exchange create lgos --type TYPE";
        let removes = line.contains("delete");
        assert_eq!(text.contains(create), !removes, "{line}: {text}");
    }
    for (line, meant) in [
        ("publish logs x", "publish --exchange logs KEY BODY"),
        (
            "binding create logs logs --key a",
            "binding create FROM logs --to-exchange",
        ),
        ("receive logs", "binding list --exchange logs"),
    ] {
        let meant = format!("`logs` is an exchange: ticketrail {meant}");
        says(line, 1, &meant);
    }
    for line in IN_A_NAMESPACE {
        says(
            &format!("--namespace shp {line}"),
            1,
            "did you mean `shop`?",
        );
    }
    says("namespace delete shp", 1, "did you mean `shop`?");
    for line in OF_A_NODE {
        says(line, 1, "its members are 1, 2, 3");
    }
    // For a name unlike any other, the hint says how to create it, and makes no guess.
    let text = says("receive xyz", 1, "ticketrail queue create xyz");
    assert!(!text.contains("did you mean"), "{text}");
    // The argument parser itself suggests verbs.
    for (line, meant) in [("publsh orders x", "publish"), ("queue crate x", "create")] {
        says(line, 2, &format!("'{meant}'"));
    }
}
