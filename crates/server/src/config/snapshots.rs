//! Section `[snapshots]`: what is kept for nodes that lag, and how they catch up.

use serde::Deserialize;

use super::ConfigError;
use super::setting::{Setting, setting};

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
const TIB: u64 = 1 << 40;

/// As written.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RawSnapshots {
    /// Bytes applied between snapshots (default 1 GiB; 1 MiB to 1 TiB).
    pub every_bytes: Option<u64>,
    /// Log kept for lagging nodes. A node further behind gets a snapshot (default 1 GiB; 1 MiB to 1 TiB).
    pub log_bytes_kept: Option<u64>,
    /// Rate limit for fetching a snapshot (default 128 MiB; 64 KiB to 1 TiB).
    pub fetch_bytes_per_second: Option<u64>,
    /// Bytes that may be applied while a peer or backup reads a snapshot. A slower reader must start again (default 8 GiB; 64
    /// MiB to 1 TiB).
    pub hold_bytes_max: Option<u64>,
}

/// Section `[snapshots]`, validated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Snapshots {
    /// Bytes applied between two snapshot files.
    pub every_bytes: u64,
    /// Bytes of log that are kept for nodes which lag.
    pub log_bytes_kept: u64,
    /// Bytes per second of a fetch.
    pub fetch_bytes_per_second: u64,
    /// How many bytes of entries may be applied while a snapshot is being read. A slower reader has to start again.
    pub hold_bytes_max: u64,
}

impl Snapshots {
    pub(super) fn validate(snapshots: &RawSnapshots) -> Result<Self, ConfigError> {
        let bytes = |setting: Setting<u64>, min: u64| {
            let what = format!("{min} to {TIB} bytes");
            setting.must_be(&what, |value| (min..=TIB).contains(&value))
        };
        Ok(Self {
            every_bytes: bytes(setting!(snapshots.every_bytes), MIB)?.unwrap_or(GIB),
            log_bytes_kept: bytes(setting!(snapshots.log_bytes_kept), MIB)?.unwrap_or(GIB),
            fetch_bytes_per_second: bytes(setting!(snapshots.fetch_bytes_per_second), 64 << 10)?
                .unwrap_or(128 * MIB),
            hold_bytes_max: bytes(setting!(snapshots.hold_bytes_max), 64 * MIB)?.unwrap_or(8 * GIB),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_out_of_bounds_is_named() {
        assert!(Snapshots::validate(&RawSnapshots::default()).is_ok());
        let written = RawSnapshots {
            log_bytes_kept: Some(1),
            ..RawSnapshots::default()
        };
        let error = Snapshots::validate(&written).unwrap_err().to_string();
        assert!(error.contains("snapshots.log_bytes_kept"), "{error}");
    }
}
