//! Each setting of a queue reaches the core, and is answered to the client.

use prost_types::FieldMask;
use ticketrail_core::{QueueChanges, QueueSettings};
use ticketrail_proto::checklist::each_setting;
use ticketrail_proto::error::public_field;

use super::{changes, settings, settings_to_proto};

fn mask(path: &str) -> FieldMask {
    FieldMask {
        paths: vec![path.to_owned()],
    }
}

#[test]
fn a_declaration_has_each_setting() {
    let advice = "Read it in `settings` in crates/grpc/src/convert/queue/mod.rs.";
    each_setting(advice, |setting| {
        settings(Some(&setting.alone)).unwrap() != QueueSettings::default()
    });
}

#[test]
fn an_answer_has_each_setting() {
    let advice = "Write it in `settings_to_proto` in crates/grpc/src/convert/queue/mod.rs.";
    let default = settings_to_proto(&QueueSettings::default());
    each_setting(advice, |setting| {
        settings_to_proto(&settings(Some(&setting.alone)).unwrap()) != default
    });
}

#[test]
fn a_mask_may_name_each_setting() {
    let advice = "Give it an arm in `changes` in crates/grpc/src/convert/queue/change.rs.";
    each_setting(advice, |setting| {
        let change = changes(Some(&setting.alone), Some(&mask(&setting.name)));
        let now = QueueSettings {
            kind: settings(Some(&setting.alone)).unwrap().kind,
            ..QueueSettings::default()
        };
        let changes = change.and_then(|change| change.of(&now));
        changes.is_ok_and(|changes| changes != QueueChanges::default())
    });
}

#[test]
fn a_setting_that_the_mask_does_not_name_is_refused() {
    let advice = "Give it a row in `given` in crates/grpc/src/convert/queue/kinds.rs.";
    each_setting(advice, |setting| {
        let other = match setting.name.as_str() {
            "overflow" => "on_reject",
            _ => "overflow",
        };
        changes(Some(&setting.alone), Some(&mask(other))).is_err()
    });
}

#[test]
fn a_refusal_has_the_public_name_of_each_setting() {
    let advice = "Give it a row in `differences` in crates/core/src/data/settings.rs. If the core has another name for it than the proto file, \
                  translate `NAME` and `settings.NAME` in `public_field` in crates/proto/src/error/rejection.rs.";
    each_setting(advice, |setting| {
        let wanted = settings(Some(&setting.alone)).unwrap();
        let differences = QueueSettings::default().differences(&wanted);
        // For the core, a stream without a limit keeps for ever.
        setting.name == "keep_forever"
            || differences.into_iter().any(|name| {
                let path = format!("settings.{name}").leak();
                public_field(name) == setting.name
                    && public_field(path) == format!("settings.{}", setting.name)
            })
    });
}
