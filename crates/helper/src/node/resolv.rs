//! Reads the DNS servers of a container, and resolves names as the container does.

use std::{
    fs::File,
    io::{self, Read},
    net::IpAddr,
    os::fd::AsRawFd,
    path::Path,
};

use rustix::fs::{Mode, OFlags, ResolveFlags, openat2};

use super::{dns, effect::exchange_all};

/// Maximum number of bytes that are read from a container's `/etc/resolv.conf`.
const MAX_BYTES: u64 = 65_536;

/// Returns the DNS servers in a `resolv.conf` file.
pub(crate) fn parse_servers(text: &str) -> Vec<IpAddr> {
    let mut servers = Vec::new();
    for line in text.lines() {
        let mut fields = line.split_whitespace();
        if fields.next() == Some("nameserver")
            && let Some(server) = fields.next()
            // A link-local address can have an interface suffix.
            && let Ok(address) = server.split('%').next().unwrap_or(server).parse()
            && !servers.contains(&address)
        {
            servers.push(address);
        }
    }
    servers
}

/// Reads a text file of a container without leaving its root directory. The container controls every part of the path.
fn read_file(root: &Path, path: &str) -> io::Result<String> {
    // Opening a device or a named pipe can have side effects or block, so the type is checked before the file is opened.
    let flags = OFlags::PATH | OFlags::CLOEXEC;
    let file: File = openat2(File::open(root)?, path, flags, Mode::empty(), ResolveFlags::IN_ROOT)?.into();
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::other(format!("/{path} of the container is not a regular file")));
    }
    let mut text = String::new();
    // Reading a kernel file such as `/proc/kmsg` can block. These files report a length of 0.
    if metadata.len() > 0 {
        File::open(format!("/proc/self/fd/{}", file.as_raw_fd()))?.take(MAX_BYTES).read_to_string(&mut text)?;
    }
    Ok(text)
}

/// Settings with which a container resolves names.
#[derive(Debug, Default)]
pub(crate) struct Resolver {
    /// Content of `/etc/resolv.conf`.
    settings: String,
    /// Content of `/etc/hosts`.
    hosts: String,
}

impl Resolver {
    pub(crate) fn read(proc: &Path, pid: u32) -> Self {
        let read = |path| read_file(&proc.join(pid.to_string()).join("root"), path).unwrap_or_default();
        Self { settings: read("etc/resolv.conf"), hosts: read("etc/hosts") }
    }

    /// Returns the addresses of a name, from the network of this thread.
    pub(crate) async fn resolve(&self, name: &str) -> io::Result<Vec<IpAddr>> {
        let lines = self.hosts.lines().map(|line| line.split('#').next().unwrap_or_default().split_whitespace());
        let listed: Vec<IpAddr> =
            lines.filter_map(|mut words| words.next()?.parse().ok().filter(|_| words.any(|it| it == name))).collect();
        if !listed.is_empty() {
            return Ok(listed);
        }
        let servers = parse_servers(&self.settings);
        for candidate in self.candidates(name) {
            let queries = servers
                .iter()
                .take(3)
                .flat_map(|server| dns::address_queries(&candidate).map(|query| ((*server, dns::PORT).into(), query)));
            let responses = exchange_all(queries).await.into_iter().filter_map(|(_, response)| response.ok());
            let found: Vec<IpAddr> = responses.flat_map(|response| dns::addresses(&response)).collect();
            if !found.is_empty() {
                return Ok(found);
            }
        }
        Err(io::Error::other(format!(
            "the target can't resolve {name}; correct network.peerHosts, or use network.addresses"
        )))
    }

    /// Returns the full names that a name can stand for, in the order in which the C library tries them.
    fn candidates(&self, name: &str) -> Vec<String> {
        if let Some(absolute) = name.strip_suffix('.') {
            return vec![absolute.into()];
        }
        let words = |option: &'static str| {
            self.settings.lines().filter_map(move |line| line.strip_prefix(option)).flat_map(str::split_whitespace)
        };
        let dots = words("options ").find_map(|option| option.strip_prefix("ndots:")?.parse().ok()).unwrap_or(1);
        let mut all: Vec<String> =
            words("search ").take(8).map(|domain| format!("{name}.{}", domain.trim_end_matches('.'))).collect();
        all.insert(if name.matches('.').count() >= dots { 0 } else { all.len() }, name.into());
        all
    }
}

/// Returns the DNS servers that a process uses.
///
/// # Errors
///
/// Returns an error if the `/etc/resolv.conf` of the process can't be read or contains no server.
pub(crate) fn read_servers(proc: &Path, pid: u32) -> io::Result<Vec<IpAddr>> {
    let text = read_file(&proc.join(pid.to_string()).join("root"), "etc/resolv.conf")?;
    let servers = parse_servers(&text);
    if servers.is_empty() {
        return Err(io::Error::other(
            "the /etc/resolv.conf of the container contains no server; set the servers in the fault",
        ));
    }
    Ok(servers)
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::symlink};

    use rustix::fs::{CWD, mkfifoat};

    use super::*;

    #[test]
    fn only_nameserver_lines_are_parsed() {
        let text = "# nameserver 1.1.1.1\nsearch team.svc.cluster.local svc.cluster.local\nnameserver 10.96.0.10\n\
                    nameserver\tfd00::a\nnameserver fe80::1%eth0\nnameserver 10.96.0.10\nnameserver invalid\noptions ndots:5\n";
        let servers: Vec<String> = parse_servers(text).iter().map(ToString::to_string).collect();
        assert_eq!(servers, ["10.96.0.10", "fd00::a", "fe80::1"]);
        assert!(parse_servers("").is_empty());
    }

    #[test]
    fn file_of_kernel_is_not_read() {
        assert_eq!(read_file(Path::new("/proc"), "uptime").unwrap(), "");
    }

    #[test]
    fn hostile_resolv_conf_reveals_nothing_outside_container() {
        let node = std::env::temp_dir().join(format!("soak-resolv-{}", std::process::id()));
        let file = node.join("7/root/etc/resolv.conf");
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(node.join("secret"), "nameserver 192.0.2.1\n").unwrap();
        for target in [node.join("secret").as_path(), Path::new("../../../secret")] {
            symlink(target, &file).unwrap();
            assert!(read_servers(&node, 7).is_err(), "{} was followed", target.display());
            fs::remove_file(&file).unwrap();
        }

        symlink("/etc/inside", &file).unwrap();
        fs::write(node.join("7/root/etc/inside"), "nameserver 192.0.2.2\n").unwrap();
        assert_eq!(read_servers(&node, 7).unwrap()[0].to_string(), "192.0.2.2", "links within the container work");
        fs::remove_file(&file).unwrap();

        mkfifoat(CWD, &file, Mode::RWXU).unwrap();
        let error = read_servers(&node, 7).unwrap_err().to_string();
        assert!(error.contains("not a regular file"), "{error}");
        fs::remove_file(&file).unwrap();

        // A sparse file of 1 TiB takes no space on the disk.
        File::create(&file).unwrap().set_len(1 << 40).unwrap();
        assert!(read_servers(&node, 7).is_err());
        fs::remove_dir_all(&node).unwrap();
    }
}
