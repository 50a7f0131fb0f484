//! A network namespace for each node, on a bridge in the tester's own namespace. The machine's network and firewall are never
//! touched, and the kernel removes all links, rules and mounts when the tester ends, even after SIGKILL.

use std::fs::File;
use std::net::Ipv4Addr;
use std::os::fd::AsFd as _;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use rustix::thread::{LinkNameSpaceType, UnshareFlags, move_into_link_name_space, unshare_unsafe};
use ticketrail_tests::cluster::NodeId;

/// The tester's address on the bridge.
pub(super) const TESTER: Ipv4Addr = Ipv4Addr::new(10, 77, 255, 254);

/// Moves this thread, and all that it starts from now on, into new network and mount namespaces.
///
/// # Errors
/// When a permission or a tool is missing.
pub fn enter() -> Result<()> {
    // SAFETY: only unsharing the table of file descriptors is unsafe.
    unsafe { unshare_unsafe(UnshareFlags::NEWNET | UnshareFlags::NEWNS) }
        .context("cannot create namespaces")?;
    // `ip netns` keeps its names in /run/netns. libfaketime leaves files in /dev/shm when its process is killed.
    shell(&format!(
        "mount --make-rprivate /
         mkdir -p /run/netns
         mount -t tmpfs tmpfs /run/netns
         mount -t tmpfs tmpfs /dev/shm
         ip link set lo up
         ip link add name nodes address 02:00:00:00:00:01 up type bridge
         ip address add {TESTER}/16 dev nodes
         nft list tables
         mkfs.ext4 -V
         losetup --find"
    ))
}

pub(super) fn host(id: NodeId) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, (id / 250) as u8, (id % 250) as u8 + 1)
}

pub(super) fn create(id: NodeId) -> Result<()> {
    shell(&format!(
        "ip netns add node-{id}
         ip link add name node-{id} master nodes up type veth peer name eth0 netns node-{id}"
    ))?;
    let host = host(id);
    shell_in(
        id,
        &format!(
            "ip link set lo up
         ip link set eth0 up
         ip address add {host}/16 dev eth0
         nft add table ip faults
         nft add chain ip faults input '{{ type filter hook input priority 0; }}'"
        ),
    )
}

pub(super) fn delete(id: NodeId) -> Result<()> {
    shell(&format!(
        "ip link delete node-{id}\n ip netns delete node-{id}"
    ))
}

/// Makes a command start in a node's namespace.
pub(super) fn confine(command: &mut Command, id: NodeId) {
    let namespace = File::open(format!("/run/netns/node-{id}")).expect("each node has a namespace");
    let network = Some(LinkNameSpaceType::Network);
    // SAFETY: setns is async-signal-safe, and affects only the new process.
    unsafe {
        command.pre_exec(move || Ok(move_into_link_name_space(namespace.as_fd(), network)?));
    }
}

pub(super) fn shell_in(id: NodeId, script: &str) -> Result<()> {
    let mut sh = Command::new("sh");
    confine(&mut sh, id);
    run(sh, script)
}

pub(super) fn shell(script: &str) -> Result<()> {
    run(Command::new("sh"), script)
}

fn run(mut sh: Command, script: &str) -> Result<()> {
    let output = sh.args(["-ec", script]).output()?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(())
}
