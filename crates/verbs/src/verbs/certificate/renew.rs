//! `ticketrail certificate renew`: new certificates and keys in the files of nodes. `replace-ca` changes the same files.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde_json::json;
use ticketrail_tls::{Ca, Certificate, time_text};

use super::super::host::{SETTINGS, SETTINGS_FOLDER, install, is_here};
use super::node_file::{NodeFile, Pair};
use super::{
    CaFolder, INSTALLED_CA, INSTALLED_NODE, NodeCertificate, membership, names, to_json,
    warn_of_end, with_commands,
};
use crate::args::{NodeFiles, RenewCertificates, Validity};
use crate::failure::{Failure, Result};
use crate::file_set::{FileSet, folder_of, in_folder, quoted_path};
use crate::invocation::Context;
use crate::show::{self, Show};

/// The file of a node whose certificate the operator's CA has issued.
pub(super) struct Node {
    pub(super) file: NodeFile,
    /// The certificate that the node presents to peers; after a renewal, the new one.
    pub(super) certificate: Certificate,
    /// The files referenced by the node's settings that this command has changed.
    changed: Vec<String>,
}

/// Which files to install on a node that uses separate PEM files. A settings file contains both the certificate and the CA.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Install {
    Certificate,
    Ca,
    Both,
}

/// Renews the files. If `context` is `None`, the running cluster is not asked.
pub(super) async fn run(
    show: Show,
    context: Option<Result<Context>>,
    args: &RenewCertificates,
) -> Result {
    let mut files = FileSet::default();
    let (folder, mut nodes) = read(&args.nodes, &files)?;
    if let Some(context) = &context {
        membership::check(context.as_ref().ok(), &folder, &nodes).await?;
    }
    for (place, node) in nodes.iter_mut().enumerate() {
        let ca = folder.named(&node.certificate.issuer)?;
        let validity = (args.nodes.validity, place);
        node.renew(ca, &folder, &args.names, validity, &mut files)?;
    }
    write(files, &mut nodes)?;
    tell(show, &nodes, &folder, "renewed", Install::Certificate)?;
    show::remark(
        "a running node uses its new file within 3 seconds, without a restart; `ticketrail cluster tls` shows what each one uses",
    );
    Ok(())
}

/// Reads the CA and the files, and refuses those of another CA.
pub(super) fn read(args: &NodeFiles, files: &FileSet) -> Result<(CaFolder, Vec<Node>)> {
    let mut nodes = Vec::new();
    for path in args.files.iter().filter(|path| !CaFolder::is_of_ca(path)) {
        let file = NodeFile::read(path, files)?;
        let (_, certificate) = file.own.leaf(files)?;
        nodes.push(Node {
            file,
            certificate,
            changed: Vec::new(),
        });
    }
    let Some(first) = nodes.first() else {
        return Err(Failure::Usage(
            "these are files of the CA, which is not renewed but replaced, by `ticketrail certificate replace-ca`: name the files of the nodes"
                .to_owned(),
        ));
    };
    let beside = folder_of(&first.file.path);
    let ca_dir = args.ca_dir.as_deref().unwrap_or(beside);
    let Some(folder) = CaFolder::read(ca_dir)? else {
        return Err(first.of_another_ca(&format!("and {}", CaFolder::absent(ca_dir))));
    };
    for node in &nodes {
        if !folder.trusts(&node.certificate.issuer) {
            return Err(node.of_another_ca(&folder.instead()));
        }
        if node.certificate.is_ca {
            return Err(Failure::Refused(format!(
                "`{}` has the certificate of a CA, not that of a node: leave it out",
                node.file.path.display()
            )));
        }
    }
    Ok((folder, nodes))
}

/// Writes `files`, and records for each node which of the files referenced by its settings were changed.
pub(super) fn write(files: FileSet, nodes: &mut [Node]) -> Result {
    for node in nodes {
        for place in node.file.places() {
            let name = quoted_path(&place.file);
            if place.file != node.file.path
                && files.replacement(&place.file).is_some()
                && !node.changed.contains(&name)
            {
                node.changed.push(name);
            }
        }
    }
    files.write()
}

/// Says what was done to each file, and how it gets to its node.
pub(super) fn tell(
    show: Show,
    nodes: &[Node],
    folder: &CaFolder,
    what: &str,
    wanted: Install,
) -> Result {
    let mut replaces_settings = false;
    for node in nodes {
        let next = node.commands(folder, wanted);
        replaces_settings |= node.file.is_settings && !next.is_empty();
        let until = time_text(node.certificate.not_after);
        let mut sentence = format!("{what}, valid until {until}");
        if !node.changed.is_empty() {
            sentence = format!("{sentence}; written to {}", node.changed.join(" and "));
        }
        let mut object = to_json(&node.file.path, &node.certificate);
        object["next"] = json!(next);
        show.done(&with_commands(&node.file.path, &sentence, &next), &object)?;
    }
    if replaces_settings {
        show::remark(
            "these commands replace a node's whole configuration: if you have changed it on its machine, make the same changes in the \
             file here first",
        );
    }
    for key in nodes.iter().map(|node| &node.file.own.key.file) {
        if fs::metadata(key).is_ok_and(|file| file.mode() & 0o004 != 0) {
            let key = quoted_path(key);
            show::remark(&format!(
                "warning: {key} contains a node's private key, and every user may read it: chmod o-r {key}"
            ));
        }
    }
    for ca in folder.with_keys() {
        warn_of_end(ca, nodes.iter().map(|node| &node.certificate));
    }
    for file in left_out(nodes, folder) {
        show::remark(&format!(
            "warning: {} has a certificate of this CA, too, and was not named: it is left as it is",
            quoted_path(&file)
        ));
    }
    Ok(())
}

/// Finds unlisted `ticketrail-N` files of these CAs next to the first node's file: a glob may have matched only `.toml` or `.pem`.
fn left_out(nodes: &[Node], folder: &CaFolder) -> Vec<PathBuf> {
    let Some(beside) = nodes.first().map(|node| folder_of(&node.file.path)) else {
        return Vec::new();
    };
    let real = |file: &NodeFile| fs::canonicalize(&file.own.certificate.file).ok();
    let named: Vec<_> = nodes.iter().map(|node| real(&node.file)).collect();
    let files = FileSet::default();
    let other = |entry: fs::DirEntry| {
        let name = entry.file_name().into_string().ok()?;
        let (id, kind) = name.strip_prefix("ticketrail-")?.split_once('.')?;
        if id.parse::<u64>().is_err() || !matches!(kind, "toml" | "pem") {
            return None;
        }
        let file = NodeFile::read(&in_folder(beside, &name), &files).ok()?;
        let (_, certificate) = file.own.leaf(&files).ok()?;
        let is_left_out = folder.trusts(&certificate.issuer) && !named.contains(&real(&file));
        is_left_out.then_some(file.path)
    };
    let entries = fs::read_dir(Path::new(".").join(beside)).into_iter();
    let mut found: Vec<PathBuf> = entries.flatten().flatten().filter_map(other).collect();
    found.sort();
    found
}

impl Node {
    /// Issues new certificates for the node from this CA, with the same subjects, and with the same names and the `further` ones.
    pub(super) fn renew(
        &mut self,
        ca: &Ca,
        folder: &CaFolder,
        further: &[String],
        (validity, place): (Validity, usize),
        files: &mut FileSet,
    ) -> Result {
        let renew = |pair: &Pair, old: &Certificate, files: &mut FileSet| -> Result<Certificate> {
            let names = names::joined(&old.names, further)?;
            let new = NodeCertificate::issue(ca, &old.subject, &names, validity, place)?;
            pair.replace(&new, files)?;
            Ok(new.certificate)
        };
        if let Some(pair) = &self.file.for_clients {
            let is_own =
                |issuer: &str| issuer == self.certificate.issuer || folder.named(issuer).is_ok();
            // An unreadable certificate is not an error: one from certbot may exist only on the node's machine.
            match pair.leaf(files) {
                Ok((_, old)) if is_own(&old.issuer) => drop(renew(pair, &old, files)?),
                _ if !further.is_empty() => {
                    return Err(Failure::Refused(format!(
                        "--names: clients see `tls.certificate` of `{}`, which is from another CA, or cannot be read here: get the names \
                         from that CA",
                        self.file.path.display()
                    )));
                }
                _ => show::remark(&format!(
                    "{}: `tls.certificate` is left as it is: it is from another CA, or cannot be read here",
                    quoted_path(&self.file.path)
                )),
            }
        }
        self.certificate = renew(&self.file.own, &self.certificate, files)?;
        Ok(())
    }

    /// The install commands. Empty if the files are already in place, or their destination is unknown.
    fn commands(&self, folder: &CaFolder, wanted: Install) -> Vec<String> {
        let path = &self.file.path;
        let is_installed =
            fs::canonicalize(path).is_ok_and(|real| real.starts_with(SETTINGS_FOLDER));
        let Some(host) = self.host().filter(|host| !is_here(host)) else {
            return Vec::new();
        };
        let command = |file: &Path, name| install(&quoted_path(file), &host, name);
        let ca = command(&folder.bundle_file(), INSTALLED_CA);
        match wanted {
            _ if is_installed || !self.changed.is_empty() => Vec::new(),
            _ if self.file.is_settings => vec![command(path, SETTINGS)],
            Install::Certificate => vec![command(path, INSTALLED_NODE)],
            Install::Ca => vec![ca],
            // Install the CA first, so that the node already has it when it presents the new certificate.
            Install::Both => vec![ca, command(path, INSTALLED_NODE)],
        }
    }

    fn host(&self) -> Option<String> {
        let host = names::hosts(&self.certificate.names).next()?;
        Some(match host.contains(':') {
            true => format!("[{host}]"),
            false => host.clone(),
        })
    }

    fn of_another_ca(&self, instead: &str) -> Failure {
        Failure::Refused(format!(
            "the certificate of `{}` was issued by `{}`, {instead}\n  \
             if Ticketrail created that CA: name its directory with --ca-dir\n  \
             if it is your company's: renew the certificate with that CA's own tools; a running node uses the new files without a restart",
            self.file.path.display(),
            self.certificate.issuer
        ))
    }
}
