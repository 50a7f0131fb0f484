//! `ticketrail certificate replace-ca`: three steps, in each of which a node that has taken it and one that has not trust each other.
//!
//! | after | everybody trusts | the nodes' certificates are of |
//! | --- | --- | --- |
//! | `trust` | both CAs | the old CA |
//! | `issue` | both CAs | the new CA |
//! | `finish` | the new CA | the new CA |
//!
//! A node has taken a step if it trusts the new CA, and shows the certificate in its file. `trust` also renews the certificates with
//! the old CA, so that repeating it takes `issue` back.

use std::fs;

use ticketrail_client::proto::NodeTls;
use ticketrail_tls::{Ca, Certificate};
use ticketrail_views::overview::KnownNode;

use super::super::cluster::no_answer;
use super::super::cluster::shards::ask_each;
use super::renew::{self, Install, Node};
use super::{CaFolder, blocks, membership};
use crate::args::{CaStep, NodeFiles};
use crate::failure::{Failure, Result};
use crate::file_set::{FileSet, quoted_path};
use crate::invocation::Context;
use crate::show::{self, Show};

const OFFLINE: &str = "if you have checked each node yourself, add --offline";

/// Runs one step of replacing the CA. If `context` is `None`, the running cluster is not checked.
pub(super) async fn run(
    show: Show,
    context: Option<Result<Context>>,
    step: CaStep,
    args: &NodeFiles,
) -> Result {
    let mut files = FileSet::default();
    let (mut folder, mut nodes) = renew::read(args, &files)?;
    if step == CaStep::Trust {
        folder.add_next(&mut files)?;
    }
    let next = folder.next().ok_or_else(|| {
        Failure::Refused(format!(
            "no replacement has begun, since there is no `{}`: begin with `ticketrail certificate replace-ca trust`",
            folder.next_key_file().display()
        ))
    })?;
    for node in &nodes {
        check_file(step, node, next, &files)?;
    }
    if let Some(context) = context {
        membership::check(context.as_ref().ok(), &folder, &nodes).await?;
        if step != CaStep::Trust {
            check_members(&context?, &nodes, next).await?;
        }
    }

    let issuer = match step {
        CaStep::Trust => folder.current().ok(),
        CaStep::Issue => Some(next),
        CaStep::Finish => None,
    };
    if step == CaStep::Finish {
        // The bundle is changed first, because a node's settings may refer to that very file.
        folder.keep_only(next, &mut files)?;
    }
    for (place, node) in nodes.iter_mut().enumerate() {
        change_trust(step, node, &folder, next, &mut files)?;
        if let Some(ca) = issuer {
            node.renew(ca, &folder, &[], (args.validity, place), &mut files)?;
        }
    }
    renew::write(files, &mut nodes)?;
    if step == CaStep::Finish {
        let copy = folder.next_key_file();
        fs::remove_file(&copy).map_err(|error| Failure::local(copy.display(), error))?;
    }

    let (what, install) = match step {
        CaStep::Trust => ("for both CAs", Install::Both),
        CaStep::Issue => ("issued by the new CA", Install::Certificate),
        CaStep::Finish => ("for the new CA alone", Install::Ca),
    };
    renew::tell(show, &nodes, &folder, what, install)?;
    if step == CaStep::Trust && issuer.is_none() {
        show::remark(
            "warning: without the old key the certificates stay the same. So repeating `trust` cannot undo `issue`: before that step, be \
             sure that every client has both CAs",
        );
    }
    if step == CaStep::Trust && nodes.iter().any(|node| !node.file.is_settings) {
        show::remark(&format!(
            "a node's .pem file has no CA: these nodes need {} too, as the file of their `tls.ca`",
            quoted_path(&folder.bundle_file())
        ));
    }
    show::remark(&then(step, args, &folder));
    Ok(())
}

/// Fails unless the node's file has been through the step that precedes `step`.
fn check_file(step: CaStep, node: &Node, next: &Ca, files: &FileSet) -> Result {
    let next = next.certificate();
    let (what, first) = match (step, &node.file.ca) {
        (CaStep::Issue, Some(ca)) if !ca.certificates(files)?.contains(next) => {
            ("does not trust the new CA yet", "trust")
        }
        (CaStep::Finish, _) if node.certificate.issuer != next.subject => {
            ("still has a certificate of the old CA", "issue")
        }
        _ => return Ok(()),
    };
    Err(Failure::Refused(format!(
        "`{}` {what}: first run `ticketrail certificate replace-ca {first}` with it, and install it",
        node.file.path.display()
    )))
}

/// Checks that each member trusts the new CA and uses the current version of a file in `nodes`. This also catches omitted files.
async fn check_members(context: &Context, nodes: &[Node], next: &Ca) -> Result {
    let shards = ask_each(context).await;
    if let Some((there, answers)) = shards.iter().find(|(_, it)| it.newest().is_none()) {
        let failure = there.naming_shard(no_answer(answers));
        let why =
            "this step asks the cluster whether each node has its file from the previous step";
        return Err(failure.hint(format!("{why}; {OFFLINE}")));
    }
    let behind = shards.iter().flat_map(|(there, answers)| {
        let of = there
            .shard()
            .map(|it| format!(" of shard `{it}`"))
            .unwrap_or_default();
        let members = answers
            .nodes()
            .into_iter()
            .filter(|known| known.node.is_some());
        members.filter_map(move |member| {
            let why = why_behind(&member, nodes, next)?;
            Some(format!("\n  node {}{of} {why}", member.node_id))
        })
    });
    match behind.collect::<String>() {
        behind if behind.is_empty() => Ok(()),
        behind => Err(Failure::Refused(format!(
            "not every node has its file from the previous step, so after this step the nodes could refuse each other{behind}\n  \
             install the files, and name those of all nodes; {OFFLINE}"
        ))),
    }
}

fn why_behind(member: &KnownNode<'_>, nodes: &[Node], next: &Ca) -> Option<String> {
    let Some(own) = member.own else {
        let error = member.error.map(|error| format!(": {}", error.message()));
        return Some(format!("does not answer{}", error.unwrap_or_default()));
    };
    let Some(tls) = &own.tls else {
        return Some("has no certificate".to_owned());
    };
    if !tls.reload_failure.is_empty() {
        return Some(format!("does not use its files: {}", tls.reload_failure));
    }
    let of_files: Vec<&Certificate> = nodes.iter().map(|node| &node.certificate).collect();
    what_lacks(tls, &of_files, &next.certificate().subject).map(str::to_owned)
}

fn what_lacks(tls: &NodeTls, of_files: &[&Certificate], new_ca: &str) -> Option<&'static str> {
    let (mut is_current, mut is_named) = (false, false);
    for used in &tls.certificates {
        for file in of_files {
            is_current |= used.serial_number == file.serial_number;
            is_named |= used.subject == file.subject && used.names == file.names;
        }
    }
    // A node with TLS for clients alone needs no CA.
    let needs_ca = tls.between_nodes || !tls.trusted_cas.is_empty();
    let lacks_ca = needs_ca && !tls.trusted_cas.iter().any(|ca| ca == new_ca);
    match (is_current, is_named) {
        (false, false) => Some("uses a certificate that is in none of these files"),
        (false, true) => Some("still has its previous file"),
        (true, _) if lacks_ca => {
            Some("does not trust the new CA: it still has its previous configuration or CA file")
        }
        (true, _) => None,
    }
}

/// Adds the new CA to a node's trusted CAs, or removes the old ones, depending on `step`. CAs that are not from the folder are kept.
fn change_trust(
    step: CaStep,
    node: &Node,
    folder: &CaFolder,
    next: &Ca,
    files: &mut FileSet,
) -> Result {
    let Some(ca) = &node.file.ca else {
        return Ok(());
    };
    let trusted = ca.certificates(files)?;
    if !trusted.contains(next.certificate()) {
        let new = folder.text_of(next);
        ca.change(files, |text| blocks::with_certificate(text, &new))?;
    }
    for (place, one) in trusted.iter().enumerate().rev() {
        if step == CaStep::Finish && one != next.certificate() && folder.trusted().contains(one) {
            ca.change(files, |text| blocks::without_certificate(text, place))?;
        }
    }
    Ok(())
}

/// What is left to do after a step.
fn then(step: CaStep, args: &NodeFiles, folder: &CaFolder) -> String {
    let bundle = quoted_path(&folder.bundle_file());
    let command = |step: &str| {
        let files: Vec<String> = args.files.iter().map(|file| quoted_path(file)).collect();
        let mut line = format!(
            "ticketrail certificate replace-ca {step} {}",
            files.join(" ")
        );
        if let Some(ca_dir) = &args.ca_dir {
            line = format!("{line} --ca-dir {}", quoted_path(ca_dir));
        }
        line
    };
    match step {
        CaStep::Trust => format!(
            "{bundle} has both CAs now. Give it to every client: after the next step, the others cannot connect\n\
             a context has a copy of the old file: add it again, with `ticketrail context add --replace`\n\
             when all nodes and all clients have their files:\n  {}",
            command("issue")
        ),
        CaStep::Issue => format!(
            "when all nodes have their files, and your clients can connect:\n  {}",
            command("finish")
        ),
        CaStep::Finish => format!(
            "{bundle} has only the new CA now, and the old key is deleted. Give the file to every client and context: until then they \
             trust the old CA, too\nkeep a copy of the new key"
        ),
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_client::proto::CertificateInUse;

    use super::super::{NodeCertificate, valid_for};
    use super::*;
    use crate::args::Validity;

    #[test]
    fn a_member_needs_its_file_and_the_new_ca() {
        let (ca, _) = Ca::create(valid_for(1)).unwrap();
        let issue =
            |id| NodeCertificate::of_node(&ca, (id, "a"), &[], Validity::default(), 0).unwrap();
        let [file, previous, other] = [1, 1, 2].map(|id| issue(id).certificate);
        for (used, trusted, expected) in [
            (&file, "new", "nothing"),
            (&file, "old", "does not trust the new CA"),
            (&previous, "new", "its previous file"),
            (&other, "new", "none of these files"),
        ] {
            let tls = NodeTls {
                certificates: vec![CertificateInUse {
                    subject: used.subject.clone(),
                    names: used.names.clone(),
                    serial_number: used.serial_number.clone(),
                    ..Default::default()
                }],
                trusted_cas: vec![trusted.to_owned()],
                ..Default::default()
            };
            let said = what_lacks(&tls, &[&file], "new").unwrap_or("nothing");
            assert!(said.contains(expected), "{said}: {expected}");
        }
    }
}
