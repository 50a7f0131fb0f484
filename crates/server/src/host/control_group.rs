//! The memory limits of this process's control groups (cgroups). Groups are nested, and the smallest limit counts. A machine may have
//! both version 1, with a separate tree for memory, and version 2.

use std::fs;
use std::path::{Path, PathBuf};

/// Returns the memory limits that are set on this process's cgroups. `root` is the folder that contains `proc` and `sys`.
pub(super) fn memory_limits(root: &Path) -> Vec<u64> {
    let read = |path: &str| fs::read_to_string(root.join(path)).unwrap_or_default();
    let (groups, mounts) = (read("proc/self/cgroup"), read("proc/self/mountinfo"));
    let trees = mounts.lines().filter_map(Tree::of_mount);
    let limits = trees.flat_map(|tree| tree.limits(root, &groups));
    limits.collect()
}

/// A tree of groups that is mounted.
struct Tree<'a> {
    /// The path of the cgroup at the root of the mount. In a container, this is usually the container's own cgroup.
    shows: &'a str,
    mounted_at: &'a str,
    is_version_1: bool,
}

impl<'a> Tree<'a> {
    /// Parses a line such as `35 29 0:30 / /sys/fs/cgroup/memory rw shared:9 - cgroup cgroup rw,memory`.
    fn of_mount(line: &'a str) -> Option<Self> {
        let (place, system) = line.split_once(" - ")?;
        let mut place = place.split(' ').skip(3);
        let (shows, mounted_at) = (place.next()?, place.next()?);
        let mut system = system.split(' ');
        let (kind, options) = (system.next()?, system.next_back()?);
        let is_version_1 = match kind {
            "cgroup2" => false,
            "cgroup" if options.split(',').any(|name| name == "memory") => true,
            _ => return None,
        };
        Some(Self {
            shows,
            mounted_at,
            is_version_1,
        })
    }

    /// The limits of this process's group and of its ancestors.
    fn limits(&self, root: &Path, groups: &str) -> Vec<u64> {
        // Lines look like `4:memory:/docker/1f` in cgroup v1, and like `0::/system.slice/ticketrail.service` in v2.
        let group = groups.lines().find_map(|line| {
            let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
            let is_this = match self.is_version_1 {
                true => controllers.split(',').any(|name| name == "memory"),
                false => controllers.is_empty(),
            };
            is_this.then_some(group)
        });
        let within = Path::new(group.unwrap_or("/"));
        // Groups outside the mounted subtree cannot be read.
        let within = within.strip_prefix(self.shows).unwrap_or(Path::new(""));
        let top = root.join(self.mounted_at.trim_start_matches('/'));
        // Above `memory.high` (`MemoryHigh` of systemd) a process is not killed, but throttled until it seems to hang.
        let files: &[&str] = match self.is_version_1 {
            true => &["memory.limit_in_bytes"],
            false => &["memory.max", "memory.high"],
        };
        let folder: PathBuf = top.join(within);
        let folders = folder.ancestors().take_while(|one| one.starts_with(&top));
        let files = folders.flat_map(|folder| files.iter().map(|file| folder.join(file)));
        // A missing file or the value `max` means that there is no limit.
        let limit = |file: PathBuf| fs::read_to_string(file).ok()?.trim().parse().ok();
        files.filter_map(limit).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the memory limits found in a fake root folder that contains `files`, given as (path, content).
    fn limits(files: &[(&str, &str)]) -> Vec<u64> {
        let root = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let mut found = memory_limits(root.path());
        found.sort_unstable();
        found
    }

    const MOUNTS: &str = "\
        24 1 254:0 / / rw,relatime - ext4 /dev/root rw\n\
        33 29 0:28 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n\
        35 29 0:30 / /sys/fs/cgroup/memory rw shared:9 - cgroup cgroup rw,memory\n";
    const UNIFIED: &str = "30 24 0:27 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw\n";

    #[test]
    fn a_service_of_systemd_is_in_groups_within_groups() {
        let found = limits(&[
            ("proc/self/mountinfo", UNIFIED),
            ("proc/self/cgroup", "0::/system.slice/ticketrail.service\n"),
            ("sys/fs/cgroup/system.slice/memory.max", "4000\n"),
            (
                "sys/fs/cgroup/system.slice/ticketrail.service/memory.max",
                "max\n",
            ),
            ("sys/fs/cgroup/other.slice/memory.max", "1\n"),
        ]);
        assert_eq!(found, [4_000]);
    }

    #[test]
    fn where_a_service_or_its_slice_is_throttled_is_a_limit() {
        let found = limits(&[
            ("proc/self/mountinfo", UNIFIED),
            ("proc/self/cgroup", "0::/a.slice/b.slice/c.service\n"),
            ("sys/fs/cgroup/a.slice/memory.high", "2000\n"),
            ("sys/fs/cgroup/a.slice/b.slice/memory.high", "max\n"),
            (
                "sys/fs/cgroup/a.slice/b.slice/c.service/memory.high",
                "3000\n",
            ),
            (
                "sys/fs/cgroup/a.slice/b.slice/c.service/memory.max",
                "4000\n",
            ),
        ]);
        assert_eq!(found, [2_000, 3_000, 4_000]);
    }

    #[test]
    fn a_container_of_version_1_has_its_limit() {
        // As Docker 20.10 shows it inside: the mount shows the container's own group.
        let mounts = MOUNTS.replace("0:30 / ", "0:30 /docker/1f ");
        let inside = limits(&[
            ("proc/self/mountinfo", &mounts),
            (
                "proc/self/cgroup",
                "5:cpu:/docker/1f\n4:memory:/docker/1f\n",
            ),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n"),
        ]);
        assert_eq!(inside, [1 << 30]);
        let outside = limits(&[
            ("proc/self/mountinfo", MOUNTS),
            ("proc/self/cgroup", "4:memory:/docker/1f\n"),
            (
                "sys/fs/cgroup/memory/memory.limit_in_bytes",
                "9223372036854771712\n",
            ),
            (
                "sys/fs/cgroup/memory/docker/1f/memory.limit_in_bytes",
                "1073741824\n",
            ),
        ]);
        assert_eq!(outside, [1 << 30, 9_223_372_036_854_771_712]);
    }

    #[test]
    fn a_container_of_version_2_sees_its_group_as_the_whole() {
        let found = limits(&[
            ("proc/self/mountinfo", UNIFIED),
            ("proc/self/cgroup", "0::/\n"),
            ("sys/fs/cgroup/memory.max", "1073741824\n"),
        ]);
        assert_eq!(found, [1 << 30]);
        assert!(limits(&[]).is_empty());
    }
}
