//! Limits that tenants share, so that none of them can use up the operator, and the clock.
//!
//! [`LIMITS`] has all shared resources of the process. One rule divides each of them: the first namespace gets at most half, and each further
//! namespace at most half of the rest ([`fair::may_take`]).
//!
//! This crate may use `soak-api`, for the sizes of objects. It sends no requests.

pub mod clock;
pub mod fair;
pub mod log_limit;
pub mod memory;

use std::{num::NonZero, sync::LazyLock, thread::available_parallelism};

use fair::FairSemaphore;
use memory::{BUDGET, BYTES_PER_PERMIT, MAX_TARGET_BYTES};

/// Resources of the process that namespaces share.
pub struct Limits {
    /// Connections to other clusters. Each keeps its kubeconfig and a watch of its Secret.
    pub connections: FairSemaphore,
    /// Watches on all clusters. Each needs a connection.
    pub watches: FairSemaphore,
    /// Requests to other clusters. Each can keep its headers for as long as the server likes.
    pub remote_requests: FairSemaphore,
    /// Requests to HTTP servers. Each needs an open file, and up to 512 KiB for the headers and the beginning of the body.
    pub http_requests: FairSemaphore,
    /// Requests to the object stores of tenants. Each can have 400 KiB of headers.
    pub store_requests: FairSemaphore,
    /// DNS lookups. Each blocks a thread.
    pub lookups: FairSemaphore,
    /// Evaluations of monitors. Each can use 1 MiB for a response.
    pub evaluations: FairSemaphore,
    /// Reconciles that resolve and parse their spec. The size of the result is not known in advance, so no budget covers it.
    pub preparations: FairSemaphore,
    /// Tasks that read the Secrets of a run for the redaction.
    pub secret_readers: FairSemaphore,
    /// Threads for long operations, one for each processor. Each can need 16 MiB. With fewer than four, two namespaces would delay all others.
    pub long_operations: FairSemaphore,
    /// Memory for the inputs of tasks.
    input_memory: FairSemaphore,
    /// Memory for caches without which a step or monitor fails.
    cache_memory: FairSemaphore,
    /// Memory for caches that only save time.
    optional_memory: FairSemaphore,
    /// Targets of active injections with large objects. They are separate, so that reverts don't wait for other work.
    large_targets: FairSemaphore,
}

/// Limits of this process. They are not passed as an argument, because the resources belong to the process, and clients and resolvers of
/// libraries need them too.
pub static LIMITS: LazyLock<Limits> = LazyLock::new(|| Limits {
    connections: FairSemaphore::new(256),
    watches: FairSemaphore::new(1_024),
    remote_requests: FairSemaphore::new(512),
    http_requests: FairSemaphore::new(256),
    store_requests: FairSemaphore::new(128),
    lookups: FairSemaphore::new(64),
    evaluations: FairSemaphore::new(32),
    preparations: FairSemaphore::new(16),
    secret_readers: FairSemaphore::new(32),
    long_operations: FairSemaphore::new(available_parallelism().map_or(1, NonZero::get).clamp(4, 8)),
    input_memory: FairSemaphore::new(*BUDGET / BYTES_PER_PERMIT),
    cache_memory: FairSemaphore::new(*BUDGET / 2 / BYTES_PER_PERMIT),
    optional_memory: FairSemaphore::new(*BUDGET / 2 / BYTES_PER_PERMIT),
    large_targets: FairSemaphore::new(*BUDGET / 2 / MAX_TARGET_BYTES),
});
