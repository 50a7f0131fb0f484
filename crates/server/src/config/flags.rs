//! The settings from flags and environment, and how they are merged with the file.

use std::fmt;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::raw::read_file;
use super::{ConfigError, RawConfig, setting_called};

/// The settings from flags and environment, which win over the file.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Flags {
    /// An object with keys such as `amqp_listen`, and null for a flag that was not given. TOML's values have no null and no `u64`.
    pub values: Value,
    /// `data_dir`. Paths are kept apart from `values`, because they need not be UTF-8.
    pub data_dir: Option<PathBuf>,
    /// `sqs.signing_key_file`.
    pub sqs_signing_key_file: Option<PathBuf>,
}

impl Flags {
    /// Reads the settings file, if there is one, and merges the flags into it.
    ///
    /// # Panics
    /// If a key of `values` is no setting.
    pub fn over_file(&self, path: Option<&Path>) -> Result<RawConfig, ConfigError> {
        match path {
            Some(path) => read_file(path, |text| self.over(text)),
            None => Ok(self.over("").expect("a flag has the type of its setting")),
        }
    }

    fn over(&self, text: &str) -> Result<RawConfig, String> {
        // Check the file by itself: merged values have no line numbers, and a flag would hide a mistake.
        RawConfig::parse(text)?;
        let mut settings = toml::from_str::<Value>(text).map_err(|e| e.message().to_owned())?;
        // A private key from the file must not be paired with a certificate from a flag.
        if self.values["tls_certificate"].is_string() {
            set(&mut settings, "tls.key", Value::Null)?;
        }
        let flags = self.values.as_object().into_iter().flatten();
        for (flag, value) in flags.filter(|(_, value)| !value.is_null()) {
            let key = setting_called(flag).expect("a flag is named after its setting");
            set(&mut settings, &key, value.clone())?;
        }
        let mut raw: RawConfig = serde_json::from_value(settings).map_err(|e| e.to_string())?;
        let key_file = self.sqs_signing_key_file.clone();
        raw.sqs.signing_key_file = key_file.or(raw.sqs.signing_key_file);
        raw.data_dir = self.data_dir.clone().or(raw.data_dir);
        Ok(raw)
    }
}

fn set(settings: &mut Value, key: &str, value: Value) -> Result<(), String> {
    match key.split_once('.') {
        Some((section, _)) if settings[section].is_array() => {
            return Err(format!("`{section}` must be a section"));
        }
        Some((section, name)) => settings[section][name] = value,
        None => settings[key] = value,
    }
    Ok(())
}

impl fmt::Debug for Flags {
    /// Omits all fields, because they may contain private keys.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Flags").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn merged(values: Value, file: &str) -> Result<RawConfig, String> {
        let flags = Flags {
            values,
            ..Flags::default()
        };
        flags.over(file)
    }

    #[test]
    fn flags_come_before_the_file() {
        let flags = json!({"node_id": u64::MAX, "listen": null, "redis_listen": "flag:1"});
        let file = "node_id = 1\nlisten = 'file:2'\n[redis]\nlisten = 'file:1'\nallow_flush = true";
        let raw = merged(flags.clone(), file).unwrap();
        assert_eq!(raw.node_id, Some(u64::MAX));
        assert_eq!(raw.listen.as_deref(), Some("file:2"));
        assert_eq!(raw.redis.listen.as_deref(), Some("flag:1"));
        assert_eq!(raw.redis.allow_flush, Some(true));

        let why = merged(flags, "\nnode_id = 'one'").unwrap_err();
        assert!(why.starts_with("line 2: "), "{why}");
    }

    #[test]
    fn a_certificate_from_a_flag_does_not_get_the_key_of_the_file() {
        let key = |flags: Value| merged(flags, "[tls]\nkey = 'file'").unwrap().tls.key;
        assert_eq!(key(json!({"tls_ca": "a"})).as_deref(), Some("file"));
        assert_eq!(key(json!({"tls_certificate": "a"})), None);
        let both = json!({"tls_certificate": "a", "tls_key": "flag"});
        assert_eq!(key(both).as_deref(), Some("flag"));
    }
}
