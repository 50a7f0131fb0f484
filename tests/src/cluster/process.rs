//! One process of a node: start, kill -9, stop and continue, memory, log.

use std::fs::{self, File};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Sender, channel, sync_channel};
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};
use std::{io, thread};

/// A running process, killed when dropped.
#[derive(Debug)]
pub(super) struct Process {
    child: Child,
}

impl Process {
    /// Starts a command whose output goes to the end of `log`, unless `change` says otherwise.
    pub(super) fn start(
        mut command: Command,
        log: &Path,
        change: impl FnOnce(&mut Command),
    ) -> io::Result<Self> {
        let out = File::options().create(true).append(true).open(log)?;
        command
            .stdin(Stdio::null())
            .stdout(out.try_clone()?)
            .stderr(out);
        change(&mut command);
        Ok(Self {
            child: spawn(command)?,
        })
    }

    pub(super) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// kill -9, and waits for the end.
    pub(super) fn kill(&mut self) -> io::Result<()> {
        self.child.kill()?;
        self.child.wait().map(drop)
    }

    /// How it ended, if it did.
    pub(super) fn ended(&mut self) -> io::Result<Option<ExitStatus>> {
        self.child.try_wait()
    }

    /// Sends a signal by its name, such as `STOP`.
    pub(super) fn signal(&self, name: &str) -> io::Result<()> {
        let status = Command::new("kill")
            .args(["-s", name, &self.pid().to_string()])
            .status()?;
        if !status.success() {
            return Err(io::Error::other(format!("kill -s {name}: {status}")));
        }
        // The other threads go on serving until the main thread runs and takes the signal.
        let begun = Instant::now();
        while name == "STOP" && self.is_live()? {
            if begun.elapsed().as_secs() >= 30 {
                return Err(io::Error::other("the process does not stop"));
            }
            thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }

    /// Whether it has neither stopped nor ended.
    fn is_live(&self) -> io::Result<bool> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.pid()))?;
        let (_, state) = stat.rsplit_once(") ").unwrap_or_default();
        Ok(state.starts_with(['R', 'S', 'D']))
    }

    /// Resident memory in bytes.
    pub(super) fn resident_bytes(&self) -> io::Result<u64> {
        self.status_bytes("VmRSS:")
    }

    /// The most resident memory that it ever had, in bytes.
    pub(super) fn resident_bytes_peak(&self) -> io::Result<u64> {
        self.status_bytes("VmHWM:")
    }

    fn status_bytes(&self, name: &str) -> io::Result<u64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid()))?;
        let line = status.lines().find_map(|line| line.strip_prefix(name));
        let kib = line.and_then(|text| text.trim().strip_suffix("kB")?.trim().parse::<u64>().ok());
        kib.map(|kib| kib * 1024)
            .ok_or_else(|| io::Error::other(format!("no {name} in /proc/PID/status")))
    }

    /// CPU time since it started, user and system, in units of 10 ms.
    pub(super) fn cpu_time(&self) -> io::Result<Duration> {
        cpu_time(self.pid())
    }
}

/// CPU time of this very process, likewise.
pub(super) fn own_cpu_time() -> io::Result<Duration> {
    cpu_time(std::process::id())
}

fn cpu_time(pid: u32) -> io::Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let after_name = stat.rsplit(')').next().unwrap_or_default();
    let user_and_system = after_name.split_whitespace().skip(11).take(2);
    let ticks: Option<u64> = user_and_system.map(|field| field.parse::<u64>().ok()).sum();
    ticks
        .map(|ticks| Duration::from_millis(ticks * 10))
        .ok_or_else(|| io::Error::other("no times in /proc/PID/stat"))
}

impl Drop for Process {
    fn drop(&mut self) {
        // Ended already, or ends now; both are what a drop wants.
        let _ = self.kill();
    }
}

type Order = (Command, std::sync::mpsc::SyncSender<io::Result<Child>>);

/// Spawns on one thread that lives as long as this process: the kernel then kills the node when this
/// process dies, however it dies. (The signal is tied to the thread that spawned.)
fn spawn(mut command: Command) -> io::Result<Child> {
    static SPAWNER: OnceLock<Mutex<Sender<Order>>> = OnceLock::new();
    let signal = Some(rustix::process::Signal::KILL);
    // SAFETY: prctl is async-signal-safe and touches nothing but the new process.
    unsafe {
        command.pre_exec(move || Ok(rustix::process::set_parent_process_death_signal(signal)?));
    }
    let spawner = SPAWNER.get_or_init(|| {
        let (orders, incoming) = channel::<Order>();
        thread::spawn(move || {
            for (mut command, answer) in incoming {
                // Nobody waits any more: the child is killed with this process.
                let _ = answer.send(command.spawn());
            }
        });
        Mutex::new(orders)
    });
    let (answer, child) = sync_channel(1);
    let orders = spawner.lock().expect("nobody panics while sending");
    orders
        .send((command, answer))
        .map_err(|_| io::Error::other("the spawner ended"))?;
    drop(orders);
    child
        .recv()
        .map_err(|_| io::Error::other("the spawner ended"))?
}
