//! Resources of a container that an inspector has measured.

use std::{fmt, net::IpAddr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{format, unit::Unit};
use soak_analysis::Series;

/// Resource that can leak. A leak of one also raises later ones, so the first one is the cause.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(from = "String", into = "String")]
#[schemars(inline)]
pub enum Resource {
    /// Goroutines of a Go program.
    Goroutines,
    /// Open sockets.
    Sockets,
    /// Open file descriptors, including sockets.
    Descriptors,
    /// Processes, including zombies.
    Processes,
    /// Threads of all processes.
    Threads,
    /// Bytes that are in use after a garbage collection.
    Heap,
    /// Prometheus metric of the program.
    Gauge(String),
    /// Bytes of anonymous memory, which excludes cached files.
    Memory,
}

impl Resource {
    /// Smallest growth of a heap after its warm-up that is a leak, in bytes.
    pub const SMALLEST_HEAP_LEAK: f64 = 4.0 * 1_048_576.0;

    /// All resources except gauges, with their names.
    pub const BUILT_IN: [(&'static str, Self); 7] = [
        ("goroutines", Self::Goroutines),
        ("sockets", Self::Sockets),
        ("descriptors", Self::Descriptors),
        ("processes", Self::Processes),
        ("threads", Self::Threads),
        ("heap", Self::Heap),
        ("memory", Self::Memory),
    ];
    const GAUGES: &'static str = "gauges.";

    /// Returns the unit of the samples.
    pub fn unit(&self) -> Unit {
        match self {
            Self::Heap | Self::Memory => Unit::Bytes,
            Self::Gauge(name) => Unit::from_name(name),
            _ => Unit::Number,
        }
    }

    /// Returns the name for a sentence.
    pub fn noun(&self) -> String {
        match self {
            Self::Descriptors => "file descriptors".into(),
            Self::Gauge(name) => name.clone(),
            _ => self.to_string(),
        }
    }

    /// Returns a text such as `12 sockets` or `3 MiB of heap`.
    pub fn describe_amount(&self, value: f64) -> String {
        let (number, noun) = (format::value(value, self.unit().symbol()), self.noun());
        match self {
            Self::Heap | Self::Memory | Self::Gauge(_) => format!("{number} of {noun}"),

            _ => format!("{number} {noun}"),
        }
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Gauge(name) => write!(f, "{}{name}", Self::GAUGES),
            _ => Self::BUILT_IN.iter().filter(|(_, it)| it == self).try_for_each(|(name, _)| f.write_str(name)),
        }
    }
}

impl From<String> for Resource {
    fn from(name: String) -> Self {
        let built_in = Self::BUILT_IN.into_iter().find(|(it, _)| *it == name).map(|(_, resource)| resource);
        built_in.unwrap_or_else(|| Self::Gauge(name.strip_prefix(Self::GAUGES).unwrap_or(&name).to_owned()))
    }
}

impl From<Resource> for String {
    fn from(resource: Resource) -> Self {
        resource.to_string()
    }
}

/// Runtime of the largest process of a container.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Runtime {
    /// Go.
    Go,
    /// Java virtual machine.
    Jvm,
    /// Node.js.
    Node,
    /// .NET.
    DotNet,
    /// Bun.
    Bun,
    /// Deno.
    Deno,
    /// Any other program.
    #[default]
    #[serde(other)]
    Other,
}

impl Runtime {
    /// Returns whether the runtime lets garbage fill much of its memory before it collects it.
    pub const fn collects_late(self) -> bool {
        match self {
            Self::Jvm | Self::Node | Self::DotNet | Self::Bun | Self::Deno => true,
            Self::Go | Self::Other => false,
        }
    }

    /// Returns the name for a sentence.
    pub const fn title(self) -> &'static str {
        match self {
            Self::Go => "Go",
            Self::Jvm => "the JVM",
            Self::Node => "Node.js",
            Self::DotNet => ".NET",
            Self::Bun => "Bun",
            Self::Deno => "Deno",
            Self::Other => "the program",
        }
    }
}

/// Call in a stack.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Frame {
    /// Name of the function.
    pub function: String,
    /// Path of the source file.
    pub file: String,
    /// Line in that file.
    pub line: u32,
}

/// Samples of a resource since the start of an inspector.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Track {
    /// First sample.
    pub first: f64,
    /// Latest sample.
    pub last: f64,
    /// All samples, in at most [`BUCKETS`](Self::BUCKETS) time intervals.
    #[serde(with = "encoded")]
    pub series: Series,
}

impl Track {
    /// Maximum number of time intervals.
    pub const BUCKETS: usize = 24;

    /// Creates a track without samples, whose time intervals have at least `width` milliseconds.
    pub fn new(width: u64) -> Self {
        Self { first: 0.0, last: 0.0, series: Series::new(Self::BUCKETS, width) }
    }

    /// Adds a sample that was taken `millis` milliseconds after 1970.
    pub fn record(&mut self, millis: i64, value: f64) {
        let is_first = self.series.is_empty();
        if self.series.record(millis, value) {
            (self.first, self.last) = (if is_first { value } else { self.first }, value);
        }
    }
}

mod encoded {
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    use super::{Series, Track};

    pub(super) fn serialize<S: Serializer>(series: &Series, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&series.to_text())
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Series, D::Error> {
        Series::from_text(&String::deserialize(deserializer)?, Track::BUCKETS)
            .ok_or_else(|| D::Error::custom("invalid series"))
    }
}

/// Function, class, file or peer that holds a part of a resource.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Site {
    /// Name, such as `main.auditTrail (audit.go:21)`.
    pub name: String,
    /// Largest stack that leads to the site, innermost frame first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stack: Vec<Frame>,
    /// Whether the site belongs to the runtime, as arrays do, so that it says little about the cause.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_generic: bool,
    /// Address in the name of a site of sockets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<IpAddr>,
    /// Part of the resource that the site holds.
    pub track: Track,
}

impl Site {
    /// End of the name of a site of processes that have ended, and that their parent hasn't reaped.
    pub const ZOMBIE: &str = " (zombie)";
}

/// Course of one resource, and of the sites that have grown most.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ResourceSeries {
    /// Resource that was measured.
    #[serde(rename = "quantity")]
    pub resource: Resource,
    /// Sum of all sites, except for ignored ones.
    pub total: Track,
    /// Highest possible value.
    pub limit: Option<f64>,
    /// Sites that have grown most, in this order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sites: Vec<Site>,
    /// Whether a socket has been connected to another host at any time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_had_peer: bool,
    /// Latest reason why samples are missing.
    pub gap: Option<Gap>,
}

impl ResourceSeries {
    /// Maximum number of sites.
    pub const MAX_SITES: usize = 10;
    /// Maximum number of frames of a stack.
    pub const MAX_FRAMES: usize = 8;
    /// Maximum length of a name or a path in bytes.
    pub const MAX_NAME_BYTES: usize = 160;
}

/// Reason why samples are missing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredGap")]
pub struct Gap {
    /// Problem and its fix.
    pub message: String,
    /// Kind of the problem.
    pub cause: GapCause,
}

/// Kind of the reason why samples are missing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum GapCause {
    /// The spec has turned forced collections off.
    Unwanted,
    /// The samples are those of one of several similar processes.
    OtherProcesses,
    /// The kernel shows only the number of the descriptors of a process.
    OnlyCounted,
    /// The pod, the program or the cluster rules the measurement out.
    Impossible,
    /// An inspector of version 0.2.0 has decided that a run can succeed without the samples.
    Tolerated,
    /// A measurement has failed, and the next one can succeed.
    #[default]
    #[serde(other)]
    Failed,
}

/// [`Gap`] of any version.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct StoredGap {
    message: String,
    #[serde(default)]
    cause: GapCause,
    #[serde(default)]
    is_tolerable: bool,
}

impl From<StoredGap> for Gap {
    fn from(StoredGap { message, cause, is_tolerable }: StoredGap) -> Self {
        Self { message, cause: if is_tolerable { GapCause::Tolerated } else { cause } }
    }
}

/// Resources of a container between two restarts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Inspection {
    /// UID of the pod, with the name of the inspector.
    pub id: String,
    /// Name of the pod. If the monitor has a `cluster`, it starts with the name of the cluster.
    pub pod: String,
    /// Image of the container.
    pub image: String,
    /// Number of restarts before the inspection.
    pub restarts: u64,
    /// Runtime of the program.
    pub runtime: Runtime,
    /// Whether the kernel has killed the container for lack of memory.
    pub ran_out_of_memory: bool,
    /// Number of pods that have usually shared the work with this one, including it. Zero if it is unknown.
    pub usual_pods: u32,
    /// Duration of the latest forced collection in milliseconds.
    pub pause_milliseconds: u32,
    /// CPU limit of the container in cores.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpu_limit: Option<f64>,
    /// Whether the container has another image than the one that the monitor judges.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_exempt: bool,
    /// Latest series of each resource, in the order of the resources.
    #[serde(rename = "profiles")]
    pub all_series: Vec<ResourceSeries>,
}

impl Inspection {
    /// Returns whether the container can fail a check. A leak of the version before a release must not block its fix.
    pub fn is_judged(&self, old_images: &[String]) -> bool {
        !self.is_exempt && !old_images.contains(&self.image)
    }

    /// Minimum factor by which the time until the next forced collection exceeds the pause of the last one.
    pub const MIN_REST_FACTOR: u32 = 30;
    /// Returns the series of a resource.
    pub fn series(&self, resource: &Resource) -> Option<&ResourceSeries> {
        self.all_series.iter().find(|it| it.resource == *resource)
    }

    /// Removes the stacks, and all sites but the first two.
    pub(super) fn drop_details(&mut self) {
        for series in &mut self.all_series {
            series.sites.truncate(2);
            series.sites.iter_mut().for_each(|site| site.stack.clear());
        }
    }
}

/// Result of the search for leaks.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct LeakEvidence {
    /// Resource that leaks or may leak, such as `heap`. Unset if the check succeeds.
    pub resource: Option<Resource>,
    /// Function, class, file or peer that holds the growing part.
    pub site: Option<String>,
    /// Growth for each request of the run's only load.
    pub per_request: Option<f64>,
    /// Time from the last sample until the container reaches a limit.
    pub hours_to_limit: Option<f64>,
    /// Time for which a pod must run for a decision.
    pub hours_to_decide: Option<f64>,
    /// Largest residue of each fault, up to 16. Those that fail the check come first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub residues: Vec<super::ResidueEvidence>,
    /// Whether the message of the check describes the first of `residues` instead of steady growth.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_residue: bool,
    /// Faults whose residues were judged, as `PHASE/STEP`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub judged_faults: Vec<String>,
    /// Longest time for which a container was inspected. Only set if nothing leaks.
    pub clean_hours: Option<f64>,
    /// Slowest growth of the heap, or else of the memory, that would have been a leak. Only set if nothing leaks.
    pub smallest_leak: Option<SmallestLeak>,
    /// Steady growth before the first adaptive fault of the network that was too small for a leak. Only set if nothing leaks.
    pub slow_leak: Option<SlowLeak>,
    /// Clauses about resources and pods that a successful check hasn't judged.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<String>,
    /// Resources that a successful check couldn't measure.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unmeasured: Vec<Unmeasured>,
    /// Change to the run that lets it decide. Only set if the check is inconclusive.
    pub next_step: Option<NextStep>,
}

/// Resource without samples.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Unmeasured {
    /// Name of the resource, such as `heap`.
    pub resource: Resource,
    /// Runtime of the program.
    pub runtime: Runtime,
    /// Kind of the reason.
    pub cause: GapCause,
    /// Reason that the inspector has given.
    pub reason: String,
}

impl Unmeasured {
    /// Says which samples are missing, and why.
    pub fn describe(&self) -> String {
        format!("samples of {} are missing: {}", self.resource.noun(), self.reason)
    }
}

/// Change to a run that lets it decide about a leak.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all_fields = "camelCase")]
pub enum NextStep {
    /// The run must be longer.
    RunLonger {
        /// Duration that it needs.
        hours: f64,
    },
    /// A pod must run for longer between two restarts.
    LiveLonger {
        /// Time for which it ran.
        inspected_hours: f64,
        /// Time that it needs.
        hours: f64,
    },
    /// The resource has reached its limit, so a higher one must show whether the growth ends.
    RaiseLimit,
    /// The growth can be garbage, so only the heap can decide.
    MeasureHeap,
    /// The resource can't be measured.
    Ignore,
    /// No fault was measured often enough.
    RepeatFaults,
}

/// Slowest growth that a run could have found.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SmallestLeak {
    /// Name of the resource, such as `heap`.
    pub resource: Resource,
    /// Growth in bytes per hour.
    pub per_hour: f64,
}

/// Site at which the heap has grown steadily, by at least half of the smallest leak.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SlowLeak {
    /// Function or class that holds the growing part.
    pub site: String,
    /// Growth in bytes per hour.
    pub per_hour: f64,
    /// Time without faults of the network in which that growth would be a leak.
    pub hours_to_decide: f64,
}
