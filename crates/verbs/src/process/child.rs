//! Setup shared by all child processes.

use rustix::process::Pid;
use tokio::process::{Child, Command};

/// Makes the child get a signal to stop if this process dies unexpectedly.
#[cfg(target_os = "linux")]
pub(crate) fn stop_with_parent(command: &mut Command) {
    use rustix::process::{Signal, set_parent_process_death_signal};

    // SAFETY: prctl is async-signal-safe and touches no memory of the parent.
    unsafe {
        command.pre_exec(|| Ok(set_parent_process_death_signal(Some(Signal::TERM))?));
    }
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn stop_with_parent(_command: &mut Command) {}

/// The process id of a child; `None` once it was waited for, since another process may get that id.
pub(crate) fn pid(child: &Child) -> Option<Pid> {
    Pid::from_raw(child.id()?.try_into().ok()?)
}
