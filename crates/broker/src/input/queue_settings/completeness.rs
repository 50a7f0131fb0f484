//! Tests that every queue setting reaches the state machine, and is reported back to the client.

use ticketrail_core::{QueueChanges, QueueSettings};
use ticketrail_proto::checklist::{Setting, each_setting};
use ticketrail_proto::error::public_field;
use ticketrail_proto::{public, v1};

use super::{of_queue, update};

fn declared(setting: &Setting) -> QueueSettings {
    let mut wire = setting.alone.clone();
    // A stream needs a retention.
    wire.keep_forever |= wire.kind() == v1::QueueKind::Stream && wire.max_age.is_none();
    of_queue(Some(&wire)).unwrap()
}

fn mask(path: &str) -> [String; 1] {
    [path.to_owned()]
}

#[test]
fn a_declaration_has_each_setting() {
    let advice = "End the row of a scalar with `=> Setting(field)` in crates/proto/src/settings.rs. \
                  Give another setting an arm in `read` in crates/broker/src/input/queue_settings/values.rs.";
    each_setting(advice, |setting| {
        declared(setting) != QueueSettings::default()
    });
}

#[test]
fn an_answer_has_each_setting() {
    let advice =
        "Unless it is a scalar, write it in `queue_settings` in crates/proto/src/public.rs.";
    let default = public::queue_settings(&QueueSettings::default());
    each_setting(advice, |setting| {
        public::queue_settings(&declared(setting)) != default
    });
}

#[test]
fn a_mask_may_name_each_setting() {
    let advice = "Give it a row with this `public_name` in crates/core/src/data/settings/table.rs.";
    each_setting(advice, |setting| {
        let change = update(Some(&setting.alone), &mask(&setting.name));
        let now = QueueSettings {
            kind: declared(setting).kind,
            ..QueueSettings::default()
        };
        let changes = change.and_then(|change| change.of(&now));
        changes.is_ok_and(|changes| changes != QueueChanges::default())
    });
}

#[test]
fn a_setting_that_the_mask_does_not_name_is_refused() {
    let advice = "Give it a row in crates/proto/src/settings.rs.";
    each_setting(advice, |setting| {
        let other = match setting.name.as_str() {
            "overflow" => "on_reject",
            _ => "overflow",
        };
        update(Some(&setting.alone), &mask(other)).is_err()
    });
}

#[test]
fn a_refusal_has_the_public_name_of_each_setting() {
    let advice = "Give it a row with this `public_name` in crates/core/src/data/settings/table.rs.";
    each_setting(advice, |setting| {
        let wanted = declared(setting);
        let differences = QueueSettings::default().differences(&wanted);
        // `keep_forever` is exempt: the state machine has no such setting, and represents it as a stream without limits.
        setting.name == "keep_forever"
            || differences.into_iter().any(|name| {
                let path = format!("settings.{name}").leak();
                public_field(name) == setting.name
                    && public_field(path) == format!("settings.{}", setting.name)
            })
    });
}
