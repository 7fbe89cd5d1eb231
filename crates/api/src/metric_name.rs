//! Names of metrics, such as `loads.shop.latency`. Specs, statuses and records have them as strings.

use std::fmt;

/// Parsed name of a metric. Printing it gives the same string again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricName<'a> {
    /// `cycles`: the outcomes of the cycles.
    Outcomes,
    /// `cycle`: the duration of a cycle.
    Cycle,
    /// `phases.NAME`: the duration of a phase.
    Phase(&'a str),
    /// `steps.STEP.outputs.OUTPUT`.
    Output {
        /// Name of the step, or `group/member`.
        step: &'a str,
        /// Name of the output.
        output: &'a str,
    },
    /// `monitors.NAME` or `monitors.NAME.RESOURCE`.
    Monitor {
        /// Name of the monitor.
        monitor: &'a str,
        /// Resource of its pods. Unset for its samples.
        resource: Option<&'a str>,
    },
    /// `loads.NAME` or `loads.NAME.requests.REQUEST`, and then the figure.
    Load {
        /// Name of the load.
        load: &'a str,
        /// Name of the requests. Unset for all of them.
        request: Option<&'a str>,
        /// Figure of these requests.
        figure: RequestFigure,
    },
    /// Any other string.
    Other(&'a str),
}

/// Figure of the requests of a load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestFigure {
    /// Whether each request has failed.
    Outcomes,
    /// Duration of each request.
    Latency,
    /// Number of requests per second.
    Rate,
    /// Share of failed requests.
    FailureRate,
}

impl RequestFigure {
    const fn suffix(self) -> &'static str {
        match self {
            Self::Outcomes => "",
            Self::Latency => ".latency",
            Self::Rate => ".rate",
            Self::FailureRate => ".failureRate",
        }
    }
}

impl<'a> MetricName<'a> {
    /// Parses a name.
    pub fn parse(name: &'a str) -> Self {
        let parsed = match name.split_once('.') {
            None if name == "cycles" => Some(Self::Outcomes),
            None if name == "cycle" => Some(Self::Cycle),
            Some(("phases", phase)) => Some(Self::Phase(phase)),
            Some(("steps", rest)) => rest.rsplit_once(".outputs.").map(|(step, output)| Self::Output { step, output }),
            Some(("monitors", rest)) => Some(match rest.split_once('.') {
                Some((monitor, resource)) => Self::resource(monitor, resource),
                None => Self::monitor(rest),
            }),
            Some(("loads", rest)) => Self::parse_load(rest),
            _ => None,
        };
        parsed.unwrap_or(Self::Other(name))
    }

    fn parse_load(name: &'a str) -> Option<Self> {
        let figures =
            [RequestFigure::Latency, RequestFigure::Rate, RequestFigure::FailureRate, RequestFigure::Outcomes];
        let (requests, figure) = figures.into_iter().find_map(|it| Some((name.strip_suffix(it.suffix())?, it)))?;
        Some(match requests.split_once('.') {
            Some((load, rest)) => Self::Load { load, request: Some(rest.strip_prefix("requests.")?), figure },
            None => Self::load(requests, figure),
        })
    }

    /// Returns the name of a figure of all requests of a load.
    pub const fn load(load: &'a str, figure: RequestFigure) -> Self {
        Self::Load { load, request: None, figure }
    }

    /// Returns the name of the samples of a monitor.
    pub const fn monitor(monitor: &'a str) -> Self {
        Self::Monitor { monitor, resource: None }
    }

    /// Returns the name of a resource of the pods of a monitor.
    pub const fn resource(monitor: &'a str, resource: &'a str) -> Self {
        Self::Monitor { monitor, resource: Some(resource) }
    }

    /// Returns whether a monitor takes the samples.
    pub const fn is_of_monitor(self) -> bool {
        matches!(self, Self::Monitor { .. })
    }

    /// Returns the figure if the metric belongs to a load.
    pub const fn figure(self) -> Option<RequestFigure> {
        if let Self::Load { figure, .. } = self { Some(figure) } else { None }
    }
}

impl fmt::Display for MetricName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Outcomes => f.write_str("cycles"),
            Self::Cycle => f.write_str("cycle"),
            Self::Phase(phase) => write!(f, "phases.{phase}"),
            Self::Output { step, output } => write!(f, "steps.{step}.outputs.{output}"),
            Self::Monitor { monitor, resource: None } => write!(f, "monitors.{monitor}"),
            Self::Monitor { monitor, resource: Some(resource) } => write!(f, "monitors.{monitor}.{resource}"),
            Self::Load { load, request: None, figure } => write!(f, "loads.{load}{}", figure.suffix()),
            Self::Load { load, request: Some(name), figure } => {
                write!(f, "loads.{load}.requests.{name}{}", figure.suffix())
            }
            Self::Other(name) => f.write_str(name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_keeps_its_text() {
        let script = Some("POST /a.js");
        for (text, name) in [
            ("cycles", MetricName::Outcomes),
            ("cycle", MetricName::Cycle),
            ("phases.work", MetricName::Phase("work")),
            ("steps.all/a.b.outputs.lag", MetricName::Output { step: "all/a.b", output: "lag" }),
            ("monitors.pods", MetricName::monitor("pods")),
            ("monitors.pods.gauges.queue", MetricName::resource("pods", "gauges.queue")),
            ("loads.latency", MetricName::load("latency", RequestFigure::Outcomes)),
            ("loads.shop.failureRate", MetricName::load("shop", RequestFigure::FailureRate)),
            (
                "loads.shop.requests.POST /a.js.rate",
                MetricName::Load { load: "shop", request: script, figure: RequestFigure::Rate },
            ),
            ("loads.shop.speed", MetricName::Other("loads.shop.speed")),
        ] {
            assert_eq!((MetricName::parse(text), name.to_string()), (name, text.to_owned()));
        }
    }
}
