//! Writes with unique tokens, which the first worker of a load reads back and then deletes.
//!
//! An [`Api`] sends the requests of one kind of write. [`discovery`] finds the ID of a new item, and then one task [follows](follow) each
//! write to its end. A scan of the list of the items finds their duplicates.

mod api;
mod backlog;
mod discovery;
mod follow;

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    rc::Rc,
    time::{Duration, Instant},
};

use tokio::{
    sync::{Semaphore, SetOnce},
    task::JoinSet,
    time::{MissedTickBehavior, interval, sleep, timeout},
};

use crate::stop::elapsed_before;
pub(super) use api::Api;
use soak_analysis::writes::{IdSource, Item, Pager, Tokens, WriteTick};
use soak_load_config::{Config, Writes, escape};

/// Maximum number of concurrent reads and deletions of all writes.
const MAX_REQUESTS: usize = 8;
/// Number of scans through a list in the time until a write is read again.
const SCANS: u32 = 3;
/// Maximum time for the last scan, and for all that follows a stop. The grace period of the pod is 30 s.
const LAST_SCAN_TIME: Duration = Duration::from_secs(4);
const FINISH_TIME: Duration = Duration::from_secs(25);

/// State that all kinds of writes share.
struct Shared {
    tokens: Tokens,
    settings: Writes,
    /// Number of the next write. A worker that replaces another one continues its count.
    next: Cell<u32>,
    /// Number of the writes that tasks follow.
    open: Cell<usize>,
    requests: Semaphore,
    /// Set when the load has ended.
    stop: SetOnce<()>,
}

impl Shared {
    /// Returns the number for another write, unless a limit is reached.
    fn take_number(&self) -> Option<u32> {
        let number = self.next.get();
        (number < self.settings.limit && self.open.get() < WriteTick::MAX_OPEN).then(|| self.next.replace(number + 1))
    }
}

/// Writes of one kind whose IDs are known.
struct Writer {
    api: Api,
    shared: Rc<Shared>,
    ids: IdSource,
    /// Items of each open write by its number, from the scan that has found most of them.
    listed: RefCell<BTreeMap<u32, Vec<Item>>>,
    /// Number of writes that have been missing for a while.
    missing: Cell<u32>,
    backlog: RefCell<backlog::Backlog>,
    /// Set when the list was read for the last time.
    finish: SetOnce<()>,
}

/// Tasks that send the writes of a worker.
pub(super) struct Writers {
    shared: Rc<Shared>,
    tasks: JoinSet<()>,
}

impl Writers {
    pub fn start(apis: Vec<Api>, settings: &Writes, tokens: Tokens, config: &Config) -> Self {
        let earlier = elapsed_before(config).as_millis() / settings.interval.as_millis().max(1);
        let shared = Rc::new(Shared {
            tokens,
            settings: settings.clone(),
            next: Cell::new(earlier.try_into().unwrap_or(u32::MAX)),
            open: Cell::new(0),
            requests: Semaphore::new(MAX_REQUESTS),
            stop: SetOnce::new(),
        });
        let (mut tasks, writers) = (JoinSet::new(), Rc::default());
        for api in apis {
            tasks.spawn_local(run(api, shared.clone(), Rc::clone(&writers)));
        }
        Self { shared, tasks }
    }

    /// Reads all writes for the last time, and deletes them.
    pub async fn finish(self) {
        _ = self.shared.stop.set(());
        _ = timeout(FINISH_TIME, self.tasks.join_all()).await;
    }
}

/// Sends one kind of write until the load ends. `active` counts the kinds that work, which share the rate.
async fn run(api: Api, shared: Rc<Shared>, active: Rc<Cell<u32>>) {
    active.update(|count| count + 1);
    let Some((ids, probes)) = discovery::find_ids(&api, &shared).await else { return active.update(|count| count - 1) };
    let writer = Rc::new(Writer {
        api,
        shared: shared.clone(),
        ids,
        listed: RefCell::default(),
        missing: Cell::new(0),
        backlog: RefCell::default(),
        finish: SetOnce::new(),
    });
    writer.api.report(|tick| tick.missing = Some(0));
    let mut tasks = JoinSet::new();
    for probe in probes {
        tasks.spawn_local(writer.clone().follow(probe.number, Some(probe)));
    }
    let write = async {
        loop {
            sleep(shared.settings.interval * active.get()).await;
            while tasks.try_join_next().is_some() {}
            if writer.backlog.borrow_mut().has_room(Instant::now(), shared.settings.audit_age)
                && let Some(number) = shared.take_number()
            {
                tasks.spawn_local(writer.clone().follow(number, None));
            }
        }
    };
    let read_lists = async {
        let mut scans = interval(shared.settings.audit_age / SCANS);
        scans.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            scans.tick().await;
            writer.read_list().await;
        }
    };
    tokio::select! {
        () = shared.stop.wait() => {}
        () = write => {}
        () = read_lists => {}
    }
    _ = timeout(LAST_SCAN_TIME, writer.read_list()).await;
    _ = writer.finish.set(());
    tasks.join_all().await;
}

impl Writer {
    /// Reads the pages of the list, and notes the items of each open write.
    async fn read_list(&self) {
        let Some(path) = &self.api.write.list_path else { return };
        let (mut pager, mut scan) = (Pager::new(path), BTreeMap::<u32, Vec<Item>>::new());
        while let Some(page) = pager.next_page() {
            let Some(reply) = self.api.get(&page).await else { return };
            // A server can reject a parameter that the pager has guessed.
            let body = if reply.status.is_success() { reply.json() } else { serde_json::Value::Null };
            for item in
                pager.add(&body, reply.link.as_deref(), &self.shared.tokens, &self.ids, |text| escape(text).to_string())
            {
                let mut listed = self.listed.borrow_mut();
                let Some(known) = listed.get_mut(&item.write) else { continue };
                let found = scan.entry(item.write).or_default();
                if found.len() < follow::MAX_COPIES {
                    found.push(item);
                }
                if found.len() > known.len() {
                    known.clone_from(found);
                }
            }
        }
    }
}
