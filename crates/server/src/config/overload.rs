//! Section `[limits]`: how much work a node accepts at a time, and how much of its resources must stay free.

use ticketrail_broker::{AdmissionConfig, PublishBudget};

use super::raw::RawLimits;
use super::setting::{Setting, setting};
use super::validated::ConfigError;
use crate::{host, limits};

/// The limits on concurrent work that protect a node from overload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OverloadLimits {
    /// Connections of clients.
    pub connections_max: usize,
    /// The limits of the broker's admission control.
    pub admission: AdmissionConfig,
}

/// How many streams of one kind fit into their part of the memory, if each may hold `bytes`.
fn streams_hard(memory_bytes_max: u64, bytes: u32) -> u32 {
    let streams = memory_bytes_max / limits::WINDOWS_PART / u64::from(bytes);
    u32::try_from(streams).unwrap_or(u32::MAX)
}

/// Validates the configured limits and fills in the defaults. `request_bytes_max` is the size of the largest allowed request.
pub(super) fn overload_limits(
    limits: &RawLimits,
    request_bytes_max: usize,
) -> Result<OverloadLimits, ConfigError> {
    let default = AdmissionConfig::default();
    let request = u32::try_from(request_bytes_max).unwrap_or(u32::MAX);
    // Each byte budget must hold a request of the maximum size, or such a request could never be admitted.
    let bytes = |setting: Setting<u32>, default: u32, least: u32, why| {
        let checked = setting.must_be(&format!("at least {least}, {why}"), |value| value >= least);
        checked.map(|value| value.unwrap_or(default.max(least)))
    };
    let publish_bytes = |setting, default| {
        let least = PublishBudget::least(request);
        bytes(setting, default, least, "four of the largest requests")
    };
    let count = |setting: &Setting<u32>| setting.must_be("1 or more", |value| value > 0);
    let memory_share = host::memory_bytes() / 100 * limits::MEMORY_PERCENT_DEFAULT;
    let memory_bytes_max = setting!(limits.memory_bytes_max)
        .at_least(limits::MEMORY_BYTES_MIN)?
        .unwrap_or(memory_share.max(limits::MEMORY_BYTES_MIN));
    let streams = |setting: Setting<u32>, default: u32, bytes: u32| {
        count(&setting)?;
        let hard = streams_hard(memory_bytes_max, bytes);
        let what = format!(
            "at most {hard}: the streams, at {bytes} bytes each, must fit \
             into one {}th of `limits.memory_bytes_max`",
            limits::WINDOWS_PART
        );
        let checked = setting.must_be(&what, |value| value <= hard);
        checked.map(|value| value.unwrap_or(default.min(hard)))
    };
    let connections = count(&setting!(limits.connections_max))?;
    let admission = AdmissionConfig {
        publish_bytes_max: publish_bytes(
            setting!(limits.publish_bytes_max),
            default.publish_bytes_max,
        )?,
        connection_bytes_max: publish_bytes(
            setting!(limits.connection_bytes_max),
            default.connection_bytes_max,
        )?,
        reserved_bytes_max: bytes(
            setting!(limits.reserved_bytes_max),
            default.reserved_bytes_max,
            request,
            "the largest request",
        )?,
        body_bytes_max: limits.body_bytes_max.unwrap_or(default.body_bytes_max),
        memory_bytes_max,
        disk_free_bytes_min: limits
            .disk_free_bytes_min
            .unwrap_or(default.disk_free_bytes_min),
        disk_free_percent_min: setting!(limits.disk_free_percent_min)
            .within(0..=90)?
            .unwrap_or(default.disk_free_percent_min),
        apply_lag_entries_max: count(&setting!(limits.apply_lag_entries_max))?
            .map_or(default.apply_lag_entries_max, u64::from),
        publish_streams_max: streams(
            setting!(limits.publish_streams_max),
            default.publish_streams_max,
            limits::STREAM_WINDOW_BYTES,
        )?,
        consumers_max: streams(
            setting!(limits.consumers_max),
            default.consumers_max,
            limits::CONSUMER_BYTES,
        )?,
        grpc_consumers_max: streams_hard(memory_bytes_max, limits::STREAM_WINDOW_BYTES),
        backlog_bytes_per_second: setting!(limits.backlog_bytes_per_second)
            .at_least(limits::BACKLOG_RATE_MIN)?,
        long_polls_max: count(&setting!(limits.long_polls_max))?.unwrap_or(default.long_polls_max),
    };
    Ok(OverloadLimits {
        connections_max: connections.map_or(limits::CONNECTIONS_DEFAULT, |max| max as usize),
        admission,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUEST: usize = 6 << 20;

    #[test]
    fn what_cannot_work_is_refused_by_name() {
        let written = RawLimits::default;
        let refused = |written: RawLimits| {
            let refused = overload_limits(&written, REQUEST).unwrap_err();
            refused.to_string()
        };
        // The budget must hold four requests: streams get three quarters of it, and single calls only one quarter.
        let publish_bytes_max = Some(4 * REQUEST as u32 - 1);
        let too_small = refused(RawLimits {
            publish_bytes_max,
            ..written()
        });
        assert!(
            too_small.contains("limits.publish_bytes_max"),
            "{too_small}"
        );
        let none = refused(RawLimits {
            consumers_max: Some(0),
            ..written()
        });
        assert!(none.contains("limits.consumers_max"), "{none}");
        let all = refused(RawLimits {
            disk_free_percent_min: Some(91),
            ..written()
        });
        assert!(all.contains("limits.disk_free_percent_min"), "{all}");
    }

    #[test]
    fn defaults_grow_with_the_largest_request() {
        let limits = overload_limits(&RawLimits::default(), 33 << 20).unwrap();
        assert_eq!(limits.admission.connection_bytes_max, 132 << 20);
        assert_eq!(limits.admission.publish_bytes_max, 132 << 20);
        assert_eq!(limits.admission.reserved_bytes_max, 33 << 20);
    }

    #[test]
    fn what_all_streams_may_send_unread_fits_into_the_memory() {
        let of = |memory_bytes_max: u64, consumers_max: Option<u32>| {
            let written = RawLimits {
                memory_bytes_max: Some(memory_bytes_max),
                consumers_max,
                ..RawLimits::default()
            };
            overload_limits(&written, REQUEST)
        };
        for memory in [256 << 20, 1 << 30, 1 << 40] {
            let AdmissionConfig {
                publish_streams_max,
                grpc_consumers_max,
                ..
            } = of(memory, None).unwrap().admission;
            let streams = u64::from(publish_streams_max) + u64::from(grpc_consumers_max);
            assert!(streams * u64::from(limits::STREAM_WINDOW_BYTES) <= memory / 4);
            assert!(grpc_consumers_max >= 128, "{memory}");
        }
        // The default of a machine with 2 GiB.
        let small = of((2 << 30) / 100 * 60, None).unwrap();
        assert!(small.admission.consumers_max >= 10_000);
        assert!(of(1 << 30, Some(16_384)).is_ok());
        let refused = of(1 << 30, Some(16_385)).unwrap_err().to_string();
        assert!(refused.contains("limits.consumers_max"), "{refused}");
        assert!(refused.contains("at most 16384"), "{refused}");
    }
}
