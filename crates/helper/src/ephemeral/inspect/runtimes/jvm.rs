//! Histogram of the classes of a JVM, through the socket that `jcmd` uses. Images with only a JRE lack that program.

use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, Read, Write},
    os::unix::net::UnixStream,
    path::PathBuf,
};

use rustix::process::Signal;

use super::{
    super::{http::TIMEOUT, tracker::Snapshot},
    Heap, Obstacle,
    signal::Opener,
    thread_dump,
};
use crate::ephemeral::target::Process;

const DISABLING_OPTION: &str = "-XX:+DisableAttachMechanism";
const NO_SOCKET: &str =
    "the JVM doesn't open its socket on SIGQUIT; remove -XX:+DisableAttachMechanism, or forbid signals";
/// Maximum size of a histogram in bytes. It is read line by line.
const MAX_BYTES: u64 = 32 << 20;
/// Prefixes of the classes that every program uses.
const GENERIC: [&str; 8] =
    ["java.", "javax.", "jdk.", "sun.", "com.sun.", "kotlin.", "scala.", "com.google.common.collect."];

/// Client for the attach socket of a process.
pub(super) struct Attach {
    pub(super) opener: Opener,
    limit: Option<f64>,
    /// Whether the JVM has responded, so that the inspector may use its socket.
    is_attached: bool,
}

/// File that asks the JVM to open its socket. Without it, the signal only prints the stacks of the threads. Dropping this value removes it.
struct Trigger<'a> {
    process: &'a Process,
    path: PathBuf,
}

impl<'a> Trigger<'a> {
    fn create(process: &'a Process) -> io::Result<Self> {
        let path = process.path(&format!("root/tmp/.attach_pid{}", process.pid));
        process.user.run(|| File::create(&path))?;
        Ok(Self { process, path })
    }
}

impl Drop for Trigger<'_> {
    fn drop(&mut self) {
        _ = self.process.user.run(|| fs::remove_file(&self.path));
    }
}

impl Attach {
    pub(super) const fn new() -> Self {
        Self { opener: Opener::new(Signal::QUIT, "SIGQUIT", NO_SOCKET), limit: None, is_attached: false }
    }

    /// Lets the JVM open its socket, unless it has one.
    pub(super) async fn connect(&mut self, process: &Process) -> Result<(), Obstacle> {
        let has_socket = || process.user.run(|| socket(process).try_exists()).unwrap_or(false);
        if has_socket() {
            return Ok(());
        }
        let is_hotspot = process.user.run(|| Ok(is_jvm(process)? && !has_library(process, "libj9vm")?));
        if !is_hotspot.map_err(|error| io::Error::other(format!("failed to read the JVM: {error}")))? {
            let problem = "only JVMs that are based on HotSpot, such as Temurin, have a histogram of classes";
            return Err(Obstacle::impossible(problem));
        }
        let has_option = |file| process.read(file).is_ok_and(|options| options.contains(DISABLING_OPTION));
        if has_option("cmdline") || has_option("environ") {
            return Err(Obstacle::impossible(NO_SOCKET));
        }
        let _trigger = Trigger::create(process).map_err(|error| {
            Obstacle::impossible(format!("the JVM needs a writable /tmp, such as an emptyDir: {error}"))
        })?;
        self.opener.open(process, async || has_socket().then_some(())).await
    }

    pub(super) fn heap<'a>(&mut self, process: &Process, ignore: &'a [String]) -> io::Result<Heap<'a>> {
        process.user.run(|| {
            if self.limit.is_none() {
                let flag =
                    request(process, "printflag", "MaxHeapSize").and_then(io::read_to_string).unwrap_or_default();
                self.limit = flag.rsplit_once('=').and_then(|(_, bytes)| bytes.trim().parse().ok());
            }
            let histogram = request(process, "inspectheap", "-live")?;
            self.is_attached = true;
            Ok(Heap { snapshot: parse(histogram, ignore)?, limit: self.limit })
        })
    }

    /// Returns the stacks of the threads, or `None` if the JVM doesn't give them.
    pub(super) fn threads(&self, process: &Process) -> Option<Snapshot<'static>> {
        if !self.is_attached {
            return None;
        }
        process.user.run(|| thread_dump::parse(request(process, "threaddump", "")?)).ok()
    }
}

fn socket(process: &Process) -> PathBuf {
    process.path(&format!("root/tmp/.java_pid{}", process.pid))
}

/// Sends a command with one argument, and returns its output.
fn request(process: &Process, command: &str, argument: &str) -> io::Result<impl BufRead + use<>> {
    let mut stream = UnixStream::connect(socket(process))?;
    stream.set_read_timeout(Some(3 * TIMEOUT))?;
    // Version 1 of the protocol always has three arguments.
    stream.write_all(format!("1\0{command}\0{argument}\0\0\0").as_bytes())?;
    let mut output = BufReader::new(stream.take(MAX_BYTES));
    let mut code = String::new();
    output.read_line(&mut code)?;
    if code.trim() == "0" {
        Ok(output)
    } else {
        Err(io::Error::other(format!("the JVM has rejected {command} with code {}", code.trim())))
    }
}

/// Reads lines such as `1: 5120 81920 shop.Receipt (module)`.
fn parse(histogram: impl BufRead, ignore: &[String]) -> io::Result<Snapshot<'_>> {
    let mut snapshot = Snapshot::new(ignore);
    for line in histogram.split(b'\n') {
        let line = soak_api::limits::text(line?);
        let mut words = line.split_ascii_whitespace();
        let first = words.next();
        let [objects, bytes] = [words.next(), words.next()].map(|word| word?.parse::<u64>().ok());
        match (first, objects.zip(bytes), words.next()) {
            (Some("Total"), Some(_), None) => return Ok(snapshot),
            // The collector covers gaps with fillers.
            (Some(_), Some((objects, bytes)), Some(class)) if !class.contains("jdk.internal.vm.Filler") => {
                #[expect(clippy::cast_precision_loss, reason = "sizes are far below 2^53")]
                snapshot.add_class(&source_name(class), is_generic(class), bytes as f64, objects as f64);
            }
            _ => {}
        }
    }
    Err(io::Error::other(format!("the histogram of classes is malformed, or has more than {} MiB", MAX_BYTES >> 20)))
}

/// Returns whether a class, or a method with its class, is one that every program uses.
pub(super) fn is_generic(name: &str) -> bool {
    name.starts_with('[') || GENERIC.iter().any(|prefix| name.starts_with(prefix))
}

/// Returns the name of a class as Java writes it, such as `byte[]` for `[B`.
fn source_name(class: &str) -> String {
    let element = class.trim_start_matches('[');
    let name = match element {
        _ if element.len() == class.len() => class,
        "B" => "byte",
        "C" => "char",
        "D" => "double",
        "F" => "float",
        "I" => "int",
        "J" => "long",
        "S" => "short",
        "Z" => "boolean",
        _ => element.strip_prefix('L').unwrap_or(element).trim_end_matches(';'),
    };
    name.to_owned() + &"[]".repeat(class.len() - element.len())
}

pub(super) fn is_jvm(process: &Process) -> io::Result<bool> {
    has_library(process, "/libjvm.so")
}

fn has_library(process: &Process, name: &str) -> io::Result<bool> {
    Ok(BufReader::new(File::open(process.path("maps"))?).lines().map_while(Result::ok).any(|line| line.contains(name)))
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    const HISTOGRAM: &str = " num     #instances         #bytes  class name (module)
-------------------------------------------------------
   1:         12000       12480000  [B (java.base@17.0.15)
   2:         12000         192000  shop.Server$Receipt
   3:            40           9000  [[Ljava.lang.Object; (java.base@17.0.15)
   4:             9           4000  [Ljdk.internal.vm.FillerElement; (java.base@21)
Total         24049       12685000
";

    #[test]
    fn classes_of_program_differ_from_arrays() {
        let expected = [
            ("byte[]", true, 12_480_000.0),
            ("java.lang.Object[][]", true, 9_000.0),
            ("shop.Server$Receipt", false, 192_000.0),
        ];
        assert_eq!(parse(HISTOGRAM.as_bytes(), &[]).unwrap().sites(), expected);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn histogram_without_its_end_is_rejected(length in 0..HISTOGRAM.find("Total").unwrap(), noise: Vec<u8>) {
            prop_assert!(parse(&*[&HISTOGRAM.as_bytes()[..length], &noise].concat(), &[]).is_err());
        }
    }
}
