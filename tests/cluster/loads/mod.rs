//! Loads against real nginx, whose access log shows what was really sent.

mod built_in;
mod protocols;
mod recovery;
mod scripts;

use kube::api::{ListParams, LogParams};
use serde_json::{Value, json};

use crate::support::{Namespace, Operator, operator_image, wait_for};
use soak_api::{SoakRun, checkpoint::RunPhase, records::LoadRecord};

/// Configuration of nginx. The only argument is more of its `server`.
fn config(server: &str) -> String {
    let temporary = ["client_body", "fastcgi", "proxy", "scgi", "uwsgi"].map(|it| format!("{it}_temp_path /tmp/{it};"));
    format!(
        r#"daemon off; pid /tmp/pid; events {{}}
        http {{
            {}
            log_format plain 'request $request_method $request_uri $status $server_protocol $content_length $http_authorization';
            access_log /dev/stdout plain;
            server {{
                listen 8080; {server}
                location / {{ return 200 "ok"; }}
                location /broken {{ return 503; }}
            }}
        }}"#,
        temporary.concat()
    )
}

/// Namespace with the restricted Pod Security Standard, a quota, and nginx behind the Service `web`.
pub struct Web {
    pub namespace: Namespace,
}

impl Web {
    /// Starts nginx with further directives, and with further files in `/config`.
    pub async fn start(server: &str, mut files: Value) -> Self {
        let namespace = Namespace::create("loads").await;
        let labels = json!({"pod-security.kubernetes.io/enforce": "restricted", "soak.dev/injection": "allowed"});
        files["nginx.conf"] = config(server).into();
        let ports = json!([{"name": "http", "port": 80, "targetPort": 8080}, {"name": "https", "port": 443, "targetPort": 8443}]);
        let metadata = json!({"name": "web", "labels": {"app": "web"}});
        for mut object in [
            json!({"kind": "Namespace", "metadata": {"name": namespace.name, "labels": labels}}),
            json!({"kind": "Secret", "metadata": metadata, "stringData": files}),
            json!({"kind": "Service", "metadata": metadata, "spec": {"selector": {"app": "web"}, "ports": ports}}),
            json!({"kind": "ResourceQuota", "metadata": metadata, "spec": {"hard": {"limits.memory": "16Gi"}}}),
        ] {
            object["apiVersion"] = "v1".into();
            namespace.apply(object).await;
        }
        let web = Self { namespace };
        web.add_pod("web", "web").await;
        web.wait_for_service("web", 80).await;
        web
    }

    /// Starts a pod of the Service with the configuration in a Secret, and waits until it is ready.
    async fn add_pod(&self, name: &str, secret: &str) {
        let container = json!({
            "name": "nginx", "image": "localhost/nginx:1", "command": ["nginx", "-e", "stderr", "-c", "/config/nginx.conf"],
            "volumeMounts": [{"name": "config", "mountPath": "/config"}],
            "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1},
            // The request is also the share of a busy machine. With less than a worker, TLS handshakes can take seconds.
            "resources": {"requests": {"cpu": "100m"}, "limits": {"memory": "64Mi"}},
            "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
        });
        let spec = json!({
            "serviceAccountName": "soak", "containers": [container], "volumes": [{"name": "config", "secret": {"secretName": secret}}],
            "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
        });
        let metadata = json!({"name": name, "labels": {"app": "web"}});
        self.namespace.apply(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})).await;
        let is_ready = || async {
            let conditions = self.namespace.pods().get(name).await.ok()?.status?.conditions?;
            conditions.iter().any(|it| it.type_ == "Ready" && it.status == "True").then_some(())
        };
        wait_for("nginx", is_ready).await;
    }

    /// Waits until kube-proxy forwards connections, so that no request fails before it reaches nginx.
    async fn wait_for_service(&self, name: &str, port: u16) {
        let services = kube::Api::<k8s_openapi::api::core::v1::Service>::namespaced(
            self.namespace.client.clone(),
            &self.namespace.name,
        );
        let address = services.get(name).await.unwrap().spec.unwrap().cluster_ip.unwrap();
        let connect = || async {
            let connection = tokio::net::TcpStream::connect((address.as_str(), port));
            tokio::time::timeout(std::time::Duration::from_secs(1), connection).await.ok()?.ok()
        };
        wait_for("the Service", connect).await;
    }

    /// Returns a fault that takes all pods out of the Service, and allows it.
    async fn unplug(&self, duration: &str) -> Value {
        let rules = json!([
            {"apiGroups": [""], "resources": ["services"], "verbs": ["get", "list", "watch", "patch"]},
            {"apiGroups": ["soak.dev"], "resources": ["failureinjections"], "verbs": ["*"]},
        ]);
        self.namespace.allow("faults", rules).await;
        json!({
            "target": {"apiVersion": "v1", "kind": "Service", "name": "web"}, "duration": duration,
            "patch": {"patch": {"spec": {"selector": {"app": "none"}}}},
        })
    }

    fn operator(&self) -> Operator {
        Operator::start_in_namespace(&self.namespace, "soak-system", &["--helper-image", &operator_image()])
    }

    /// Returns the lines of the access log that start with a method and a path.
    async fn requests(&self, start: &str) -> Vec<String> {
        let log = self.namespace.pods().logs("web", &LogParams::default()).await.unwrap();
        log.lines()
            .filter_map(|it| it.strip_prefix("request "))
            .filter(|it| it.starts_with(start))
            .map(Into::into)
            .collect()
    }

    async fn count(&self, start: &str) -> u64 {
        self.requests(start).await.len() as u64
    }

    /// Returns the names of the workers that are running.
    async fn workers(&self) -> Vec<String> {
        let parameters = ListParams::default().labels("soak.dev/worker").fields("status.phase=Running");
        self.namespace.pods().list(&parameters).await.unwrap().into_iter().filter_map(|it| it.metadata.name).collect()
    }

    /// Waits until a run has ended in a phase. Returns the run and the results of its first load.
    pub async fn finished(&self, name: &str, phase: RunPhase) -> (SoakRun, LoadRecord) {
        let run = self.namespace.wait_until_finished(name).await;
        let status = run.status.as_ref().unwrap();
        assert_eq!(status.phase, phase, "{}: {}", status.reason, status.message);
        let summary = self.namespace.records(&run, "summary").await.remove(0);
        (run, serde_json::from_value(summary["loads"][0].clone()).unwrap())
    }
}

fn message(run: &SoakRun) -> &str {
    &run.status.as_ref().unwrap().message
}

/// Returns a run that consists of one `load` step.
fn with_step(load: &Value) -> Value {
    json!({"phases": [{"name": "load", "steps": [{"name": "web", "load": load}]}]})
}

/// Returns a run that sleeps under a load until it is aborted.
fn until_aborted(load: &Value) -> Value {
    json!({"loads": [load], "cycles": 1000, "phases": [{"name": "wait", "steps": [{"name": "wait", "sleep": {"duration": "2s"}}]}]})
}
