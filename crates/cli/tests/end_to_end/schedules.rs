//! Schedules on the command line and in topology files, on the cluster that `queues.rs` starts.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::dev::Dev;
use crate::keys::{assert_has, receipt, receive, words};

pub(crate) fn all(dev: &Dev, folder: &Path) {
    dev.ok(&words("queue create ticks"));
    dev.ok(&words(
        "schedule create tick --every 1s --queue ticks --body now",
    ));
    a_schedule_is_changed_in_parts_and_survives_a_file(dev, folder);
    wrong_schedules_change_nothing(dev, folder);
    odd_expressions_are_taken_or_doubted(dev, folder);
    a_schedule_names_the_failing_message_that_blocks_it(dev);
    let tick = receive(dev, "ticks");
    assert_eq!(
        json!([tick["body"], tick["headers"]["ticketrail-schedule"]]),
        json!(["now", "tick"])
    );
    assert_has(&dev.ok(&words("schedule list")), "published message");
    let remarks = dev.run(&words("queue delete ticks --force --yes")).stderr;
    assert_has(
        &String::from_utf8(remarks).unwrap(),
        "schedules that publish there will fail: `tick`",
    );
    dev.ok(&words("schedule delete tick"));
    assert_has(
        &dev.refused(&words("schedule show tick")).1,
        "SCHEDULE_NOT_FOUND",
    );
}

/// A command in a namespace of its own, so that an export has nothing else.
fn in_night(line: &str) -> Vec<&str> {
    [words("--namespace night"), words(line)].concat()
}

fn nightly(dev: &Dev) -> Value {
    dev.json(&in_night("schedule show nightly")).remove(0)
}

fn a_schedule_is_changed_in_parts_and_survives_a_file(dev: &Dev, folder: &Path) {
    dev.ok(&words("namespace create night"));
    dev.ok(&in_night("queue create reports"));
    let (body, file) = (folder.join("body"), folder.join("night.toml"));
    fs::write(&body, b"\xff\0").unwrap();
    let create = "schedule create nightly --zone Asia/Tokyo --queue reports -H z=1 -H a=2 --ttl 1h --priority 9";
    let more = vec!["--cron", "0 2 * * *", "--file", body.to_str().unwrap()];
    let create = [in_night(create), more].concat();
    assert_has(&dev.ok(&create), "T02:00:00+09:00");
    assert_has(&dev.ok(&create), "exists already");
    let shown = dev.ok(&in_night("schedule show nightly"));
    assert_eq!(shown.matches("T02:00:00+09:00").count(), 5, "{shown}");

    let mut settings = nightly(dev)["settings"].take();
    dev.ok(&in_night(
        "schedule update nightly --on-missed all -H z=3 --ttl none",
    ));
    settings["on_missed"] = "all".into();
    settings["message"]["headers"]["z"] = "3".into();
    settings["message"]
        .as_object_mut()
        .unwrap()
        .remove("ttl_seconds");
    assert_eq!(nightly(dev)["settings"], settings);

    dev.ok(&in_night("schedule pause nightly"));
    assert_has(&dev.ok(&in_night("schedule list")), "paused");
    let id = &dev.json(&in_night("schedule run nightly"))[0]["message_id"];
    assert_eq!(&nightly(dev)["history"][0]["message_id"], id);
    assert_has(&dev.ok(&in_night("schedule resume nightly")), "next at");

    fs::write(&file, dev.ok(&in_night("topology export"))).unwrap();
    let apply = [in_night("topology apply"), vec![file.to_str().unwrap()]].concat();
    assert_has(&dev.ok(&apply), "nothing to change");
    dev.ok(&in_night("schedule delete nightly"));
    assert_has(&dev.ok(&apply), "+ schedule nightly");
    assert_eq!(nightly(dev)["settings"], settings);
}

fn wrong_schedules_change_nothing(dev: &Dev, folder: &Path) {
    for (cron, more, told) in [
        ("0 0 30 2 *", "--queue reports", "`--cron`"),
        ("@daily", "--queue reports --zone Europe/Zurch", "`--zone`"),
        ("@daily", "--queue reprots", "`reports`"),
    ] {
        let create = [
            in_night("schedule create wrong"),
            words(more),
            vec!["--cron", cron],
        ];
        let (code, text) = dev.refused(&create.concat());
        assert_eq!(code, 1, "{text}");
        assert_has(&text, told);
    }
    let file = folder.join("wrong.toml");
    let text = "[queues.reports]\n\n[schedules.wrong]\ncron = '0 0 30 2 *'\nqueue = 'reports'\n";
    fs::write(&file, text).unwrap();
    let apply = [in_night("topology apply"), vec![file.to_str().unwrap()]].concat();
    assert_has(&dev.refused(&apply).1, "line 3: `cron`");
    assert_eq!(dev.json(&in_night("schedule list")).len(), 1);
}

fn odd_expressions_are_taken_or_doubted(dev: &Dev, folder: &Path) {
    let remarks = |args: Vec<&str>| {
        let output = dev.run(&args);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    let create = in_night("schedule create odd --queue reports --cron");
    assert_eq!(remarks([create, vec!["0 23-6 * * FRI-MON"]].concat()), "");
    let update = [in_night("schedule update odd --cron"), vec!["*/90 * * * *"]].concat();
    let doubt = "the step of `*/90` exceeds the 60 values of the minute";
    assert_has(&remarks(update), doubt);
    let file = folder.join("odd.toml");
    fs::write(&file, dev.ok(&in_night("topology export"))).unwrap();
    let apply = [in_night("topology apply"), vec![file.to_str().unwrap()]].concat();
    assert_has(&remarks(apply), doubt);
}

fn a_schedule_names_the_failing_message_that_blocks_it(dev: &Dev) {
    dev.ok(&words("queue create brittle"));
    dev.ok(&words(
        "schedule create brittle --every 1s --queue brittle --skip-overlapping",
    ));
    let id = dev.json(&words("schedule run brittle"))[0]["message_id"].clone();
    let mut run = receive(dev, "brittle");
    while run["message_id"] != id {
        run = receive(dev, "brittle");
    }
    dev.ok(&["settle", "brittle", receipt(&run), "--nack"]);
    let began = Instant::now();
    let failing = loop {
        if let Some(failing) = dev.json(&words("schedule list --failing")).pop() {
            break failing;
        }
        assert!(
            began.elapsed() < Duration::from_secs(30),
            "no schedule is failing"
        );
    };
    assert_eq!(
        json!([failing["failure"], failing["failing_message"]]),
        json!(["previous_failing", { "message_id": id, "queue": "brittle" }])
    );
    let warning = String::from_utf8(dev.run(&words("schedule show brittle")).stderr).unwrap();
    assert_has(&warning, &format!("message status brittle {id}"));
    dev.ok(&words("schedule delete brittle"));
}
