//! The commands that copy a node's settings to its machine, and start the packaged service there.
//!
//! The commands use `ssh -n` so that they can be pasted all at once: otherwise `ssh` would read the later lines as its input.

use std::path::{Path, PathBuf};

use super::super::host::{SETTINGS, beside_settings, install, login};
use super::Node;
use crate::show::quoted;

/// The one folder that the shipped service may write to.
const STATE_DIRECTORY: &str = "/var/lib/ticketrail";
const DROP_INS: &str = "/etc/systemd/system/ticketrail.service.d";
/// What `ProtectHome` hides from the service.
const HOMES: [&str; 3] = ["/home", "/root", "/run/user"];
/// What `PrivateTmp` hides from the service.
const TEMPORARY: [&str; 2] = ["/tmp", "/var/tmp"];

/// The commands that install `file`, the node's shell-quoted settings path. With `has_key`, only the service may read the copy.
pub(super) fn commands(node: &Node, file: &str, has_key: bool) -> Vec<String> {
    let login = login(&node.host);
    let mut commands = vec![match has_key {
        true => install(file, &node.host, SETTINGS),
        false => format!("scp {file} {}", beside_settings(&node.host, SETTINGS)),
    }];
    // Resolve a relative path against `/`, the working directory of a systemd service.
    let folder: PathBuf = Path::new("/").join(&node.data_dir).components().collect();
    if !folder.starts_with(STATE_DIRECTORY) {
        let name = quoted(&folder.display().to_string());
        let make = quoted(&format!(
            "install -d -o ticketrail -g ticketrail -m 0750 {name}"
        ));
        commands.push(format!("ssh -n {login} {make}"));
        let lines: Vec<String> = drop_in(&folder).iter().map(|line| quoted(line)).collect();
        commands.push(format!(
            "printf '%s\\n' {} | ssh {login} 'mkdir -p {DROP_INS} && cat >{DROP_INS}/data-dir.conf && systemctl daemon-reload'",
            lines.join(" ")
        ));
    }
    commands.push(match node.replaces {
        None => format!("ssh -n {login} systemctl enable --now ticketrail"),
        // Restart: on a replaced node's machine, the service may still be running with the old settings.
        Some(_) => {
            format!("ssh -n {login} 'systemctl enable ticketrail; systemctl restart ticketrail'")
        }
    });
    commands
}

/// The lines that let the service write to a folder, once its disk is mounted.
fn drop_in(folder: &Path) -> Vec<String> {
    let is_in = |tops: &[&str]| tops.iter().any(|top| folder.starts_with(top));
    let path = folder.display().to_string().replace('%', "%%");
    let path = match path.contains([' ', '\'', '"', '\\', ':']) {
        true => format!("\"{}\"", path.replace('\\', r"\\").replace('"', "\\\"")),
        false => path,
    };
    let mut lines = vec![
        "[Unit]".to_owned(),
        format!("RequiresMountsFor={path}"),
        "[Service]".to_owned(),
    ];
    if is_in(&HOMES) {
        lines.push("ProtectHome=tmpfs".to_owned());
    }
    lines.push(match is_in(&HOMES) || is_in(&TEMPORARY) {
        true => format!("BindPaths={path}"),
        false => format!("ReadWritePaths={path}"),
    });
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(host: &str, data_dir: &str) -> Vec<String> {
        let node = Node {
            id: 1,
            host: host.to_owned(),
            port: 7_400,
            replaces: None,
            place_on_machine: 0,
            data_dir: data_dir.into(),
            file: PathBuf::new(),
        };
        commands(&node, "file", false)
    }

    #[test]
    fn scp_gets_the_brackets_of_an_address_and_ssh_does_not() {
        let expected = [
            "scp file 'root@[fd00::1]:/etc/ticketrail/ticketrail.toml'",
            "ssh -n root@fd00::1 systemctl enable --now ticketrail",
        ];
        assert_eq!(told("[fd00::1]", "/var/lib/ticketrail/data"), expected);
    }

    #[test]
    fn a_folder_elsewhere_is_opened_to_the_service() {
        for (folder, line) in [
            ("/data/", "'ReadWritePaths=/data'"),
            (
                "/var/lib/ticketrail-2",
                "'ReadWritePaths=/var/lib/ticketrail-2'",
            ),
            ("./data", "'ReadWritePaths=/data'"),
            ("/mnt/100% mine", "'ReadWritePaths=\"/mnt/100%% mine\"'"),
            (
                "/home/me/data",
                "'ProtectHome=tmpfs' 'BindPaths=/home/me/data'",
            ),
            ("/var/tmp/data", "'[Service]' 'BindPaths=/var/tmp/data'"),
        ] {
            let commands = told("a", folder);
            assert!(commands[1].contains("install -d"), "{commands:?}");
            assert!(commands[2].contains(line), "{commands:?}");
        }
    }
}
