//! Measures what the checks of the responses add to the CPU time and the memory of a worker.

use std::{collections::BTreeMap, time::Duration};

use anyhow::Result;
use serde_json::json;

use super::{Nginx, Options, cost::cpu_seconds_of_children, worker};
use crate::results::{Results, number};
use soak_load_config::{BuiltIn, Generator, Variable};

const SECONDS: u64 = 20;
const LEARNING_TIME: Duration = Duration::from_secs(5);

/// Load with bodies of one size.
#[derive(Clone, Copy)]
struct Shape {
    name: &'static str,
    /// Directory of the server: `small` has bodies of 2 KB, and `huge` of 1 MB.
    directory: &'static str,
    rate: u32,
    seconds: u64,
}

const USUAL: Shape = Shape { name: "small100", directory: "small", rate: 100, seconds: SECONDS };
/// A million requests.
const LONG: Shape = Shape { name: "small5000", rate: 5_000, seconds: 200, ..USUAL };
const HUGE: Shape = Shape { name: "huge100", directory: "huge", ..USUAL };

pub fn measure(options: &Options, server: &Nginx, results: &mut Results) -> Result<()> {
    let mut all = BTreeMap::new();
    for shape in [USUAL, LONG, HUGE] {
        let (plain_cores, plain) = Shape { seconds: SECONDS, ..shape }.send(options, server, None)?;
        let (cores, checked) = shape.send(options, server, Some(LEARNING_TIME))?;
        let (added_cores, added_megabytes) = (cores - plain_cores, checked.megabytes - plain.megabytes);
        all.insert(shape.name, json!({"addedCores": added_cores, "addedMegabytes": added_megabytes, "comparedShare": checked.compared_share()}));
        results.at_most(&format!("{}AddedMegabytes", shape.name), added_megabytes, 30.0);
        if shape.name == USUAL.name {
            results.at_most("addedCores", added_cores, 0.1);
        }
    }
    results.record("checks", json!(all));
    Ok(())
}

impl Shape {
    /// Returns the cores that a worker has used, and its report.
    fn send(self, options: &Options, server: &Nginx, learning_time: Option<Duration>) -> Result<(f64, worker::Report)> {
        let mut http =
            BuiltIn { learning_time, ..BuiltIn::get(format!("{}{}/$(id)", server.url(), self.directory), self.rate) };
        http.variables.insert("id".into(), Variable::Random(1, 20));
        let before = cpu_seconds_of_children()?;
        let report =
            worker::run(options, Generator::BuiltIn(Box::new(http)), Some(Duration::from_secs(self.seconds)), |_| {
                Ok(())
            })?;
        Ok(((cpu_seconds_of_children()? - before) / number(self.seconds), report))
    }
}
