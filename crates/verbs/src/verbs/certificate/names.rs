//! The names in a node's certificate: the two fixed ones, the node's host, and further ones for clients that check the host name.

use std::net::IpAddr;

use ticketrail_tls::{CLUSTER_NAME, NODE_NAME};

use crate::failure::{Failure, Result};

/// The names that every node's certificate has.
const FIXED: [&str; 2] = [CLUSTER_NAME, NODE_NAME];
/// Every handshake carries all names.
const NAMES_MAX: usize = 100;

/// The `own` names and then the `further` ones, each once.
pub(super) fn joined(own: &[impl AsRef<str>], further: &[String]) -> Result<Vec<String>> {
    let written = own.iter().map(|name| name.as_ref());
    let mut all: Vec<String> = Vec::new();
    for name in written.chain(further.iter().map(|name| name.trim())) {
        let name = match name.trim_matches(['[', ']']).parse::<IpAddr>() {
            Ok(address) => address.to_string(),
            Err(_) => name.to_owned(),
        };
        if !all.iter().any(|known| known.eq_ignore_ascii_case(&name)) {
            all.push(name);
        }
    }
    if all.len() > NAMES_MAX.max(own.len()) {
        return Err(Failure::Usage(format!(
            "--names: a certificate would have {} names, and may have {NAMES_MAX}: name only those that clients connect to",
            all.len()
        )));
    }
    Ok(all)
}

/// The node's host, and then the further names.
pub(super) fn hosts(names: &[String]) -> impl Iterator<Item = &String> {
    names.iter().filter(|name| !FIXED.contains(&name.as_str()))
}
