//! Profiles from `/debug/pprof`, which Go programs serve, and some others with jemalloc.

use std::{collections::BTreeMap, fs::File, io, net::SocketAddr, os::unix::fs::FileExt, path::Path, time::Duration};

use soak_pprof::Frame;

use super::{
    super::{
        descriptors, http,
        protocol::{Collections, Config},
        tracker::Snapshot,
    },
    Heap,
    functions::Functions,
    site_name,
};
use crate::{ephemeral::target::Process, sockets};
use soak_api::checkpoint::CpuProfile;

const GOROUTINES: &str = "/debug/pprof/goroutine";
const HEAP: &str = "/debug/pprof/heap";
const HEAP_AFTER_COLLECTION: &str = "/debug/pprof/heap?gc=1";
/// Maximum number of ports that are tried.
const MAX_PORTS: usize = 16;
/// Maximum number of requests to a port that doesn't respond. The program may be paused, or the port may have another protocol.
const MAX_REQUESTS: u32 = 3;
/// First elements of the import paths of the standard library.
const STANDARD_LIBRARY: &str = "archive bufio bytes cmp compress container context crypto database debug embed encoding errors expvar fmt \
    hash html image index internal io iter log maps math mime net os path reflect regexp runtime slices sort strconv strings sync syscall \
    text time unicode unique vendor weak";

/// Client for the profiles of a process.
#[derive(Default)]
pub(super) struct Pprof {
    server: Option<SocketAddr>,
    /// Number of requests that each other server may still get.
    remaining_requests: BTreeMap<SocketAddr, u32>,
    /// Whether the exact size of the heap is not available.
    lacks_total: bool,
    /// Whether the program has refused a CPU profile. Go has one profiler, so a further one could keep that of the program from starting.
    refuses_cpu_profiles: bool,
}

impl Pprof {
    /// Finds the port with the profiles, unless it is known. Each other port of the process gets requests until it has responded once.
    pub(super) async fn find_server(&mut self, process: &Process, config: &Config) -> io::Result<()> {
        if self.server.is_some() {
            return Ok(());
        }
        if let Some(port) = config.pprof_port {
            self.server = sockets::servers().iter().find(|it| it.local.port() == port).map(sockets::Socket::address);
            return self
                .server
                .map(drop)
                .ok_or_else(|| io::Error::other(format!("no process listens on the pprofPort {port}")));
        }
        for server in descriptors::servers(process)?.iter().map(sockets::Socket::address).take(MAX_PORTS) {
            let remaining = self.remaining_requests.entry(server).or_insert(MAX_REQUESTS);
            if *remaining == 0 {
                continue;
            }
            let response = http::get(server, GOROUTINES).await;
            let is_silent = response.as_ref().is_err_and(|it| it.kind() != io::ErrorKind::InvalidData);
            *remaining = if is_silent { *remaining - 1 } else { 0 };
            if response.is_ok_and(|body| soak_pprof::read(body, "goroutine", |_, _| ()).is_ok()) {
                self.server = Some(server);
                return Ok(());
            }
        }
        Err(io::Error::other("the Go program serves no profiles"))
    }

    pub(super) async fn goroutines<'a>(&self, ignore: &'a [String]) -> io::Result<Snapshot<'a>> {
        parse(self.get(GOROUTINES).await?, "goroutine", ignore)
    }

    /// Returns the heap after the latest collection. A program collects at least every two minutes by itself.
    pub(super) async fn heap<'a>(&mut self, config: &'a Config) -> io::Result<Heap<'a>> {
        let may_collect = config.collections == Collections::Allowed;
        // The profile has one sample for each 512 KB, which is too coarse for a residue, or for the short life of a release.
        // Ignored sites can't be subtracted exactly.
        let mut exact = None;
        if may_collect
            && (config.searches_residues || config.profiles_cpu)
            && config.ignore.is_empty()
            && !self.lacks_total
        {
            exact = self.collect_with_total().await?;
        }
        let profile = self.get(if may_collect && exact.is_none() { HEAP_AFTER_COLLECTION } else { HEAP }).await?;
        let mut snapshot = parse(profile, "inuse_space", &config.ignore)?;
        snapshot.total = exact.unwrap_or(snapshot.total);
        Ok(Heap { snapshot, limit: None })
    }

    /// Forces a collection, and returns the exact size of the heap from the profile as text. That can be too large, or not be from Go.
    async fn collect_with_total(&mut self) -> io::Result<Option<f64>> {
        let total = match self.get(&format!("{HEAP_AFTER_COLLECTION}&debug=1")).await {
            Ok(text) => parse_total(&soak_api::limits::text(text)),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => None,
            Err(error) => return Err(error),
        };
        self.lacks_total = total.is_none();
        Ok(total)
    }

    #[expect(clippy::cast_precision_loss, reason = "times are far below 2^53")]
    pub(super) async fn profile_cpu(&mut self, time: Duration) -> io::Result<CpuProfile> {
        if self.refuses_cpu_profiles {
            return Err(io::ErrorKind::ResourceBusy.into());
        }
        let response = self.get(&format!("/debug/pprof/profile?seconds={}", time.as_secs())).await;
        self.refuses_cpu_profiles = response.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::InvalidData);
        let mut functions = Functions::default();
        let add = |frames: &[Frame<'_>], nanoseconds: i64| {
            let own = frames.iter().find(|frame| !is_standard(frame));
            if let Some(frame) = own.or(frames.first()) {
                functions.add(frame, own.is_none(), nanoseconds as f64 / 1e9);
            }
        };
        soak_pprof::read(response?, "cpu", add).map_err(io::Error::other)?;
        Ok(functions.into_profile())
    }

    async fn get(&self, path: &str) -> io::Result<Vec<u8>> {
        http::get(self.server.ok_or(io::ErrorKind::NotConnected)?, path).await
    }
}

#[expect(clippy::cast_precision_loss, reason = "sizes are far below 2^53")]
fn parse<'a>(profile: Vec<u8>, sample_type: &str, ignore: &'a [String]) -> io::Result<Snapshot<'a>> {
    let mut snapshot = Snapshot::new(ignore);
    let add = |frames: &[Frame<'_>], value: i64| {
        let own = frames.iter().find(|frame| !is_standard(frame));
        // A goroutine of the library is known by the function that it runs, and memory by the one that has allocated it.
        let mut library = frames.iter().filter(|frame| !frame.function.starts_with("runtime."));
        let library = if sample_type == "goroutine" { library.next_back() } else { library.next() };
        let name = own.or(library).or(frames.first()).map_or_default(site_name);
        snapshot.add_stack(&name, own.is_none(), value as f64, frames);
    };
    soak_pprof::read(profile, sample_type, add).map_err(io::Error::other)?;
    Ok(snapshot)
}

fn parse_total(profile: &str) -> Option<f64> {
    profile.lines().rev().find_map(|line| line.strip_prefix("# HeapAlloc = ")?.parse().ok())
}

fn is_standard(frame: &Frame<'_>) -> bool {
    let path = frame.function.split(['[', '(']).next().unwrap_or_default();
    let root = path.split_once('/').or_else(|| path.split_once('.')).map_or(path, |(root, _)| root);
    STANDARD_LIBRARY.split(' ').any(|name| name == root)
        || frame.function.contains("jemalloc")
        || frame.function.starts_with("alloc::")
}

/// Returns whether a program has the section that Go's linker adds, which `strip` keeps.
pub(super) fn is_go(program: &Path) -> io::Result<bool> {
    let file = File::open(program)?;
    let number = |offset: u64, length: usize| {
        let mut bytes = [0; 8];
        file.read_exact_at(&mut bytes[..length], offset).map(|()| u64::from_le_bytes(bytes))
    };
    // The header of a 64-bit ELF file leads to the section with the names of all sections.
    let header = number(0x28, 8)?.saturating_add(number(0x3a, 2)? * number(0x3e, 2)?);
    let mut names = vec![0; number(header.saturating_add(0x20), 8)?.min(8_192) as usize];
    file.read_exact_at(&mut names, number(header.saturating_add(0x18), 8)?)?;
    Ok(names.split(|byte| *byte == 0).any(|name| name == b".go.buildinfo"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn site_is_innermost_function_outside_of_standard_library() {
        let stack = |functions: &[&'static str]| {
            let frame =
                |function: &&'static str| Frame { function: (*function).into(), file: "/src/a.go".into(), line: 7 };
            (functions.iter().map(frame).collect(), 1)
        };
        let stacks = [
            stack(&[
                "runtime.gopark",
                "net/http.(*persistConn).roundTrip",
                "shop/audit.Trail[go.shape.int]",
                "main.main",
            ]),
            stack(&["runtime.gopark", "text.example.com/lib.Wait"]),
            stack(&["runtime.gopark", "net.(*conn).Read", "net/http.(*persistConn).readLoop", "runtime.goexit"]),
        ];
        let snapshot = parse(soak_pprof::write("goroutine", "count", &stacks).unwrap(), "goroutine", &[]).unwrap();
        let expected = [
            ("net/http.(*persistConn).readLoop (a.go:7)", true, 1.0),
            ("shop/audit.Trail[go.shape.int] (a.go:7)", false, 1.0),
            ("text.example.com/lib.Wait (a.go:7)", false, 1.0),
        ];
        assert_eq!(snapshot.sites(), expected);
        assert!(!is_go("/proc/self/exe".as_ref()).unwrap());
    }
}
