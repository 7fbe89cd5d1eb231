//! Memory for large inputs, such as responses and stored objects. Namespaces share it, so that the sum of all inputs is limited and one
//! tenant can't use it up.
//!
//! Tasks, caches, optional caches and reverts have separate memory. Tasks use all of theirs whenever many of them run, and a cache
//! can't wait until they have finished.

use std::{
    fmt, fs,
    sync::{Arc, LazyLock},
    time::Duration,
};

use parking_lot::Mutex;
use serde_json::Value;
use tokio::{sync::OnceCell, time::timeout};

use crate::{
    LIMITS,
    fair::{self, FairPermit, NAMESPACE},
};
use soak_api::{
    limits::{MAX_TREE, tree_bytes},
    test_switches,
};

/// Memory of a permit, in bytes.
pub(crate) const BYTES_PER_PERMIT: usize = 4 << 10;
/// Maximum length of an input that needs no permit, in bytes.
const MAX_SMALL_INPUT: usize = 64 << 10;
/// Budget of an operator without a memory limit, in bytes.
const DEFAULT_BUDGET: usize = 256 << 20;
/// Minimum budget in bytes. A smaller one would reject inputs that are within their limits.
const MIN_BUDGET: usize = 128 << 20;
/// File with the memory limit of the operator's container.
const CONTAINER_LIMIT_FILE: &str = "/sys/fs/cgroup/memory.max";
/// Maximum time for which a task waits for memory.
const MAX_WAIT: Duration = Duration::from_secs(20);

/// Maximum memory of a target that needs no permit, in bytes. Most objects take less, so their reverts never wait.
const MAX_SMALL_TARGET: usize = 256 << 10;
/// Maximum memory of a target, in bytes: a response of an API server and the parsed object.
pub(crate) const MAX_TARGET_BYTES: usize = (4 << 20) + MAX_TREE;

/// Memory for the inputs of all tasks, in bytes: a quarter of the memory limit of the operator's container.
pub static BUDGET: LazyLock<usize> = LazyLock::new(|| {
    if test_switches::is_disabled("size-limits") {
        return usize::MAX / 2;
    }
    let limit = fs::read_to_string(CONTAINER_LIMIT_FILE).ok().and_then(|text| text.trim().parse::<usize>().ok());
    limit.map_or(DEFAULT_BUDGET, |limit| (limit / 4).max(MIN_BUDGET))
});

tokio::task_local! {
    /// Memory that the current task keeps until it ends.
    static RESERVED: Mutex<Vec<FairPermit>>;
    /// Permit of the current target. Acquired with its first large object, and kept because several objects could otherwise block each
    /// other.
    static TARGET_PERMIT: Arc<OnceCell<FairPermit>>;
}

/// The large inputs of a namespace already use its share of the budget.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the large inputs of namespace {0} already use its share of the operator's memory; \
     use smaller responses and objects, or fewer at the same time"
)]
pub struct OutOfMemory(String);

/// Lets a task keep the memory that it reserves until it ends.
pub async fn scope<T>(work: impl Future<Output = T>) -> T {
    RESERVED.scope(Mutex::default(), work).await
}

/// Executes the work for one target of an active injection. Only a few targets can read large objects at the same time.
pub async fn with_target_memory<T>(work: impl Future<Output = T>) -> T {
    TARGET_PERMIT.scope(Arc::default(), work).await
}

/// Waits for memory for an input of a namespace.
pub async fn acquire(namespace: &str, bytes: usize) -> FairPermit {
    match bytes / BYTES_PER_PERMIT {
        // Small inputs must not wait until larger ones of the same namespace have their memory.
        0 => LIMITS.input_memory.empty_permit(namespace),
        permits => LIMITS.input_memory.acquire_many(namespace, permits).await,
    }
}

/// Waits for memory like [`acquire`], but only for [`MAX_WAIT`]. Tasks that already hold memory could otherwise block each other.
///
/// # Errors
///
/// Returns an error if the namespace gets no memory in time.
pub async fn acquire_more(namespace: &str, bytes: usize) -> Result<FairPermit, OutOfMemory> {
    timeout(MAX_WAIT, acquire(namespace, bytes)).await.map_err(|_| OutOfMemory(namespace.to_owned()))
}

/// Reserves memory for an input of the current task, before the input is read or parsed.
///
/// A task of [`fair::run_for_namespace`] keeps the memory until it ends, and reuses it for its next inputs. Inputs that it reads at the
/// same time need one such call each. Other tasks get a permit, which they must hold as long as the input. Active injections
/// need permits only for their targets, see [`with_target_memory`], because the number of injections is limited.
///
/// # Errors
///
/// Returns an error if the namespace gets no memory for [`MAX_WAIT`].
pub async fn reserve(bytes: usize) -> Result<Option<FairPermit>, OutOfMemory> {
    Ok(acquire_missing(bytes).await?.and_then(|permit| keep_permit(permit, bytes)))
}

/// Reserves memory for a document that the current task will send, and for its serialized copies. A short expression can return a large
/// document, and a server can delay its response. Doesn't wait, because the document already exists.
///
/// # Errors
///
/// Returns an error if the namespace has used up its share.
pub fn reserve_for_request(document: &Value) -> Result<(), OutOfMemory> {
    let Ok(namespace) = NAMESPACE.try_with(Clone::clone) else { return Ok(()) };
    let text = document.to_string();
    let bytes = tree_bytes(text.as_bytes()) + 2 * text.len();
    let missing = (bytes / BYTES_PER_PERMIT).saturating_sub(kept_permits());
    if bytes > MAX_SMALL_INPUT && missing > 0 {
        keep_permit(LIMITS.input_memory.try_acquire_many(&namespace, missing).ok_or(OutOfMemory(namespace))?, bytes);
    }
    Ok(())
}

/// Takes the memory that the current task has reserved, for work that can outlive the task.
pub fn take_reserved() -> Vec<FairPermit> {
    RESERVED.try_with(|permits| std::mem::take(&mut *permits.lock())).unwrap_or_default()
}

/// Returns the number of permits that the current task keeps.
fn kept_permits() -> usize {
    RESERVED.try_with(|permits| permits.lock().iter().map(FairPermit::count).sum()).unwrap_or_default()
}

/// Waits for the part of the memory that the current task has not reserved yet.
async fn acquire_missing(bytes: usize) -> Result<Option<FairPermit>, OutOfMemory> {
    let Ok(namespace) = NAMESPACE.try_with(Clone::clone) else { return Ok(None) };
    if let Ok(permit) = TARGET_PERMIT.try_with(Clone::clone) {
        let acquire = permit.get_or_init(|| LIMITS.large_targets.acquire(&namespace));
        if bytes > MAX_SMALL_TARGET && timeout(MAX_WAIT, acquire).await.is_err() {
            return Err(OutOfMemory(namespace));
        }
        return Ok(None);
    }
    let missing = (bytes / BYTES_PER_PERMIT).saturating_sub(kept_permits());
    if bytes <= MAX_SMALL_INPUT || missing == 0 || fair::is_reverting() {
        return Ok(None);
    }
    let permit = timeout(MAX_WAIT, LIMITS.input_memory.acquire_many(&namespace, missing)).await;
    permit.map(Some).map_err(|_| OutOfMemory(namespace))
}

/// Releases the memory that an input doesn't need. The current task keeps the rest. If it can't, returns the permit.
fn keep_permit(mut permit: FairPermit, bytes: usize) -> Option<FairPermit> {
    let missing = (bytes / BYTES_PER_PERMIT).saturating_sub(kept_permits());
    permit.resize(missing.min(permit.count()));
    let mut permit = Some(permit);
    let _ = RESERVED.try_with(|permits| permits.lock().extend(permit.take()));
    permit
}

/// Input that is being read.
pub struct Input {
    bytes: Vec<u8>,
    limit: usize,
    permit: Option<FairPermit>,
}

impl Input {
    /// Creates an input of at most `limit` bytes.
    pub const fn new(limit: usize) -> Self {
        Self { bytes: Vec::new(), limit, permit: None }
    }

    /// Adds a part of the input.
    ///
    /// # Errors
    ///
    /// Returns an error if the namespace gets no memory.
    pub async fn push(&mut self, part: &[u8]) -> Result<(), OutOfMemory> {
        if self.permit.is_none() && self.bytes.len() + part.len() > MAX_SMALL_INPUT {
            // Reserved at once, because inputs that wait for more memory could block each other.
            self.permit = acquire_missing(self.limit.saturating_add(MAX_TREE)).await?;
        }
        self.bytes.extend_from_slice(part);
        Ok(())
    }

    /// Reduces the reserved memory to the amount that is needed to parse the input as JSON. Returns the estimated memory of the result,
    /// see [`tree_bytes`]. If it exceeds [`MAX_TREE`], the input must not be parsed.
    ///
    /// # Errors
    ///
    /// Returns an error if the namespace gets no memory.
    pub async fn prepare(&mut self) -> Result<usize, OutOfMemory> {
        let tree = tree_bytes(&self.bytes);
        let bytes = self.bytes.capacity() + tree.min(MAX_TREE);
        self.permit = match self.permit.take() {
            Some(permit) => keep_permit(permit, bytes),
            None => reserve(bytes).await?,
        };
        Ok(tree)
    }

    /// Returns the length of the input so far, in bytes.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Returns whether the input is empty so far.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Returns the content and releases the permit. Only tasks that keep their memory may call this function.
    pub fn into_vec(self) -> Vec<u8> {
        self.bytes
    }
}

impl AsRef<[u8]> for Input {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Memory of a cache, or of another value that exists for longer than a task. The default has no limit. It is for the operator's own
/// objects.
#[derive(Default)]
pub struct CacheMemory(Option<FairPermit>);

impl CacheMemory {
    /// Creates a [`CacheMemory`] that counts towards the share of a namespace.
    pub fn for_namespace(namespace: &str) -> Self {
        Self(Some(LIMITS.cache_memory.empty_permit(namespace)))
    }

    /// Creates a [`CacheMemory`] for content that the operator can also read or compute again whenever it needs it.
    pub fn optional(namespace: &str) -> Self {
        Self(Some(LIMITS.optional_memory.empty_permit(namespace)))
    }

    /// Creates a [`CacheMemory`] for the namespace of the current task.
    pub fn for_current_task() -> Self {
        NAMESPACE.try_with(|namespace| Self::for_namespace(namespace)).unwrap_or_default()
    }

    /// Changes the amount of memory.
    ///
    /// # Errors
    ///
    /// Returns an error and changes nothing if the namespace doesn't get that much.
    pub fn resize(&mut self, bytes: usize) -> Result<(), OutOfMemory> {
        let Some(permit) = &mut self.0 else { return Ok(()) };
        let resized = permit.resize(bytes / BYTES_PER_PERMIT);
        if resized { Ok(()) } else { Err(OutOfMemory(permit.namespace().to_owned())) }
    }

    /// Returns whether the memory counts towards the share of this namespace.
    pub fn belongs_to(&self, namespace: &str) -> bool {
        self.0.as_ref().is_some_and(|permit| permit.count() > 0 && permit.namespace() == namespace)
    }
}

impl fmt::Debug for CacheMemory {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("CacheMemory").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn task_keeps_memory_until_it_ends() {
        let namespace = || "kept".to_owned();
        let all = *BUDGET / 2;
        fair::run_for_namespace(namespace(), async {
            assert!(reserve(all).await.unwrap().is_none());
            assert!(reserve(all).await.unwrap().is_none(), "the next input uses the same memory");
            assert!(LIMITS.input_memory.try_acquire("kept").is_none());
            let mut plans = CacheMemory::optional("kept");
            plans.resize(*BUDGET / 4).unwrap();
            assert!(CacheMemory::for_namespace("kept").resize(1 << 20).is_ok(), "watches of a busy namespace fail");
        })
        .await;
        let permit = NAMESPACE.scope(namespace(), reserve(all)).await.unwrap();
        assert!(permit.is_some_and(|permit| permit.count() == all / BYTES_PER_PERMIT));
        assert!(reserve(usize::MAX).await.unwrap().is_none(), "the operator itself has no limit");
        let reverts = fair::run_for_namespace(fair::namespace_for_reverts("kept"), reserve(usize::MAX)).await;
        assert!(reverts.unwrap().is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn targets_of_one_tenant_leave_memory_for_reverts_of_others() {
        let target = |namespace: &str, bytes: usize| {
            let work = with_target_memory(async move {
                let reserved = reserve(bytes).await.is_ok();
                tokio::time::sleep(MAX_WAIT * 2).await;
                reserved
            });
            fair::run_for_namespace(fair::namespace_for_reverts(namespace), work)
        };
        let attack = futures::future::join_all((0..128).map(|_| target("attacker", 4 << 20)));
        let others = async {
            tokio::time::sleep(MAX_WAIT / 2).await;
            tokio::join!(target("victim", 4 << 20), target("attacker", MAX_SMALL_TARGET))
        };
        let (attack, others) = tokio::join!(attack, others);
        let permits = *BUDGET / 2 / MAX_TARGET_BYTES;
        assert_eq!(attack.into_iter().filter(|reserved| *reserved).count(), permits.div_ceil(2));
        assert_eq!(others, (true, true));
    }

    /// The caller rejects such a document. It must not wait for memory that the namespace can never get.
    #[tokio::test]
    async fn document_over_limit_needs_no_memory_to_be_rejected() {
        fair::run_for_namespace("nested".into(), async {
            let mut input = Input::new(1 << 20);
            input.push(&b"{".repeat(1 << 20)).await.unwrap();
            let bytes = timeout(MAX_WAIT / 4, input.prepare()).await.expect("no wait").unwrap();
            assert!(bytes > *BUDGET, "the document would take {bytes} bytes");
        })
        .await;
    }

    /// Parts of inputs could use up the memory, so that none of them is ever complete.
    #[tokio::test]
    async fn concurrent_inputs_do_not_block_each_other() {
        let inputs = (0..100).map(|_| {
            fair::run_for_namespace("concurrent".into(), async {
                let mut input = Input::new(2 << 20);
                for _ in 0..16 {
                    input.push(&b" ".repeat(128 << 10)).await.unwrap();
                    tokio::task::yield_now().await;
                }
                input.prepare().await.unwrap()
            })
        });
        assert!(timeout(MAX_WAIT / 2, futures::future::join_all(inputs)).await.is_ok());
    }
}
