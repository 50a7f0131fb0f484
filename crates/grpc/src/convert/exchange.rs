use ticketrail_core::exchange::RouteStep;
use ticketrail_core::{Binding, Destination};
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};

use super::Checked;

/// Reads the new alternate exchange from an update. It is the only exchange setting that can change, and the mask must name it.
pub(crate) fn changed_alternate(
    wire: Option<v1::ExchangeSettings>,
    mask: Option<&prost_types::FieldMask>,
) -> Checked<Option<String>> {
    let wire = wire.unwrap_or_default();
    let paths = mask.map(|mask| mask.paths.as_slice()).unwrap_or_default();
    for (place, path) in paths.iter().enumerate() {
        if path != "alternate_exchange" {
            let must = "`alternate_exchange`, the only field that can be changed";
            return Err(Problem::invalid_field(
                format!("update_mask.paths[{place}]"),
                must,
            ));
        }
    }
    if paths.is_empty() {
        let must = "the name of what to change, `alternate_exchange`";
        return Err(Problem::invalid_field("update_mask", must));
    }
    if wire.r#type != 0 {
        let must = "absent: the type of an exchange never changes";
        return Err(Problem::invalid_field("settings.type", must));
    }
    let flags = [
        ("settings.auto_delete", wire.auto_delete),
        ("settings.rabbitmq_rules", wire.rabbitmq_rules),
    ];
    if let Some((field, _)) = flags.into_iter().find(|(_, is_set)| *is_set) {
        return Err(Problem::invalid_field(field, "absent: it never changes"));
    }
    Ok(Some(wire.alternate_exchange).filter(|name| !name.is_empty()))
}

/// Converts one step of a message's route to its public form.
pub(crate) fn route_step(step: &RouteStep) -> v1::RouteStep {
    let step = match (&step.rule, &step.to) {
        (Some(rule), to) => v1::route_step::Step::Binding(public::binding(&Binding {
            exchange: step.exchange.clone(),
            to: to.clone(),
            rule: rule.clone(),
        })),
        (None, Destination::Queue(queue)) => v1::route_step::Step::DefaultToQueue(queue.clone()),
        (None, Destination::Exchange(alternate)) => {
            v1::route_step::Step::Alternate(v1::AlternateStep {
                exchange: step.exchange.clone(),
                alternate_exchange: alternate.clone(),
            })
        }
    };
    v1::RouteStep { step: Some(step) }
}

#[cfg(test)]
mod tests {
    use ticketrail_broker::Valid;

    use super::*;

    #[test]
    fn an_exchange_has_a_type_that_stays() {
        let wire = |kind: i32, alternate: &str| v1::ExchangeSettings {
            r#type: kind,
            alternate_exchange: alternate.to_owned(),
            ..Default::default()
        };
        let there = Valid::exchange_settings(Some(&wire(3, "rest"))).unwrap();
        let back = public::exchange_settings(&there);
        assert_eq!(back, wire(3, "rest"));
        for kind in [0, 77] {
            assert!(Valid::exchange_settings(Some(&wire(kind, ""))).is_err());
        }
        assert!(Valid::exchange_settings(None).is_err());
        let mask = |paths: &[&str]| prost_types::FieldMask {
            paths: paths.iter().map(|&path| path.to_owned()).collect(),
        };
        let change = |settings, paths: &[&str]| changed_alternate(settings, Some(&mask(paths)));
        let alternate = ["alternate_exchange"];
        let other = change(Some(wire(0, "other")), &alternate);
        assert_eq!(other, Ok(Some("other".to_owned())));
        assert_eq!(change(None, &alternate), Ok(None));
        assert!(change(Some(wire(1, "other")), &alternate).is_err());
        assert!(change(None, &["type"]).is_err() && change(None, &[]).is_err());
    }
}
