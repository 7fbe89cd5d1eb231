//! Limits that tenants share, so that none of them can use up the operator, and the clock.
//!
//! [`LIMITS`] has all shared resources of the process. One rule divides each of them: the first namespace gets at most half, and each further
//! namespace at most half of the rest ([`fair::may_take`]).
//!
//! No task can wait for a resource of which it holds a permit: a [`Pool`] and [`LongOperations`] hand out none, a [`Quota`] doesn't wait,
//! and a task that has memory waits only some time for more.
//!
//! This crate may use `soak-api`, for the sizes of objects. It sends no requests.

pub mod clock;
pub mod fair;
pub mod log_limit;
pub mod long_operations;
pub mod memory;
pub mod pool;

use std::{num::NonZero, sync::LazyLock, thread::available_parallelism};

use fair::{FairSemaphore, Quota};
use long_operations::LongOperations;
use memory::{BUDGET, BYTES_PER_PERMIT, MAX_TARGET_BYTES};
use pool::Pool;

/// Resources of the process that namespaces share.
pub struct Limits {
    /// Connections to other clusters. Each keeps its kubeconfig and a watch of its Secret.
    pub connections: Pool,
    /// Watches on all clusters. Each needs a connection.
    pub watches: Quota,
    /// Requests to other clusters. Each can keep its headers for as long as the server likes.
    pub remote_requests: Quota,
    /// Requests to HTTP servers. Each needs an open file, and up to 512 KiB for the headers and the beginning of the body.
    pub http_requests: Pool,
    /// Requests to the object stores of tenants. Each can have 400 KiB of headers.
    pub store_requests: Pool,
    /// DNS lookups. Each blocks a thread.
    pub lookups: Pool,
    /// Evaluations of monitors. Each can use 1 MiB for a response.
    pub evaluations: Pool,
    /// Reconciles that resolve and parse their spec. The size of the result is not known in advance, so no budget covers it.
    pub preparations: Pool,
    /// Tasks that plan a test. Each keeps the objects of a namespace, and can block a thread while it waits for a long operation.
    pub planners: Pool,
    /// Tasks that read the Secrets of a run for the redaction.
    pub secret_readers: Pool,
    /// Threads for long operations, one for each processor. Each can need 16 MiB. With fewer than four, two namespaces would delay all others.
    pub long_operations: LongOperations,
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
    connections: Pool::new(256),
    watches: Quota::new(1_024),
    remote_requests: Quota::new(512),
    http_requests: Pool::new(256),
    store_requests: Pool::new(128),
    lookups: Pool::new(64),
    evaluations: Pool::new(32),
    preparations: Pool::new(16),
    planners: Pool::new(16),
    secret_readers: Pool::new(32),
    long_operations: LongOperations::new(available_parallelism().map_or(1, NonZero::get).clamp(4, 8)),
    input_memory: FairSemaphore::new(*BUDGET / BYTES_PER_PERMIT),
    cache_memory: FairSemaphore::new(*BUDGET / 2 / BYTES_PER_PERMIT),
    optional_memory: FairSemaphore::new(*BUDGET / 2 / BYTES_PER_PERMIT),
    large_targets: FairSemaphore::new(*BUDGET / 2 / MAX_TARGET_BYTES),
});
