//! Parses a node's host name, and formats it for `ssh` and `scp` commands.

use crate::show::quoted;

const CLIENT_PORT: u16 = 7_400;
/// The configuration folder of the packaged systemd service.
pub(super) const SETTINGS_FOLDER: &str = "/etc/ticketrail";
/// The name of the settings file in that folder.
pub(super) const SETTINGS: &str = "ticketrail.toml";

/// Reads `HOST` or `HOST:PORT`.
pub(super) fn host_and_port(written: &str) -> Option<(&str, u16)> {
    // An IPv6 address has colons of its own, and stands in brackets.
    let (host, port) = match written.rsplit_once(':') {
        Some((host, port)) if !written.ends_with(']') => (host, port.parse().ok()?),
        _ => (written, CLIENT_PORT),
    };
    let is_host = !host.is_empty()
        && (host.starts_with('[') && host.ends_with(']') || !host.contains([':', '[', ']']))
        && !host.contains(|c: char| c.is_whitespace() || "/@,=\"\\".contains(c));
    (is_host && port != 0).then_some((host, port))
}

pub(super) fn is_here(host: &str) -> bool {
    host == "localhost" || host == "[::1]" || host.starts_with("127.")
}

/// Quotes addresses for the shell if needed; it would treat the brackets of an IPv6 address as a glob.
pub(super) fn quoted_address(text: &str) -> String {
    let without = text.replace(['@', ','], "");
    match quoted(&without) == without {
        true => text.to_owned(),
        false => quoted(text),
    }
}

/// The destination for ssh, which does not take the brackets of an IPv6 address.
pub(super) fn login(host: &str) -> String {
    quoted_address(&format!("root@{}", host.trim_matches(['[', ']'])))
}

/// The scp destination of a file beside the service's settings. scp needs the brackets of an IPv6 address.
pub(super) fn beside_settings(host: &str, name: &str) -> String {
    quoted_address(&format!("root@{host}:{SETTINGS_FOLDER}/{name}"))
}

/// The command that puts `file`, quoted for a shell, beside the service's settings, where only the service's user can read it.
///
/// scp creates the copy with the mode of the original, so no other user can ever open a key. A running node reads these files: the
/// copy gets its name only when it is whole and has its owner.
pub(super) fn install(file: &str, host: &str, name: &str) -> String {
    let new = format!("{name}.new");
    format!(
        "scp {file} {} && ssh -n {} 'cd {SETTINGS_FOLDER} && chown ticketrail: {new} && chmod 600 {new} && mv {new} {name}'",
        beside_settings(host, &new),
        login(host)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_gets_its_name_last() {
        let expected = "scp file 'root@[fd00::1]:/etc/ticketrail/node.pem.new' && ssh -n root@fd00::1 'cd /etc/ticketrail && \
                        chown ticketrail: node.pem.new && chmod 600 node.pem.new && mv node.pem.new node.pem'";
        assert_eq!(install("file", "[fd00::1]", "node.pem"), expected);
        assert_eq!(quoted_address("a:1,b:2"), "a:1,b:2");
    }
}
