//! Controller that reports in the status of each `SoakTemplate` whether runs can use it.
//!
//! This folder may use [`driver`](super::driver) and [`watched`](super::watched), but no other controller.

use std::{sync::Arc, time::Duration};

use chrono::SubsecRound;
use futures::stream;
use kube::{
    Resource,
    runtime::{WatchStreamExt, reflector},
};

use super::{
    ControllerContext,
    driver::{
        self, Caches, ReconcileError, ReconcileFailures, Reconciler, Turn, backoff::Backoff, queue::Action, watch,
        write,
    },
    watched::{cached_object::Cached, content},
};
use soak_api::SoakTemplate;
use soak_limits::clock;
use soak_plan::run::template;

/// Controller of `SoakTemplate`.
struct TemplateController {
    ctx: Arc<ControllerContext>,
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
    ctx: Arc<ControllerContext>,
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
    type Object = Cached<SoakTemplate>;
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
        let memory = super::acquire_spec_memory(&namespace, cached.parsed_size()).await;
        Ok(Turn { namespace, _permits: vec![memory] })
    }

    async fn reconcile(&self, cached: &Cached<SoakTemplate>, _: &Arc<TemplateCache>) -> Result<Action, ReconcileError> {
        match cached.parse() {
            Ok(template) => store_status(&self.ctx, &template).await,
            Err(error) => Ok(driver::report_invalid(&self.ctx, cached, &error)),
        }
    }
}

async fn store_status(ctx: &ControllerContext, template: &SoakTemplate) -> Result<Action, ReconcileError> {
    let status = Some(template::status(template, clock::now().trunc_subsecs(3)));
    if template.metadata.deletion_timestamp.is_some() || status == template.status {
        return Ok(Action::AwaitChange);
    }
    let written = write::replace_status(&ctx.client, &SoakTemplate { status, ..template.clone() }).await;
    ctx.metrics.record_status_write(driver::write_result(&written));
    written.map_err(driver::api_error)?;
    Ok(Action::AwaitChange)
}
