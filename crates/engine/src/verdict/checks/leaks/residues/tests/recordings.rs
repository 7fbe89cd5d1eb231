//! Soaks of real programs, which `kubectl soak init --faults all` has generated.
//!
//! Each file in `recordings` has the `readings` lines from the log of one inspector until the end of the calm time, the steps of the
//! faults from the records, and the rate of requests for two pods. The programs are in `examples/bugs` and `examples/leaks`.

use std::io::BufReader;

use flate2::read::GzDecoder;
use serde_json::{Value, from_value};

use super::{Soak, expect, searching};
use soak_api::checkpoint::{CheckResult, Outcome};

macro_rules! judge {
    ($name:literal) => {
        judge(include_bytes!(concat!("recordings/", $name, ".json.gz")))
    };
}

fn judge(file: &[u8]) -> CheckResult {
    let mut recording: Value = serde_json::from_reader(BufReader::new(GzDecoder::new(file))).unwrap();
    let soak = Soak {
        memory_limit: None,
        cycles: from_value(recording["cycles"].take()).unwrap(),
        pods: vec![from_value(recording["readings"].take()).unwrap()],
        runtime: from_value(recording["runtime"].take()).unwrap(),
        requests_per_second: recording["requestsPerSecond"].as_u64().unwrap(),
    };
    soak.judge(&searching())
}

#[test]
fn residues_of_broken_libraries_are_blamed_on_their_faults() {
    expect(&judge!("express-broken"), Outcome::Failed, &["clients that abort leave", "sockets (1 for each client)"]);
    expect(&judge!("goredis-broken"), Outcome::Failed, &["a reset of the connections", "of heap"]);
    expect(&judge!("echo-broken"), Outcome::Failed, &["requests for unknown paths leave", "of heap"]);
    expect(&judge!("uvicorn-broken"), Outcome::Failed, &["clients that connect and close leave", "sockets"]);
}

#[test]
fn fixed_libraries_leave_nothing() {
    for result in [judge!("express-fixed"), judge!("goredis-fixed"), judge!("psycopg-fixed")] {
        expect(&result, Outcome::Succeeded, &["no leak of"]);
    }
}

#[test]
fn bounded_cache_rate_limiter_and_growing_pool_leave_nothing() {
    for result in [judge!("cache"), judge!("limiter"), judge!("pool")] {
        expect(&result, Outcome::Succeeded, &["no leak of"]);
    }
}
