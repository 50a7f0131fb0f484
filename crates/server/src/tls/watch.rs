//! Two endless background tasks of a node with TLS: one reloads the certificates, the other follows the cluster's TLS policy.

use std::time::SystemTime;

use ticketrail_broker::Broker;
use ticketrail_gateway::runtime::LogThrottle;
use ticketrail_gateway::tls::Encryption;
use ticketrail_tls::{Certificates, NODE_GRACE, Reload, Use, time_text};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use super::policy_file::StoredPolicy;
use super::{PolicyFile, word};
use crate::config::TlsConfig;
use crate::limits;

/// Reloads certificates when their files change, and warns of expiry. It compares contents, since Kubernetes and certbot swap links.
pub(crate) async fn reload_certificates(config: TlsConfig) {
    let certificates = &config.settings.certificates;
    tell_in_use(certificates, "TLS is on");
    let mut warned = LogThrottle::default();
    loop {
        warned.again_after(limits::EXPIRY_TELL, || warn_of_expiry(certificates));
        sleep(limits::CERTIFICATES_LOOK).await;
        let (config, was_failing) = (config.clone(), certificates.reload_failure().is_some());
        match spawn_blocking(move || config.settings.certificates.reload(config.read_again())).await
        {
            Ok(Reload::Replaced) => {
                tell_in_use(certificates, "new certificates are in use");
                warned = LogThrottle::default();
            }
            Ok(Reload::Failed(why)) => {
                tracing::warn!(%why, "the new certificates are not used, and the old ones stay");
            }
            Ok(Reload::Unchanged) if was_failing && certificates.reload_failure().is_none() => {
                tracing::info!("the files have the certificates in use again");
            }
            Ok(Reload::Unchanged) | Err(_) => {}
        }
    }
}

fn tell_in_use(certificates: &Certificates, message: &str) {
    let (_, shown) = &certificates.in_use()[0];
    tracing::info!(
        names = shown.names.join(","),
        issuer = shown.issuer,
        serial_number = shown.serial_number,
        expires = time_text(shown.not_after),
        cas = certificates.trusted_cas().len(),
        between_nodes = certificates.is_between_nodes(),
        "{message}"
    );
    if let Some(why) = certificates.flaw() {
        tracing::warn!(
            why,
            "the command line and clients in Rust may refuse this node's certificate"
        );
    }
}

fn warn_of_expiry(certificates: &Certificates) {
    let now = SystemTime::now();
    for (used_for, certificate) in certificates.in_use() {
        let (subject, end) = (&certificate.subject, certificate.not_after);
        // Never warn before the last quarter of the lifetime: cert-manager and certbot renew when a third is left.
        let life = end
            .duration_since(certificate.not_before)
            .unwrap_or_default();
        let is_near = end < now + limits::EXPIRY_WARN.min(life / 4);
        let expires = time_text(end);
        match used_for {
            _ if !is_near => {}
            _ if end >= now => tracing::warn!(
                ?used_for,
                subject,
                expires,
                "a certificate expires soon: renew it"
            ),
            Use::Nodes => {
                let until = time_text(end + NODE_GRACE);
                tracing::error!(
                    subject,
                    expires,
                    until,
                    "the certificate for nodes has expired, and they accept it only for a while: renew it"
                );
            }
            Use::Clients | Use::Ca => {
                tracing::error!(
                    ?used_for,
                    subject,
                    expires,
                    "a certificate has expired, and clients refuse it: renew it"
                );
            }
        }
    }
}

/// Enforces the TLS policy from the replicated log, and saves it in `file`.
pub(crate) async fn follow_policy(encryption: Encryption, broker: Broker, file: PolicyFile) {
    let Some(config) = encryption.config() else {
        return;
    };
    let mut written = file.read().ok().flatten();
    let mut kept = written
        .filter(|kept| kept.is_of_cluster)
        .unwrap_or(StoredPolicy {
            policy: encryption.policy(),
            is_of_cluster: false,
        });
    tracing::info!(
        policy = word(encryption.policy()),
        "the TLS policy at the start"
    );
    if config.require && encryption.policy() < encryption.strictest() {
        tracing::warn!(
            "`tls.require` has no effect, since the cluster was given another policy: run `ticketrail cluster tls require`"
        );
    }
    let mut told = LogThrottle::default();
    loop {
        let is_new = |policy| !kept.is_of_cluster || kept.policy != policy;
        // Confirm a new policy with the leader: a node that catches up replays outdated policies, which could cut it off from its peers.
        if broker.tls_rule().is_some_and(|rule| is_new(rule.policy))
            && let deadline = Instant::now() + limits::POLICY_READ_WAIT_MAX
            && let Ok(Some(rule)) = broker.read_tls_rule(deadline).await
            && is_new(rule.policy)
        {
            tracing::info!(
                policy = word(rule.policy),
                "the cluster has a new TLS policy"
            );
            kept = StoredPolicy {
                policy: rule.policy,
                is_of_cluster: true,
            };
        }
        if written != Some(kept) {
            // Store the policy before it becomes visible: an operator who sees it in force may restart the node.
            let file = file.clone();
            match spawn_blocking(move || file.write(kept)).await {
                Ok(Err(error)) => drop(told.again_after(limits::STRANGER_TELL, || {
                    tracing::warn!(%error, "the TLS policy cannot be saved; it is tried again");
                })),
                Ok(Ok(())) | Err(_) => written = Some(kept),
            }
        }
        encryption.enforce(kept.policy);
        sleep(limits::POLICY_LOOK).await;
    }
}
