//! `ticketrail certificate`: a CA in a folder of the operator, and the certificates that it issues for nodes. `init --secure` uses
//! the same CA.
//!
//! The CA's key never leaves its folder. No key is ever printed.

mod blocks;
mod ca_folder;
mod client;
mod create;
mod in_use;
mod membership;
mod names;
mod node_file;
mod renew;
mod replace_ca;
mod show;

use std::ops::Range;
use std::path::Path;
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use ticketrail_tls::{CLUSTER_NAME, Ca, Certificate, Issued, NODE_NAME, NODE_SUBJECT, time_text};

use super::host::{host_and_port, quoted_address};
use crate::args::{self, Validity};
use crate::contexts::ContextsFile;
use crate::failure::{Failure, Result};
use crate::file_set::quoted_path;
use crate::invocation::Context;
use crate::show::{Show, time_json};

pub(super) use self::ca_folder::CaFolder;
pub(super) use self::in_use::InUse;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const CA_DAYS: u32 = 3_653;
const NODE_DAYS: u32 = 730;
/// Expiry dates are staggered, so that a forgotten renewal takes out one node and not all at once.
const DAYS_BETWEEN_NODES: u32 = 7;

/// The names of a node's files beside the service's settings.
const INSTALLED_NODE: &str = "node.pem";
const INSTALLED_CA: &str = "ca.pem";

/// Runs a `certificate` subcommand. `context` is called only if the cluster has to be contacted.
pub(super) async fn run(
    show: Show,
    context: impl FnOnce() -> Result<Context>,
    verb: args::Certificate,
) -> Result {
    match verb {
        args::Certificate::Create(args) => create::run(show, context, &args).await,
        args::Certificate::Client(args) => client::run(show, &args),
        args::Certificate::Renew(args) => {
            renew::run(show, (!args.offline).then(context), &args).await
        }
        args::Certificate::Show { files } => self::show::run(show, &files),
        args::Certificate::ReplaceCa {
            step,
            nodes,
            offline,
        } => replace_ca::run(show, (!offline).then(context), step, &nodes).await,
    }
}

/// A node's new certificate with its key.
pub(super) struct NodeCertificate {
    pub(super) pem: Issued,
    pub(super) certificate: Certificate,
}

impl NodeCertificate {
    /// Issues a node's certificate. `place` is the node's index, which staggers the expiry date.
    pub(super) fn of_node(
        ca: &Ca,
        (id, host): (u64, &str),
        further_names: &[String],
        validity: Validity,
        place: usize,
    ) -> Result<Self> {
        let names = names::joined(&[CLUSTER_NAME, NODE_NAME, host], further_names)?;
        Self::issue(ca, &format!("{NODE_SUBJECT}{id}"), &names, validity, place)
    }

    fn issue(
        ca: &Ca,
        subject: &str,
        names: &[impl AsRef<str>],
        validity: Validity,
        place: usize,
    ) -> Result<Self> {
        let staggered = NODE_DAYS + DAYS_BETWEEN_NODES * place as u32;
        let valid = valid_for(validity.days.unwrap_or(staggered));
        let pem = ca.issue(subject, names, valid).map_err(refused)?;
        let mut all = pem.pair().certificate.certificates().map_err(refused)?;
        Ok(Self {
            certificate: all.remove(0),
            pem,
        })
    }
}

/// Warns if `ca` expires before a certificate in `issued` that it signed. Python and Go clients reject the nodes once the CA expires.
pub(super) fn warn_of_end<'a>(ca: &Ca, issued: impl IntoIterator<Item = &'a Certificate>) {
    let ca = ca.certificate();
    let own = issued.into_iter().filter(|one| one.issuer == ca.subject);
    let last = own.map(|one| one.not_after).max();
    if let Some(last) = last.filter(|last| *last > ca.not_after) {
        crate::show::remark(&format!(
            "warning: the CA `{}` is valid only until {}, and the new certificates until {}. They expire with the CA: replace it in time, \
             with `ticketrail certificate replace-ca`",
            ca.subject,
            time_text(ca.not_after),
            time_text(last)
        ));
    }
}

/// The cluster for which a `ticketrail context add` command is suggested.
#[derive(Clone, Copy)]
pub(super) enum Advised<'a> {
    /// A new cluster, with the file of its first token.
    New(Option<&'a Path>),
    /// A running cluster, with the context by which the command reached it.
    Running(Option<&'a str>),
}

/// Instructions for adding a context through which `ticketrail` connects to `addresses` with TLS.
pub(super) fn to_use_context(
    addresses: &[String],
    folder: &CaFolder,
    advised: Advised<'_>,
) -> String {
    let file = ContextsFile::read().unwrap_or_default();
    let name = context_name(&file, addresses, advised);
    let stored = file.contexts.get(&name);
    let add = match stored {
        None => "ticketrail context add NAME --use",
        Some(_) => "ticketrail context add NAME --use --replace",
    };
    let mut cluster = format!(
        "{name} --endpoints {} --ca {}",
        quoted_address(&addresses.join(",")),
        quoted_path(&folder.bundle_file())
    );
    if let Some(namespace) = stored.and_then(|stored| stored.namespace.as_ref()) {
        cluster = format!("{cluster} --namespace {namespace}");
    }
    if let Advised::New(Some(token_file)) = advised {
        cluster = format!("{cluster} --token-file {}", quoted_path(token_file));
    }
    let lines = format!("  {}", add.replace("NAME", &cluster));
    match std::env::var_os("TICKETRAIL_ENDPOINTS") {
        Some(_) => format!("  unset TICKETRAIL_ENDPOINTS\n{lines}"),
        None => lines,
    }
}

/// The name for a suggested context: the one in use, or else the first node's host, numbered if another cluster has that name.
fn context_name(file: &ContextsFile, addresses: &[String], advised: Advised<'_>) -> String {
    if let Advised::Running(Some(used)) = advised {
        return used.to_owned();
    }
    let first = addresses.first().and_then(|first| host_and_port(first));
    let host = first.map_or(CLUSTER_NAME, |(host, _)| host.trim_matches(['[', ']']));
    let host = host.replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
    let host = host.trim_start_matches('-');
    let is_ours = |endpoint: &str| {
        let address = endpoint.rsplit('/').next().unwrap_or(endpoint);
        matches!(advised, Advised::Running(_)) && addresses.iter().any(|one| one == address)
    };
    let (mut name, mut number) = (host.to_owned(), 1);
    while let Some(stored) = file.contexts.get(&name)
        && !stored.endpoints.split(',').any(is_ours)
    {
        number += 1;
        name = format!("{host}-{number}");
    }
    name
}

/// The validity period. It starts a day ago, for machines whose clocks are behind.
fn valid_for(days: u32) -> Range<SystemTime> {
    let now = SystemTime::now();
    now - DAY..now + DAY * days
}

pub(super) fn refused(error: ticketrail_tls::Error) -> Failure {
    Failure::Refused(error.to_string())
}

pub(super) fn time_for_programs(time: SystemTime) -> Value {
    json!(time_json(Some(&time.into())))
}

fn to_json(file: &Path, certificate: &Certificate) -> Value {
    json!({
        "file": file.display().to_string(),
        "subject": certificate.subject,
        "names": certificate.names,
        "issuer": certificate.issuer,
        "serial_number": certificate.serial_number,
        "is_ca": certificate.is_ca,
        "valid_from": time_for_programs(certificate.not_before),
        "expires_at": time_for_programs(certificate.not_after),
    })
}

/// A sentence about a file, and the commands that install it.
pub(super) fn with_commands(file: &Path, what: &str, commands: &[String]) -> String {
    let lines: String = commands.iter().map(|line| format!("\n  {line}")).collect();
    format!("{}: {what}{lines}", quoted_path(file))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_context_of_another_cluster_is_never_advised() {
        let file: ContextsFile = toml::from_str("contexts.a.endpoints = 'https://a:1'").unwrap();
        let name = |address: &str, advised| context_name(&file, &[address.to_owned()], advised);
        assert_eq!(name("a:1", Advised::New(None)), "a-2");
        assert_eq!(name("a:2", Advised::Running(None)), "a-2");
        assert_eq!(name("a:1", Advised::Running(None)), "a");
        assert_eq!(name("a:1", Advised::Running(Some("shop"))), "shop");
    }
}
