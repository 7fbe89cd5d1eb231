//! Parsed field `criteria.release`, which compares the responses of a release with those of the version before it.

use std::collections::BTreeMap;

use super::checks::find_named;
use crate::{
    PlanError,
    monitor::{ImageSource, MonitorPlan, Source},
    run::{PhasePlan, Plan, references::check_unique},
};
use soak_api::{
    spec::{
        criteria::{MAX_ACCEPTED_CHANGES, MAX_COMPARED_PHASES, Release},
        load::{HttpLoad, Load, LoadRequest},
    },
    text,
};

const PATH: &str = "spec.criteria.release";
/// Maximum length of the title of an operation in bytes.
const MAX_TITLE: usize = 100;

/// Comparison of a release.
#[derive(Clone, Debug)]
pub struct ReleasePlan {
    /// Name of the phase of the release.
    pub phase: String,
    /// Names of the phases of the old version. There is at least one, and the first one precedes the release.
    pub old_phases: Vec<String>,
    /// Name of the monitor whose pods prove the versions.
    pub monitor: Option<String>,
    accepted: Vec<String>,
    /// Requests of HTTP by the name of their load, and then by their own.
    operations: BTreeMap<String, BTreeMap<String, OperationPlan>>,
}

/// Requests with one name.
#[derive(Clone, Debug)]
pub struct OperationPlan {
    name: String,
    /// Method and path, or else the name.
    pub title: String,
    /// Whether the earlier requests of the load can't change the status, as a counter and writes can.
    pub is_steady: bool,
}

impl ReleasePlan {
    /// Parses the field, and marks the monitor that must report its images.
    pub(super) fn parse(
        release: &Release,
        loads: &[Load],
        phases: &[PhasePlan],
        monitors: &mut [MonitorPlan],
    ) -> Result<Self, PlanError> {
        let Release { phase, compared_with, monitor, container, accept } = release;
        let invalid = |field: &str, problem: &str| PlanError::new(format!("{PATH}.{field}"), problem);
        if !(1..=MAX_COMPARED_PHASES).contains(&compared_with.len()) || compared_with.contains(phase) {
            return Err(invalid(
                "comparedWith",
                &format!("must have 1 to {MAX_COMPARED_PHASES} phases other than {phase}"),
            ));
        }
        check_unique(&format!("{PATH}.comparedWith"), compared_with.iter().map(String::as_str))?;
        for (field, name) in compared_with.iter().map(|name| ("comparedWith", name)).chain([("phase", phase)]) {
            find_named("phase", name, phases.iter(), |it| &it.name).map_err(|problem| invalid(field, &problem))?;
        }
        if !phases.iter().take_while(|it| it.name != *phase).any(|it| it.name == compared_with[0]) {
            return Err(invalid("comparedWith", &format!("must start with a phase before {phase}")));
        }
        if accept.len() > MAX_ACCEPTED_CHANGES {
            return Err(invalid("accept", &format!("must have at most {MAX_ACCEPTED_CHANGES} items")));
        }
        match monitor {
            Some(name) => {
                match monitors.iter_mut().find(|it| it.name == *name && matches!(it.source, Source::PodHealth(_))) {
                    Some(monitor) => monitor.images = Some(ImageSource { container: container.clone() }),
                    None => return Err(invalid("monitor", "must be the name of a podHealth monitor")),
                }
            }
            None if container.is_some() => return Err(invalid("monitor", "is required with container")),
            None if loads.is_empty() => return Err(invalid("monitor", "is required if spec.loads is empty")),
            None => {}
        }
        let writes =
            loads.iter().any(|load| load.spec.http.as_ref().is_none_or(|http| !http.requests.iter().all(is_read)));
        let of_load = |load: &Load| Some((load.name.clone(), describe_requests(load.spec.http.as_ref()?, writes)));
        Ok(Self {
            phase: phase.clone(),
            old_phases: compared_with.clone(),
            monitor: monitor.clone(),
            accepted: accept.iter().map(|change| change.trim().to_owned()).collect(),
            operations: loads.iter().filter_map(of_load).collect(),
        })
    }

    /// Returns the name of the phase that shows how the old version responds before the release.
    pub fn first_phase(&self) -> &str {
        &self.old_phases[0]
    }

    /// Returns the names of all compared phases.
    pub fn phases(&self) -> impl Iterator<Item = &str> {
        self.old_phases.iter().chain([&self.phase]).map(String::as_str)
    }

    pub fn operation(&self, load: &str, name: &str) -> OperationPlan {
        let known = self.operations.get(load).and_then(|all| all.get(name)).cloned();
        known.unwrap_or_else(|| OperationPlan { name: name.to_owned(), title: name.to_owned(), is_steady: false })
    }

    /// Returns whether each change of an operation is intended.
    pub fn accepts(&self, operation: &OperationPlan) -> bool {
        self.accepted.iter().any(|change| operation.is_named(change))
    }

    /// Returns whether the change of a field is intended. The end of a path stands for all paths with that end.
    pub fn accepts_field(&self, operation: &OperationPlan, path: &str) -> bool {
        let is_field = |field: &str| {
            path.strip_suffix(field)
                .is_some_and(|start| start.is_empty() || start.ends_with('.') || field.starts_with('['))
        };
        self.accepted.iter().any(|change| match change.split_once(": ") {
            Some((name, field)) => operation.is_named(name) && is_field(field.trim()),
            None => is_field(change),
        })
    }
}

impl OperationPlan {
    /// Returns whether a text is the name, the path, or the method with the path. A segment such as `{id}` stands for any.
    fn is_named(&self, text: &str) -> bool {
        let title = self.title.strip_suffix(&format!(" ({})", self.name)).unwrap_or(&self.title);
        let own = if text.starts_with('/') { title.split_once(' ').map_or(title, |(_, path)| path) } else { title };
        let is_same = |(given, own): (&str, &str)| given == own || given.starts_with('{') && given.ends_with('}');
        let has_same_path =
            text.split('/').count() == own.split('/').count() && text.split('/').zip(own.split('/')).all(is_same);
        text == self.name || text == self.title || has_same_path
    }
}

impl Plan {
    /// Returns the release whose responses a load compares. A `load` step belongs to one phase, so it has none.
    pub fn release_of(&self, load: &str) -> Option<&ReleasePlan> {
        let is_of_run = self.run_loads.iter().any(|step| step.path == load);
        if is_of_run { self.criteria.release.as_ref() } else { None }
    }
}

fn method(request: &LoadRequest) -> &str {
    request.method.as_deref().unwrap_or("GET")
}

fn is_read(request: &LoadRequest) -> bool {
    ["GET", "HEAD", "OPTIONS"].contains(&method(request))
}

fn describe_requests(http: &HttpLoad, writes: bool) -> BTreeMap<String, OperationPlan> {
    let title = |request: &LoadRequest| {
        let address = request.url.split_once("://").map_or(&*request.url, |(_, address)| address);
        let address = address.split(['?', '#']).next().unwrap_or_default();
        let mut path = address.find('/').map_or("/", |start| &address[start..]).to_owned();
        for variable in &http.variables {
            path = path.replace(&format!("$({})", variable.name), &format!("{{{}}}", variable.name));
        }
        text::cut(&format!("{} {path}", method(request)), MAX_TITLE)
    };
    let titles: Vec<String> = http.requests.iter().map(title).collect();
    let describe = |(request, title): (&LoadRequest, &String)| {
        let name = request.name.clone();
        let is_unique = titles.iter().filter(|other| *other == title).count() == 1;
        let mut counters = http.variables.iter().filter(|it| it.counter.is_some());
        let counts = counters.any(|counter| request.url.contains(&format!("$({})", counter.name)));
        let title = if is_unique { title.clone() } else { format!("{title} ({name})") };
        (name.clone(), OperationPlan { name, title, is_steady: !writes && !counts })
    };
    http.requests.iter().zip(&titles).map(describe).collect()
}
