//! Setup shared by all child processes.

use tokio::process::Command;

/// Makes the child get a signal to stop if this process dies unexpectedly.
#[cfg(target_os = "linux")]
pub(crate) fn stop_with_parent(command: &mut Command) {
    // SAFETY: prctl is async-signal-safe and touches no memory of the parent.
    unsafe {
        command.pre_exec(
            || match libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGTERM) {
                0 => Ok(()),
                _ => Err(std::io::Error::last_os_error()),
            },
        );
    }
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn stop_with_parent(_command: &mut Command) {}
