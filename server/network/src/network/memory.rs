//! How much memory this process may use, by the machine and by its control groups.

use std::path::Path;

/// The memory this process can have, in bytes: the machine's, or its control group's where that is less.
pub(super) fn memory_bytes() -> usize {
    let machine = platform::memory_bytes().unwrap_or(usize::MAX);
    let read = |path: &Path| Some(String::from_utf8_lossy(&std::fs::read(path).ok()?).into_owned());
    cgroup_limit(read).map_or(machine, |limit| limit.min(machine))
}

/// The lowest limit of this process's cgroup and its ancestors, in version 1 or 2.
fn cgroup_limit(read: impl Fn(&Path) -> Option<String>) -> Option<usize> {
    let groups = read(Path::new("/proc/self/cgroup"))?;
    let mounts = read(Path::new("/proc/self/mountinfo"))?;
    let limit_in = |mount: &str| {
        let (place, kind) = mount.split_once(" - ")?;
        let mut place = place.split(' ').skip(3);
        let (root, mount_point) = (place.next()?, Path::new(place.next()?));
        let mut kind = kind.split(' ');
        let (controller, file) = match (kind.next()?, kind.nth(1)?) {
            ("cgroup2", _) => ("", "memory.max"),
            ("cgroup", options) if has(options, "memory") => ("memory", "memory.limit_in_bytes"),
            _ => return None,
        };
        // A container may have only its own part of the hierarchy mounted.
        let group = group_of(&groups, controller)?.strip_prefix(root);
        let limit = |group: &Path| {
            read(&mount_point.join(group).join(file))?
                .trim()
                .parse::<usize>()
                .ok()
        };
        group.unwrap_or(Path::new("")).ancestors().filter_map(limit).min()
    };
    mounts.lines().filter_map(limit_in).min()
}

/// The path in the line `ID:CONTROLLERS:PATH` of a controller. Version 2 has an empty list of controllers.
fn group_of<'a>(groups: &'a str, controller: &str) -> Option<&'a Path> {
    groups.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        has(controllers, controller).then(|| Path::new(path))
    })
}

fn has(list: &str, name: &str) -> bool {
    list.split(',').any(|item| item == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    const V2: &str = "30 20 0:26 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw";

    /// `files` are relative to `/sys/fs/cgroup`.
    fn limit(groups: &str, mounts: &str, files: &[(&str, &str)]) -> Option<usize> {
        let proc = [("/proc/self/cgroup", groups), ("/proc/self/mountinfo", mounts)];
        cgroup_limit(|path| {
            let mut all = proc.iter().chain(files);
            let found = all.find(|(name, _)| Path::new("/sys/fs/cgroup").join(name) == path);
            found.map(|(_, content)| format!("{content}\n"))
        })
    }

    #[test]
    fn the_lowest_limit_of_a_systemd_service_and_its_slices_counts() {
        let files = [
            ("a.slice/b.slice/c.service/memory.max", "3000"),
            ("a.slice/b.slice/memory.max", "max"),
            ("a.slice/memory.max", "2000"),
        ];
        assert_eq!(limit("0::/a.slice/b.slice/c.service", V2, &files), Some(2000));
        assert_eq!(limit("0::/other.slice", V2, &files), None);
        assert_eq!(limit("0::/", V2, &[("memory.max", "1000")]), Some(1000));
    }

    #[test]
    fn limits_of_cgroup_v1_count_on_a_host_and_in_a_container() {
        let groups = "5:cpu:/other\n4:memory:/docker/abc\n0::/";
        let mount = |root| format!("31 20 0:27 {root} /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory");
        let host = [
            ("memory/memory.limit_in_bytes", "9223372036854771712"),
            ("memory/docker/abc/memory.limit_in_bytes", "1000"),
        ];
        assert_eq!(limit(groups, &mount("/"), &host), Some(1000));
        let container = [("memory/memory.limit_in_bytes", "1000")];
        assert_eq!(limit(groups, &mount("/docker/abc"), &container), Some(1000));
    }
}
