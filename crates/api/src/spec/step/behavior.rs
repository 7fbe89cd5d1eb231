//! Properties by which a kind of step tells the engine how to treat its attempts. The engine never matches on kinds.

/// Behavior of the attempts of a kind of step. A kind starts from one of the constants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Behavior {
    /// Consequences of starting an attempt.
    pub start: StartBehavior,
    /// Who does the work, and so whose clock reports the times.
    pub runner: Runner,
    /// Meaning of a stop.
    pub stop: StopBehavior,
    /// Event that ends a running attempt.
    pub awaits: Awaits,
}

impl Behavior {
    /// Behavior of a step that reads objects.
    pub const READ: Self = Self {
        start: StartBehavior::ReadOnly,
        runner: Runner::ApiServer,
        stop: StopBehavior::Abandon,
        awaits: Awaits::Work,
    };
    /// Behavior of a step that changes objects with an idempotent request.
    pub const WRITE: Self = Self { start: StartBehavior::Repeatable, ..Self::READ };

    /// Returns the behavior of a step that creates something that runs until it ends or is stopped.
    pub const fn workload(runner: Runner, stop: StopBehavior) -> Self {
        Self { start: StartBehavior::StartsWorkload, runner, stop, ..Self::READ }
    }
}

/// Consequences of starting an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartBehavior {
    /// The step only reads data. It can start before the attempt is recorded in the status.
    ReadOnly,
    /// The request is idempotent, so it is repeated after a crash or a lost response.
    Repeatable,
    /// The request must not be repeated, and its response ends the step. If the response is lost, the attempt fails (S14).
    AtMostOnce,
    /// The request must not be repeated, and it creates an object that must be stopped later.
    StartsWorkload,
}

/// Who does the work of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Runner {
    /// The engine, without a request.
    Engine,
    /// An API server and its controllers.
    ApiServer,
    /// A server of the system under test. The time until its response belongs to the system, and a repeated request restarts the timeout.
    Server,
    /// One pod with the name of the attempt. The timeout starts when it runs, its node reports the times, and only its exit code is a result.
    /// If the pod vanishes, the attempt fails.
    Pod,
    /// Pods of a controller, such as a Job. Their nodes report the times.
    Pods,
}

impl Runner {
    /// Returns whether the times of a step come from a node. They have whole seconds, and the clock can differ from that of the operator.
    pub const fn has_node_clock(self) -> bool {
        matches!(self, Self::Pod | Self::Pods)
    }
}

/// Meaning of a stop, after a timeout or at the end of the phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopBehavior {
    /// The operator no longer waits. A background step fails, because it has not finished.
    Abandon,
    /// The step ends, and a background step succeeds.
    End,
    /// The workload gets a deadline, and reports a timeout as its result.
    Expire,
    /// The operator deletes the object. After a timeout, the object stays until its scope ends, so that users can inspect it.
    Delete,
    /// The operator reverts the fault of the step, which still reports its result.
    Revert,
}

/// Event that ends a running attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Awaits {
    /// The end of the work that it has started.
    Work,
    /// A state of the system, which a late start doesn't delay.
    State,
    /// A state of the system that it needs before it can change anything. Until then, a background step is not ready.
    Precondition,
}
