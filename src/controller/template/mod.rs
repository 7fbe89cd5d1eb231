//! Controller that reports in the status of each `SoakTemplate` whether runs can use it.
//!
//! This folder may use [`driver`](super::driver) and [`watched`](super::watched), but no other controller.

use std::{
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};

use futures::stream;
use kube::{
    Resource,
    runtime::{WatchStreamExt, reflector},
};

use super::{
    driver::{
        self, Caches, ReconcileError, ReconcileFailures, Reconciler, Turn, backoff::Backoff, queue::Action, watch,
    },
    watched::content,
};
use crate::controller::{
    driver::{
        ControllerContext,
        machine::{self, Machine, Sorted, Status},
    },
    watched::Cached,
};
use soak_api::SoakTemplate;
use soak_engine::Decision;
use soak_plan::run::template;

/// Controller of `SoakTemplate`.
struct TemplateController {
    ctx: ControllerContext,
    caches: Caches<TemplateCache>,
}

#[derive(Default)]
struct TemplateCache(ReconcileFailures);

impl AsRef<ReconcileFailures> for TemplateCache {
    fn as_ref(&self) -> &ReconcileFailures {
        &self.0
    }
}

/// Reconciles templates until `shutdown` completes.
pub(super) async fn run(
    ctx: ControllerContext,
    namespace: Option<String>,
    shutdown: impl Future<Output = ()> + Send + Sync + 'static,
) {
    let (store, writer) = reflector::store::<Cached<SoakTemplate>>();
    let watched = watch::watch(ctx.client.clone(), namespace.as_deref());
    let watched = watched.modify(content::reserve_memory(&store)).reflect(writer);
    let controller = TemplateController { ctx, caches: Caches::default() };
    driver::run(Arc::new(controller), store, watched, stream::pending(), shutdown).await;
}

impl Reconciler for TemplateController {
    type Kind = SoakTemplate;
    type Cache = TemplateCache;

    const BACKOFF: Backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_mins(1) };

    fn controller(&self) -> &ControllerContext {
        &self.ctx
    }

    fn caches(&self) -> &Caches<TemplateCache> {
        &self.caches
    }

    async fn acquire_turn(&self, cached: &Cached<SoakTemplate>) -> Result<Turn, ReconcileError> {
        let namespace = cached.meta().namespace.clone().unwrap_or_default();
        let memory = driver::acquire_spec_memory(&namespace, cached.parsed_size()).await;
        Ok(Turn { namespace, _permits: vec![memory] })
    }

    async fn reconcile(
        &self,
        cached: &Cached<SoakTemplate>,
        cache: &Arc<TemplateCache>,
    ) -> Result<Action, ReconcileError> {
        match cached.parse() {
            Ok(template) if template.metadata.deletion_timestamp.is_some() => Ok(Action::AwaitChange),
            Ok(template) => machine::reconcile(TemplateReconciler { ctx: &self.ctx, cache, template }).await,
            Err(error) => Ok(driver::report_invalid(&self.ctx, cached, &error)),
        }
    }
}

/// One reconcile of a template.
struct TemplateReconciler<'a> {
    ctx: &'a ControllerContext,
    cache: &'a TemplateCache,
    template: SoakTemplate,
}

impl Machine for TemplateReconciler<'_> {
    type Kind = SoakTemplate;
    type Effect = Infallible;

    fn context(&self) -> (&ControllerContext, &ReconcileFailures) {
        (self.ctx, &self.cache.0)
    }

    fn object(&self) -> &SoakTemplate {
        &self.template
    }

    fn object_mut(&mut self) -> &mut SoakTemplate {
        &mut self.template
    }

    fn decide(&mut self) -> Option<Decision<Status<Self>, Infallible>> {
        Some(Decision { status: template::status(&self.template, machine::now()), effects: Vec::new(), wake_at: None })
    }

    fn sort(effect: Infallible) -> Sorted<Infallible> {
        match effect {}
    }

    async fn perform(&mut self, _: Vec<Infallible>, _: Instant) -> Result<bool, ReconcileError> {
        Ok(false)
    }

    fn finish(&self, _: Instant) -> (Option<Duration>, bool) {
        (None, true)
    }
}
