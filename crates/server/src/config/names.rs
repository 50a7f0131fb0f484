//! Finds the setting for a name that was given outside the settings file.

use super::RawConfig;

/// The sections of the file; settings at its top have none.
pub(super) const SECTIONS: [&str; 17] = [
    "",
    "tls",
    "users",
    "amqp",
    "redis",
    "sqs",
    "kafka",
    "activemq",
    "limits",
    "storage",
    "snapshots",
    "archive",
    "stop",
    "metrics",
    "console",
    "log",
    "tracing",
];

/// The key of the setting that is meant by words such as `LIMITS_BODY_BYTES_MAX` or `BODY_BYTES_MAX`, if there is one.
#[must_use]
pub fn setting_called(words: &str) -> Option<String> {
    let words = words.to_lowercase();
    SECTIONS.iter().find_map(|section| {
        let key = words
            .strip_prefix(section)
            .and_then(|rest| rest.strip_prefix('_'))
            .unwrap_or(&words);
        is_known(section, key).then(|| match *section {
            "" => key.to_owned(),
            section => format!("{section}.{key}"),
        })
    })
}

/// Asks the parser, with a value that fits no setting: a known key fails with a type error, any other with "unknown field".
fn is_known(section: &str, key: &str) -> bool {
    let is_key = key.chars().all(|c| c.is_ascii_lowercase() || c == '_');
    let text = match section {
        "" => format!("{key} = [[]]"),
        section => format!("[{section}]\n{key} = [[]]"),
    };
    let read = toml::from_str::<RawConfig>(&text);
    is_key
        && !key.is_empty()
        && read.is_err_and(|error| !error.message().starts_with("unknown field"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_is_known_by_its_words() {
        let cases = [
            ("NODE_ID", Some("node_id")),
            ("LIMITS_BODY_BYTES_MAX", Some("limits.body_bytes_max")),
            ("BODY_BYTES_MAX", Some("limits.body_bytes_max")),
            ("METRICS_QUEUES_MAX", Some("metrics.queues_max")),
            ("IMAGE", None),
            ("", None),
            ("A=B", None),
        ];
        for (words, key) in cases {
            assert_eq!(setting_called(words).as_deref(), key, "{words}");
        }
    }
}
