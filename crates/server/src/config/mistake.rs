//! What is wrong in a node's configuration file, and the remedy.

use ticketrail_hints::{TomlLocation, toml_mistake, unknown_field};
use toml::de::Error;

use super::names::{SECTIONS, setting_called};

/// Like [`toml_mistake`], but for a node's settings: for a misplaced setting, the message says which section it belongs in.
pub(super) fn in_settings(text: &str, error: &Error) -> String {
    let place = TomlLocation::of(text, error);
    match misplaced(&place, error) {
        Some(what) => format!("line {}: {what}", place.number),
        None => toml_mistake(text, error),
    }
}

fn misplaced(place: &TomlLocation<'_>, error: &Error) -> Option<String> {
    let (name, mut known) = unknown_field(error)?;
    // Take the full key from the line: for a dotted key such as `tls.require` in a section, the error names only `tls`.
    let written = place.line.split_once('=')?.0.trim();
    let words = written.replace(['-', '.'], "_");
    let setting = setting_called(words.trim_start_matches("TICKETRAIL_"))?;
    let (key, home) = match setting.split_once('.') {
        Some((section, key)) => (key, format!("under `[{section}]`")),
        None => (
            &*setting,
            "at the top of the file, before the first `[section]`".to_owned(),
        ),
    };
    if SECTIONS.contains(&key) {
        return None;
    }
    Some(match known.any(|here| here == key) {
        true => format!("unknown field `{name}`: did you mean `{key}`?"),
        false => format!("`{written}` is in the wrong section: write `{key}` {home}"),
    })
}

#[cfg(test)]
mod tests {
    use super::super::RawConfig;
    use super::*;

    #[test]
    fn a_mistake_is_told_with_its_line_and_its_remedy_and_without_its_value() {
        for (text, told) in [
            (
                "[tls]\ntrust_disk = true",
                "write `trust_disk` at the top of the file",
            ),
            (
                "[tls]\nlimits.body_bytes_max = 1",
                "write `body_bytes_max` under `[limits]`",
            ),
            ("\nrequire = true", "write `require` under `[tls]`"),
            ("\nTICKETRAIL_NODE_ID=1", "did you mean `node_id`?"),
            ("\n[TLS]", "did you mean `tls`?"),
            ("[tls]\n[tls]", "move its settings to the first section"),
            (
                "[tls]\nrequire = 'secret'",
                "`require` must be `true` or `false`, without quotes",
            ),
            ("[tls]\nrequire = True", "in lower case"),
            ("[tls]\nrequire = truecatch_up = true", "a line of its own"),
            ("[limits]\nbody_bytes_max = \"4MiB\"", "4 MiB is 4194304"),
            ("[limits]\nbody_bytes_max = 4MiB", "4 MiB is 4194304"),
            ("[stop]\ntimeout_ms = '5s'", "2 s is 2000"),
            ("[kafka]\ndefault_retention_ms = '1d'", "2 s is 2000"),
            ("\nnode_id = -1", "negative or too large"),
            ("\nlisten = 0.0.0.0:7400", "text in quotes"),
            ("\njoin = ['secret']", "a string in quotes"),
            ("\ntls = true", "must be a section"),
            ("\nlisten = “secret”", "typographic quotes"),
            ("\nnode_id\u{a0}= 1", "invisible character"),
            ("\nnode_id: 1", "not YAML"),
            ("\n```toml", "Markdown"),
            ("\n; secret", "begins with `#`"),
            ("\ndata_dir = \"C:\\secret\"", "single quotes"),
            ("[tls]\nkey = \"-----BEGIN\nsecret\"", "needs three quotes"),
            ("[tls]\nkey = '''secret", "copy it again"),
        ] {
            let said = in_settings(text, &toml::from_str::<RawConfig>(text).unwrap_err());
            assert!(
                said.starts_with("line 2: ") && said.contains(told),
                "{text}: {said}"
            );
            assert!(!said.contains("secret"), "{said}");
        }
    }
}
