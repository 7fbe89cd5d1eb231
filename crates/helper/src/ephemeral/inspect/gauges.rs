//! Gauges in the text format of Prometheus.

use std::net::Ipv4Addr;

use super::{Trackers, http, tracker::Snapshot};
use crate::sockets;
use soak_api::{
    checkpoint::{GapCause, Resource},
    spec::monitor::Gauges,
};

/// Adds a snapshot of each gauge, whose sites are its time series.
pub(super) async fn measure(trackers: &mut Trackers, millis: i64, gauges: &Gauges, ignore: &[String]) {
    let server = sockets::servers().into_iter().find(|socket| socket.local.port() == gauges.port);
    let server = server.map_or((Ipv4Addr::LOCALHOST, gauges.port).into(), |socket| socket.address());
    let page = http::get(server, gauges.path.as_deref().unwrap_or("/metrics")).await.map(soak_api::limits::text);
    for name in &gauges.names {
        let resource = Resource::Gauge(name.clone());
        match page.as_deref().map(|page| parse(page, name, ignore)) {
            Ok(Some(snapshot)) => trackers.get(resource).add_snapshot(millis, snapshot),
            Ok(None) => {
                trackers.set_gap(resource, GapCause::Failed, &format!("port {} serves no metric {name}", gauges.port));
            }
            Err(error) => trackers.set_gap(resource, GapCause::Failed, &error.to_string()),
        }
    }
}

/// Returns the time series of a metric, or `None` if the page doesn't mention it. A metric with labels can have no series yet.
fn parse<'a>(page: &str, name: &str, ignore: &'a [String]) -> Option<Snapshot<'a>> {
    let declaration = format!("# TYPE {name} ");
    let mut snapshot = None;
    for line in page.lines().map(str::trim_start) {
        if line.starts_with(&declaration) {
            snapshot.get_or_insert_with(|| Snapshot::new(ignore));
        }
        let Some(rest) = line.strip_prefix(name).filter(|rest| rest.starts_with(['{', ' ', '\t'])) else { continue };
        let (series, rest) = line.split_at(name.len() + rest.rfind('}').map_or(0, |end| end + 1));
        if let Some(value) =
            rest.split_whitespace().next().and_then(|it| it.parse().ok()).filter(|it: &f64| it.is_finite())
        {
            snapshot.get_or_insert_with(|| Snapshot::new(ignore)).add(series, series == name, value);
        }
    }
    snapshot
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn series_of_one_metric_are_added_up(series in prop::collection::vec(("[a-zé{} ,#]{0,9}", 0_u16..), 1..5), noise in "[^q]*") {
            let lines = series.iter().map(|(label, value)| format!("queue{{name=\"{label}\"}} {value}e0 1700000000\r\n"));
            let page = format!("{noise}\nqueue_total 7\nqueue{{a=\"\"}} NaN\n{}", lines.collect::<String>());
            let sum: f64 = series.iter().map(|(_, value)| f64::from(*value)).sum();
            prop_assert_eq!(parse(&page, "queue", &[]).map(|it| it.total), Some(sum));
            prop_assert_eq!(parse(&page, "que", &[]), None);
        }
    }
}
