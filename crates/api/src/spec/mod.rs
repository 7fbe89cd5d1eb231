//! Specs of the resources, with their steps, faults and criteria. Users write these fields.
//!
//! This folder may use the statuses, because each resource names its status.

pub mod cluster;
pub mod connection;
pub mod criteria;
pub mod evidence;
pub mod failureinjection;
pub mod fault;
pub mod fields;
pub mod load;
pub mod monitor;
pub mod notifications;
pub mod object_store;
pub mod owner;
pub mod phase;
pub mod selector;
pub mod soakrun;
pub mod soakschedule;
pub mod soaksearch;
pub mod soaktemplate;
pub mod step;
pub mod test;
