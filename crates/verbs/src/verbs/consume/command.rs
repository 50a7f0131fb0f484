//! Runs each command in its own Unix session, with a time limit.
//!
//! Ctrl-C goes to the terminal's foreground processes. A command is not among them, so one that has started can finish. Its
//! session also lets us stop everything that it started.

use std::collections::HashSet;
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use std::{fmt, io};

use rustix::process::{
    Pid, Resource, Signal, getrlimit, kill_process_group, setrlimit, setsid,
    test_kill_process_group,
};
use ticketrail_client::CancellationToken;
use ticketrail_views::text::units::show_duration;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

use super::relay::Relay;
use crate::process::child::{pid, stop_with_parent};

/// The grace period between SIGTERM and SIGKILL for a command that has exceeded its time limit.
const END_MAX: Duration = Duration::from_secs(5);
/// How often to check, after SIGTERM, whether a command's processes have exited.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// File descriptors needed per command: its three standard streams (both pipe ends while it starts), and the process handle.
const FILES_PER_COMMAND: u64 = 8;
/// File descriptors reserved for everything other than the running commands.
const FILES_BESIDES: u64 = 64;

/// How a command ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ended {
    Code(i32),
    BySignal,
    /// The command exceeded this time limit, and was stopped.
    After(Duration),
    /// The command exited with code 0, but its standard output could not be forwarded.
    OutputLost,
    /// Somebody cancelled the message, so the command was stopped.
    Cancelled,
}

/// What a command is run with.
pub(super) struct Task<'a> {
    pub(super) input: &'a [u8],
    pub(super) limit: Duration,
    /// Stops the command as its time limit does.
    pub(super) cancelled: CancellationToken,
    /// Whether to keep the command's output for the status of its message.
    pub(super) keeps_output: bool,
}

/// A command that has ended.
#[derive(Debug)]
pub(super) struct Ran {
    pub(super) ended: Ended,
    last_line: Option<String>,
    /// Its standard output, if that was to be kept. It is cut off somewhere beyond the limit on a result.
    pub(super) output: Vec<u8>,
    /// The end of its standard error, if that was to be kept.
    pub(super) errors: String,
}

/// Shows why the command failed: its last line of output, or how it ended if it timed out, lost output or printed nothing.
impl fmt::Display for Ran {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.ended, &self.last_line) {
            (Ended::Code(_) | Ended::BySignal, Some(line)) => f.write_str(line),
            (ended, _) => write!(f, "the command {ended}"),
        }
    }
}

impl std::error::Error for Ran {}

/// The commands that run, by their process groups.
#[derive(Debug, Clone, Default)]
pub(super) struct Commands(Arc<Mutex<HashSet<Pid>>>);

impl Commands {
    /// Runs a command to its end.
    pub(super) async fn run(&self, mut command: Command, task: Task<'_>) -> io::Result<Ran> {
        let mut relay = Relay::attach(&mut command, task.keeps_output)?;
        command.stdin(Stdio::piped()).kill_on_drop(true);
        in_own_session(&mut command);
        stop_with_parent(&mut command);
        let child = command.spawn()?;
        drop(command);
        let has_ended = CancellationToken::new();
        let ending = async {
            let _at_the_end = has_ended.clone().drop_guard();
            self.wait_for(child, &task).await
        };
        // Forwarding has a time limit, too, so that a blocked reader cannot keep the message leased for longer than a hung command could.
        let passing = relay.pass_on_until(has_ended.cancelled());
        let passing = timeout(task.limit.saturating_add(2 * END_MAX), passing);
        let (ended, passed) = tokio::join!(ending, passing);
        let ended = match ended? {
            Ended::Code(0) if passed.is_err() || relay.is_output_lost() => Ended::OutputLost,
            ended => ended,
        };
        let last_line = (ended != Ended::Code(0))
            .then(|| relay.last_line())
            .flatten();
        let errors = task.keeps_output.then(|| relay.errors());
        Ok(Ran {
            ended,
            last_line,
            output: relay.take_output(),
            errors: errors.unwrap_or_default(),
        })
    }

    async fn wait_for(&self, mut child: Child, task: &Task<'_>) -> io::Result<Ended> {
        let group = self.add(&child);
        let running = timeout(task.limit, end_of(&mut child, task.input));
        let stopped = match task.cancelled.run_until_cancelled(running).await {
            Some(Ok(status)) => return Ok(status?.code().map_or(Ended::BySignal, Ended::Code)),
            Some(Err(_)) => Ended::After(task.limit),
            None => Ended::Cancelled,
        };
        group.end(&mut child).await?;
        Ok(stopped)
    }

    /// Kills all running commands and the processes that they started.
    pub(super) fn kill(&self) {
        for group in self.lock().iter() {
            signal(*group, Signal::KILL);
        }
    }

    fn add(&self, child: &Child) -> Group<'_> {
        let id = pid(child).expect("a process that was not waited for has a number");
        self.lock().insert(id);
        Group { id, commands: self }
    }

    fn lock(&self) -> MutexGuard<'_, HashSet<Pid>> {
        self.0
            .lock()
            .expect("nothing panics while it holds this lock")
    }
}

/// Raises the open-file limit as far as this many concurrent commands need, and no further: they inherit it.
pub(super) fn allow_files_for(commands: u16) {
    let wanted = FILES_BESIDES + FILES_PER_COMMAND * u64::from(commands);
    let mut limit = getrlimit(Resource::Nofile);
    if limit.current.is_some_and(|current| current < wanted) {
        limit.current = Some(wanted.min(limit.maximum.unwrap_or(wanted)));
        // Ignore errors: the old limit then stays in effect.
        let _ = setrlimit(Resource::Nofile, limit);
    }
}

/// Starts a command as the first process of a session, and of a process group of the same number.
///
/// The command then has no terminal, so a password prompt fails at once. In the background of our terminal it would be
/// stopped, and hang.
pub(super) fn in_own_session(command: &mut Command) {
    // SAFETY: setsid is async-signal-safe and touches no memory of the parent.
    unsafe {
        command.pre_exec(|| Ok(setsid().map(drop)?));
    }
}

/// Gives a command its input, of which it need not read anything, and waits for its end.
async fn end_of(child: &mut Child, input: &[u8]) -> io::Result<ExitStatus> {
    let stdin = child.stdin.take();
    let feeding = async move {
        if let Some(mut stdin) = stdin {
            // The command may exit without reading all of its input.
            let _ = stdin.write_all(input).await;
        }
        std::future::pending::<io::Result<ExitStatus>>().await
    };
    tokio::select! {
        status = child.wait() => status,
        status = feeding => status,
    }
}

/// A command that runs, and all that it started.
struct Group<'a> {
    id: Pid,
    commands: &'a Commands,
}

impl Group<'_> {
    /// Asks all processes of the group to exit, and kills those that remain after a while.
    async fn end(&self, child: &mut Child) -> io::Result<()> {
        signal(self.id, Signal::TERM);
        let all_ended = async {
            child.wait().await?;
            // Wait for the whole process group, since the shell's children may outlive it.
            while test_kill_process_group(self.id).is_ok() {
                sleep(LOOK_EVERY).await;
            }
            io::Result::Ok(())
        };
        if let Ok(ended) = timeout(END_MAX, all_ended).await {
            return ended;
        }
        signal(self.id, Signal::KILL);
        child.wait().await.map(drop)
    }
}

impl Drop for Group<'_> {
    fn drop(&mut self) {
        self.commands.lock().remove(&self.id);
    }
}

/// Sends a signal to a process group. No other process gets the number of a group while any process is left in it.
fn signal(group: Pid, signal: Signal) {
    // An error means that all processes of the group have already exited.
    let _ = kill_process_group(group, signal);
}

impl fmt::Display for Ended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "ended with {code}"),
            Self::BySignal => write!(f, "was killed"),
            Self::OutputLost => write!(f, "ended with 0, but its output could not be written"),
            Self::Cancelled => write!(f, "was stopped"),
            Self::After(limit) => {
                let limit = show_duration(*limit);
                write!(f, "did not end within {limit} (--job-timeout)")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    async fn run(line: &str, input: &[u8], limit: Duration) -> Ended {
        ran(line, input, limit).await.ended
    }

    async fn ran(line: &str, input: &[u8], limit: Duration) -> Ran {
        let mut shell = Command::new("sh");
        shell.args(["-c", line]);
        let commands = Commands::default();
        let task = Task {
            input,
            limit,
            cancelled: CancellationToken::new(),
            keeps_output: false,
        };
        let ran = commands.run(shell, task).await.unwrap();
        assert!(commands.lock().is_empty());
        ran
    }

    #[tokio::test]
    async fn it_is_told_how_a_command_ended() {
        let limit = 60 * SECOND;
        assert_eq!(run("grep -q x", b"x", limit).await, Ended::Code(0));
        assert_eq!(run("grep -q x", b"y", limit).await, Ended::Code(1));
        assert_eq!(run("kill -KILL $$", b"", limit).await, Ended::BySignal);
        // The input is larger than a pipe's buffer, and the command never reads it.
        let input = vec![b'x'; 1 << 20];
        assert_eq!(run("exit 3", &input, limit).await, Ended::Code(3));
    }

    #[tokio::test]
    async fn a_command_has_no_terminal_that_could_stop_it() {
        let begins_a_session = "read -r _ _ _ _ _ session _ </proc/$$/stat; test $session = $$";
        let ended = run(begins_a_session, b"", 60 * SECOND).await;
        assert_eq!(ended, Ended::Code(0));
        let ended = run(": </dev/tty", b"", 60 * SECOND).await;
        assert!(
            !matches!(ended, Ended::Code(0) | Ended::After(_)),
            "{ended}"
        );
    }

    #[tokio::test]
    async fn its_last_words_are_the_reason_unless_it_hung() {
        let reason = async |line, limit| ran(line, b"", limit).await.to_string();
        let limit = 60 * SECOND;
        assert_eq!(reason("echo no gas >&2; exit 1", limit).await, "no gas");
        assert_eq!(reason("exit 3", limit).await, "the command ended with 3");
        let hung = "the command did not end within 100ms (--job-timeout)";
        assert_eq!(
            reason("echo begun >&2; sleep 1000", SECOND / 10).await,
            hung
        );
    }

    #[tokio::test]
    async fn a_command_that_hangs_is_ended() {
        let limit = SECOND / 10;
        assert_eq!(run("sleep 1000", b"", limit).await, Ended::After(limit));
        let text = "did not end within 1s (--job-timeout)";
        assert_eq!(Ended::After(SECOND).to_string(), text);
    }
}
