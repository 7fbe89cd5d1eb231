//! Tests against a real cluster, with one module per subject. Each test has its own namespace and its own operator.
#![allow(clippy::unwrap_used, clippy::panic)]

mod api_crd;
mod api_records;
mod checks;
mod clusters;
mod consistency;
mod crash;
mod dashboards;
mod documentation;
mod faults_node;
mod full_run;
mod injections;
mod input;
mod integrations;
mod kinds;
mod kubectl_soak;
mod lifecycle;
mod loads;
mod many_cycles;
mod metrics;
mod misread_input;
mod monitors;
mod mutex;
mod object_store;
mod permissions;
mod pipelines;
mod pods;
mod provenance;
#[path = "../support/release.rs"]
mod release;
mod releases;
mod replicas;
mod schedules;
mod sidecar_webhook;
mod steps;
#[path = "../support/mod.rs"]
mod support;
mod templates;
mod verdicts;
