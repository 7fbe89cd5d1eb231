//! The requests that the load of a generated soak sends to a port.

use kube::ResourceExt;
use serde_json::json;

use crate::{
    Refusal, TestOptions, Workload, load_balancers,
    neighbors::{self, OwnService},
    openapi::{self, Document, Omissions},
    options::OptionsExt,
    ports::{NoPort, Port, Protocol},
    requests::{Expectation, HttpRequest, MAX_REQUESTS, Requests, encode_path},
    writes::{self, Named},
};
use soak_api::{
    advice,
    advice::{Advice, TestOption},
};

/// Highest limit of the latency, in seconds. A request ends after twice that time.
const MAX_SECONDS: i32 = 5;
/// Name of the only request of a load.
const ONLY_NAME: &str = "request";

/// Reason why a soak has no built-in load.
#[derive(Debug)]
pub(crate) enum NoLoad {
    /// The user has set the rate to zero.
    Unwanted,
    NoPort(NoPort),
}

impl NoLoad {
    pub(crate) fn describe(&self) -> Advice {
        match self {
            Self::Unwanted => advice![TestOption::Rate, " is 0"],
            Self::NoPort(problem) => problem.describe(),
        }
    }
}

/// Requests to a Service.
#[derive(Debug)]
pub(crate) struct Traffic {
    pub(crate) address: String,
    /// Address of the Service that the clients of the workload use.
    pub(crate) usual_address: String,
    /// URL without a path.
    pub(crate) base_url: String,
    pub(crate) request: Request,
    /// Operations of the description that the load leaves out.
    pub(crate) omissions: Omissions,
    /// Service that the soak creates in place of one that it shares with other pods, or that keeps a client on one pod.
    pub(crate) own_service: Option<OwnService>,
    /// Name of a pod of another workload that gets a part of the requests.
    pub(crate) neighbor: Option<String>,
    pub(crate) load_balancer: Option<load_balancers::LoadBalancer>,
    /// Number of the port in the pods.
    pub(crate) pod_port: i32,
    pub(crate) has_tls: bool,
    /// Whether the Service leads to other pods than those of the workload.
    pub(crate) is_indirect: bool,
    /// Whether clients find the pods through DNS, whose answers are cached.
    pub(crate) is_headless: bool,
    /// Time after which the workload itself considers a response too late.
    pub(crate) timeout_seconds: i32,
}

#[derive(Debug)]
pub(crate) enum Request {
    Http {
        requests: Requests,
        is_http2: bool,
        /// Headers of the probe.
        headers: Vec<(String, String)>,
    },
    Grpc {
        body: Option<String>,
        /// Whether a probe shows that the server has the method. Otherwise, any answer of the application counts.
        is_known: bool,
    },
    Tcp,
}

impl Traffic {
    /// Returns the request of the port's probe. Paths and a description replace it, and mean that the port speaks HTTP.
    pub(crate) fn new(workload: &Workload, port: &Port<'_>, options: &TestOptions, run: &str) -> Result<Self, Refusal> {
        let (protocol, probe, description) = (port.protocol(), port.probe(), workload.description.as_ref());
        let neighbor = if port.is_indirect { None } else { neighbors::find(workload, port).map(ResourceExt::name_any) };
        let is_sticky = !port.is_indirect && workload.replicas() > 1 && neighbors::is_sticky(port);
        let own_service = OwnService::new(workload, port, format!("soak-{run}"));
        let own_service = if neighbor.is_some() && options.new_image.is_some() {
            Some(own_service.map_err(|problem| Refusal::invalid(TestOption::NewImage, problem))?)
        } else if is_sticky {
            own_service.ok()
        } else {
            None
        };
        let address = own_service.as_ref().map_or_else(|| port.address(), |it| format!("{}:{}", it.name, it.port));
        let (http, grpc) = (probe.and_then(|it| it.http_get.as_ref()), probe.and_then(|it| it.grpc.as_ref()));
        let (mut requests, omissions) = read_requests(options, description)?;
        let request = match protocol {
            Protocol::Tcp if requests.count() == 0 => Request::Tcp,
            Protocol::Grpc if requests.count() == 0 => {
                let service = grpc.and_then(|probe| probe.service.as_deref()).filter(|name| !name.is_empty());
                let body = service.map(|name| json!({"service": name}).to_string());
                Request::Grpc { body, is_known: http.is_some() || grpc.is_some() }
            }
            _ => {
                if requests.all.is_empty() {
                    let is_known = http.is_some() || grpc.is_some();
                    requests.add(HttpRequest {
                        name: ONLY_NAME.into(),
                        path: encode_path(http.and_then(|probe| probe.path.as_deref()).unwrap_or_default()),
                        expectation: if is_known { Expectation::Success } else { Expectation::AnyAnswer },
                        ..HttpRequest::default()
                    });
                }
                let headers = http.into_iter().flat_map(|probe| probe.http_headers.iter().flatten());
                let headers = headers
                    .filter(|header| !options.secret_headers().iter().any(|it| it.eq_ignore_ascii_case(&header.name)));
                let mut headers: Vec<_> = headers.map(|header| (header.name.clone(), header.value.clone())).collect();
                // Many applications accept only the hosts that they know, but a mesh would route by that name.
                let mut names = headers.iter().map(|(name, _)| name.as_str()).chain(options.secret_headers());
                if own_service.is_some() && workload.proxy.is_none() && !names.any(|it| it.eq_ignore_ascii_case("Host"))
                {
                    headers.push(("Host".into(), port.address()));
                }
                Request::Http { requests, is_http2: protocol == Protocol::Http2, headers }
            }
        };
        if matches!(request, Request::Tcp) && !options.secret_headers().is_empty() {
            return Err(Refusal::Impossible(advice![
                format!("credentials need HTTP, but {address} is not known to speak it; add "),
                TestOption::Path
            ]));
        }
        Ok(Self {
            has_tls: protocol == Protocol::Https || matches!(request, Request::Grpc { .. }) && port.seems_encrypted(),
            is_indirect: port.is_indirect,
            is_headless: port.is_headless() && own_service.is_none() && !port.is_indirect,
            neighbor: neighbor.filter(|_| own_service.is_none()),
            own_service,
            load_balancer: if port.is_indirect { None } else { load_balancers::find(workload, port.target) },
            pod_port: port.target,
            timeout_seconds: probe.and_then(|probe| probe.timeout_seconds).unwrap_or(1).clamp(1, MAX_SECONDS),
            base_url: format!("{}://{address}", if protocol == Protocol::Https { "https" } else { "http" }),
            address,
            usual_address: port.address(),
            request,
            omissions,
        })
    }

    pub(crate) const fn is_tcp(&self) -> bool {
        matches!(self.request, Request::Tcp)
    }

    /// Returns each request as the user knows it, such as `GET /items/{id}`.
    pub(crate) fn titles(&self) -> Vec<String> {
        let title = |it: &HttpRequest| if it.title.is_empty() { format!("GET {}", it.path) } else { it.title.clone() };
        match &self.request {
            Request::Http { requests, .. } => requests.all.iter().map(title).collect(),
            Request::Grpc { .. } => vec!["the health check of gRPC".into()],
            Request::Tcp => vec!["a TCP connection".into()],
        }
    }

    pub(crate) fn http_requests(&self) -> Option<&Requests> {
        if let Request::Http { requests, .. } = &self.request { Some(requests) } else { None }
    }

    /// Returns the requests if some of them are writes that are read back.
    pub(crate) fn writes(&self) -> Option<&Requests> {
        self.http_requests().filter(|requests| !requests.writes.is_empty())
    }

    /// Returns whether the faults of clients can repeat a request, which they do only with `GET` and `HEAD`.
    pub(crate) fn has_safe_request(&self) -> bool {
        let Request::Http { requests, .. } = &self.request else { return true };
        requests.all.iter().any(|request| request.method.as_deref().is_none_or(|method| method == "HEAD"))
    }
}

/// Returns the requests that the user has chosen.
fn read_requests(options: &TestOptions, description: Option<&Document>) -> Result<(Requests, Omissions), Refusal> {
    if options.paths.len() + usize::from(options.write.is_some()) > MAX_REQUESTS {
        return Err(Refusal::invalid(TestOption::Path, format!("a load has at most {MAX_REQUESTS} requests")));
    }
    let mut requests = Requests::default();
    for path in &options.paths {
        let is_only = options.paths.len() == 1 && description.is_none();
        requests.add_path(&if is_only { ONLY_NAME.into() } else { format!("GET {path}") }, path, options)?;
    }
    match writes::parse(options)? {
        Some(Named::Checked(write)) => requests.add_write(write),
        Some(Named::Unchecked(request)) => requests.add(request),
        None => {}
    }
    let Some(document) = description else {
        return match options.parameters.iter().find(|it| !options.is_in_path(&it.name)) {
            Some(unused) => Err(Refusal::invalid(TestOption::Parameter, format!("no path has {{{}}}", unused.name))),
            None => Ok((requests, Omissions::new())),
        };
    };
    let omissions = openapi::add_requests(document, options, &mut requests)?;
    if requests.count() == 0 {
        let reasons = Advice::join(omissions.keys().map(|it| it.reason.clone()).take(3), "; ");
        let cause = if omissions.is_empty() { "the document has no paths".into() } else { reasons };
        return Err(Refusal::invalid(TestOption::Openapi, advice!["no operation can be sent: ", cause]));
    }
    Ok((requests, omissions))
}
