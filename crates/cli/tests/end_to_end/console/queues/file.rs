//! Export and import of the file that the command line writes and reads.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use ticketrail_client::{Publication, QueueSettings};

use super::{Shop, each, has};
use crate::dev::Dev;

pub(super) async fn all(shop: &Shop, dev: &Dev) {
    let exported = shop.get("topology/export", json!({}));
    let text = exported["text"].as_str().unwrap();
    assert_eq!(text, dev.ok(&["--namespace", "shop", "topology", "export"]));
    has(
        &exported,
        json!({ "queues": 4, "exchanges": 6, "bindings": 6 }),
    );
    shop.client.create_namespace("copy").await.unwrap();
    a_file_is_read_as_it_was_saved(shop, text).await;
    a_mistake_is_named_by_its_line(shop);
    only_what_was_agreed_is_deleted(shop, text).await;
}

/// An import into the namespace `copy`.
fn import(shop: &Shop, code: u16, file: impl AsRef<[u8]>, mut options: Value) -> Value {
    options["namespace"] = "copy".into();
    options["file"] = STANDARD.encode(file).into();
    shop.console.post("topology/import", &options).json(code)
}

async fn a_file_is_read_as_it_was_saved(shop: &Shop, text: &str) {
    let copy = shop.client.with_namespace("copy");
    let planned = import(shop, 200, text, json!({}));
    // The queues, the exchanges, the bindings, and the labels of the namespace.
    assert_eq!(each(&planned["changes"], "change").len(), 4 + 6 + 6 + 1);
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let little: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let big: Vec<u8> = windows.encode_utf16().flat_map(u16::to_be_bytes).collect();
    for saved in [windows.as_bytes(), &little, &big] {
        assert_eq!(import(shop, 200, saved, json!({})), planned);
    }
    assert_eq!(copy.list_queues().await.unwrap(), []);

    let done = import(shop, 200, &little, json!({ "agreed": planned["plan"] }));
    assert_eq!(done["applied"], true);
    let again = shop
        .console
        .get("topology/export", &json!({ "namespace": "copy" }));
    assert_eq!(again.json(200)["text"], text);
    assert_eq!(import(shop, 200, text, json!({}))["changes"], json!([]));
}

fn a_mistake_is_named_by_its_line(shop: &Shop) {
    let files: [(&[u8], &str); 6] = [
        (
            b"[queues.a]\r\n\r\nlaese = \"1m\"\r\n",
            "line 3: there is no setting `laese` here: did you mean `lease`?",
        ),
        (
            b"[queues.a]\n# Z\xfcrich\n",
            "line 2: this is neither UTF-8 nor UTF-16",
        ),
        (b"\n[queues.a]\nlease = \"13h\"\n", "line 2: `lease` must"),
        (
            b"[queues.a]\n[[bindings]]\nexchange = \"none\"\nqueue = \"a\"\n",
            "line 2: ",
        ),
        (
            b"[queues.a]\ndead_letter = \"stock\"\n",
            "`stock` is not, and deleting what the file does not declare",
        ),
        (b"# nothing\n", "the file declares nothing"),
    ];
    for (file, words) in files {
        let options =
            json!({ "namespace": "copy", "file": STANDARD.encode(file), "delete_others": true });
        let answer = shop.console.post("topology/import", &options);
        let code = answer.code;
        let refused = answer.json(code);
        assert!((400..500).contains(&code), "{refused}");
        assert_eq!(refused["field"], "file", "{refused}");
        assert!(
            refused["message"].as_str().unwrap().contains(words),
            "{refused}"
        );
    }
}

async fn only_what_was_agreed_is_deleted(shop: &Shop, text: &str) {
    let copy = shop.client.with_namespace("copy");
    let create = async |queue: &str| {
        let created = copy.create_queue(queue, QueueSettings::default());
        created.await.unwrap();
    };
    let plan = || import(shop, 200, text, json!({ "delete_others": true }));
    let agree = |code: u16, planned: &Value| {
        import(
            shop,
            code,
            text,
            json!({ "delete_others": true, "agreed": planned["plan"] }),
        )
    };
    create("old").await;
    assert_eq!(import(shop, 200, text, json!({}))["changes"], json!([]));
    let seen = plan();
    assert_eq!(each(&seen["changes"], "queue"), ["old"]);

    create("new").await;
    assert_eq!(agree(409, &seen)["reason"], "PLAN_CHANGED");
    copy.publish([Publication::to_queue("new", "x")])
        .await
        .unwrap();
    let seen = plan();
    has(
        &seen["changes"][0],
        json!({ "change": "delete", "queue": "new", "messages": 1 }),
    );
    assert_eq!(agree(409, &seen)["reason"], "QUEUE_NOT_EMPTY");
    assert_eq!(copy.list_queues().await.unwrap().len(), 6);

    copy.purge_queue("new", false).await.unwrap();
    agree(200, &plan());
    assert_eq!(copy.list_queues().await.unwrap().len(), 4);
}
