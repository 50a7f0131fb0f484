//! Keeps the node's certificates and TLS policy current, and across restarts. The gateway enforces the policy.

mod policy_file;
mod report;
mod restart_check;
mod watch;

use ticketrail_core::TlsPolicy;

pub(crate) use policy_file::PolicyFile;
pub(crate) use report::describe;
pub(crate) use restart_check::RestartCheck;
pub(crate) use watch::{follow_policy, reload_certificates};

/// The name of a TLS policy, as used on the command line, in log output and in the data folder.
fn word(policy: TlsPolicy) -> &'static str {
    match policy {
        TlsPolicy::AllowPlain => "allow-plain",
        TlsPolicy::RequireForClients => "require-for-clients",
        TlsPolicy::Require => "require",
    }
}
