//! History of a schedule, as JSON Lines in immutable ConfigMaps that the schedule owns.
//!
//! A new entry replaces the last ConfigMap by one with a further line, so that 400 runs take only 16 ConfigMaps of a quota. The status
//! of the schedule lists the ConfigMaps with their digests, and nothing else counts.

use std::collections::{BTreeMap, HashMap};

use k8s_openapi::{api::core::v1::ConfigMap, apimachinery::pkg::apis::meta::v1::ObjectMeta};
use kube::{
    Api, Client, Resource, ResourceExt,
    api::{ListParams, PostParams},
};

use super::{
    kube_error::{CallFailure, StoreError, call},
    store::delete_by_uid,
};
use soak_api::{
    SoakSchedule, limits,
    names::{OPERATOR_FIELD_MANAGER, label},
    records::{HistoryEntry, MAX_RECORD_BYTES, digest},
    spec::soakschedule::{HistoryPage, MAX_PAGES},
};
use soak_net::cluster::pages::Pages;

/// Key of the entries in the data of a ConfigMap.
const KEY: &str = "history.jsonl";
/// Maximum number of entries in a ConfigMap.
const MAX_ENTRIES: usize = 25;
/// Number of times that the history is read while it changes.
const READ_ATTEMPTS: usize = 5;

/// History of a schedule.
#[derive(Clone, Debug)]
pub struct History {
    pub schedule: SoakSchedule,
    /// Latest attempt of each run, oldest first.
    pub entries: Vec<HistoryEntry>,
    /// ConfigMaps that were deleted or modified.
    pub lost: Vec<HistoryPage>,
}

/// ConfigMap that [`append`] has created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Appended {
    pub page: HistoryPage,
    /// Name of the ConfigMap whose entries the new one also contains.
    pub replaces: Option<String>,
}

struct ConfigMaps<'a> {
    api: Api<ConfigMap>,
    schedule: &'a SoakSchedule,
    namespace: String,
}

impl<'a> ConfigMaps<'a> {
    fn new(client: Client, schedule: &'a SoakSchedule) -> Self {
        let namespace = schedule.namespace().unwrap_or_default();
        Self { api: Api::namespaced(client, &namespace), schedule, namespace }
    }

    fn context(&self, verb: &str) -> String {
        format!("failed to {verb} the history of schedule {}/{}", self.namespace, self.schedule.name_any())
    }

    /// Returns the content of a ConfigMap, or `None` if it was deleted or modified.
    async fn read(&self, page: &HistoryPage) -> Result<Option<String>, StoreError> {
        let context = self.context("read");
        match call(self.api.get(&page.name), &context, &self.namespace).await {
            Ok(found) => {
                Ok(found.data.and_then(|mut data| data.remove(KEY)).filter(|text| digest(text) == page.digest))
            }
            Err(CallFailure::NotFound) => Ok(None),
            Err(failure) => Err(failure.into_error(&context)),
        }
    }

    /// Creates a ConfigMap. Its name depends on its content, so a repeated write finds it.
    async fn create(&self, page: &HistoryPage, text: String) -> Result<(), StoreError> {
        let labels = [
            (label::HISTORY, self.schedule.uid().unwrap_or_default()),
            (label::MANAGED_BY, OPERATOR_FIELD_MANAGER.to_owned()),
        ];
        let mut owner = self.schedule.controller_owner_ref(&()).unwrap_or_default();
        // It would require the permission to set finalizers on the schedule.
        owner.block_owner_deletion = None;
        let manifest = ConfigMap {
            metadata: ObjectMeta {
                name: Some(page.name.clone()),
                labels: Some(labels.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()),
                owner_references: Some(vec![owner]),
                ..ObjectMeta::default()
            },
            immutable: Some(true),
            data: Some(BTreeMap::from([(KEY.to_owned(), text)])),
            binary_data: None,
        };
        let parameters = PostParams { field_manager: Some(OPERATOR_FIELD_MANAGER.to_owned()), ..PostParams::default() };
        let context = self.context("store");
        match call(self.api.create(&parameters, &manifest), &context, &self.namespace).await {
            Ok(_) | Err(CallFailure::AlreadyExists) => {}
            Err(failure) => return Err(failure.into_error(&context)),
        }
        match self.read(page).await? {
            Some(_) => Ok(()),
            None => Err(StoreError::NameConflict(format!(
                "{context}: ConfigMap {} has other content; delete it, and exempt the label {} from admission webhooks",
                page.name,
                label::HISTORY
            ))),
        }
    }
}

fn pages(schedule: &SoakSchedule) -> &[HistoryPage] {
    schedule.status.as_ref().map_or(&[], |status| &status.history.pages)
}

/// Stores an entry in a new ConfigMap. The entry counts once the status of the schedule lists that ConfigMap.
pub async fn append(client: Client, schedule: &SoakSchedule, entry: HistoryEntry) -> Result<Appended, StoreError> {
    let config_maps = ConfigMaps::new(client, schedule);
    // Readers keep only the latest attempt of a run, so a rerun must not displace another run.
    let (mut runs, mut until) = (u32::from(entry.run.attempt <= 1), entry.created_at);
    let (mut text, mut replaces) = (entry.into_line(), None);
    if let Some(last) = pages(schedule).last()
        && let Some(earlier) = config_maps.read(last).await?
        && earlier.lines().count() < MAX_ENTRIES
        && earlier.len() + text.len() <= MAX_RECORD_BYTES
    {
        text.insert_str(0, &earlier);
        runs = runs.saturating_add(last.runs);
        until = until.max(last.until);
        replaces = Some(last.name.clone());
    }
    let content_digest = digest(&text);
    let suffix = digest(&format!("{}{content_digest}", schedule.uid().unwrap_or_default()));
    let name = format!("{}-history-{}", schedule.name_any(), &suffix[suffix.len() - 12..]);
    let page = HistoryPage { name, digest: content_digest, runs, until };
    config_maps.create(&page, text).await?;
    Ok(Appended { page, replaces })
}

/// Deletes the ConfigMaps of a schedule that its status doesn't list. The status must be the stored one.
pub async fn delete_unlisted(client: Client, schedule: &SoakSchedule) -> Result<(), StoreError> {
    let config_maps = ConfigMaps::new(client.clone(), schedule);
    let (uid, context) = (schedule.uid().unwrap_or_default(), config_maps.context("list"));
    let selector = ListParams::default().labels(&format!("{}={uid}", label::HISTORY));
    let mut listing = Pages::new(&config_maps.api, selector, 2 * MAX_PAGES);
    while let Some(found) =
        call(listing.next_metadata(), &context, &config_maps.namespace).await.map_err(|it| it.into_error(&context))?
    {
        for found in found.iter().filter(|it| it.owner_references().iter().any(|owner| owner.uid == uid)) {
            let name = found.name_any();
            if pages(schedule).iter().all(|page| page.name != name) {
                delete_by_uid(client.clone(), &config_maps.namespace, &name, &found.uid().unwrap_or_default()).await?;
            }
        }
    }
    Ok(())
}

/// Returns the history of a schedule, or `None` if the schedule does not exist. `select` can drop or shrink each entry, to save memory.
pub async fn read(
    client: Client,
    namespace: &str,
    name: &str,
    select: impl Fn(&SoakSchedule, HistoryEntry) -> Option<HistoryEntry>,
) -> Result<Option<History>, StoreError> {
    let schedules: Api<SoakSchedule> = Api::namespaced(client.clone(), namespace);
    let context = format!("failed to read schedule {namespace}/{name}");
    let mut previous: Option<History> = None;
    for _ in 0..READ_ATTEMPTS {
        let schedule =
            call(schedules.get_opt(name), &context, namespace).await.map_err(|it| it.into_error(&context))?;
        let Some(schedule) = schedule else { return Ok(None) };
        // A ConfigMap is lost only if the status still lists it. Otherwise, a new entry has replaced it.
        if let Some(history) = previous.take_if(|it| it.lost.iter().all(|page| pages(&schedule).contains(page))) {
            return Ok(Some(history));
        }
        let history = read_pages(client.clone(), schedule, &select).await?;
        if history.lost.is_empty() {
            return Ok(Some(history));
        }
        previous = Some(history);
    }
    Err(StoreError::Transient(format!("{context}: its history changes too often; try again")))
}

async fn read_pages(
    client: Client,
    schedule: SoakSchedule,
    select: &impl Fn(&SoakSchedule, HistoryEntry) -> Option<HistoryEntry>,
) -> Result<History, StoreError> {
    let config_maps = ConfigMaps::new(client, &schedule);
    let (mut by_uid, mut lost) = (HashMap::new(), Vec::new());
    for page in pages(&schedule) {
        let Some(text) = config_maps.read(page).await? else {
            lost.push(page.clone());
            continue;
        };
        for line in text.lines() {
            let entry: HistoryEntry = limits::parse(line)
                .map_err(|error| StoreError::Permanent(format!("{}: {error}", config_maps.context("read"))))?;
            // Later lines have the later attempts.
            by_uid.insert(entry.run.uid.clone(), select(&schedule, entry));
        }
    }
    let mut entries: Vec<HistoryEntry> = by_uid.into_values().flatten().collect();
    entries.sort_by_cached_key(|entry| (entry.created_at, entry.started_at, entry.run.name.clone()));
    entries.drain(..entries.len().saturating_sub(schedule.spec.remembered_runs as usize));
    Ok(History { schedule, entries, lost })
}
