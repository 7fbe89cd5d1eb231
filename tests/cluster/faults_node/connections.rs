//! Stalled, reset and dead connections, as the real clients of Redis and PostgreSQL see them. The clients run in the network of the target.
//!
//! PostgreSQL is behind the IPv4 address of a Service. Redis has an IPv6 address, and the port on which the target listens too.

use std::{
    env,
    fs::{self, File},
    io::{self, Read},
    os::{fd::AsRawFd, unix::fs::MetadataExt},
    process::{Child, Command, Stdio},
};

use k8s_openapi::api::core::v1::{Pod, Service};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use crate::{
    faults_node::{
        fixture::{Fixture, address},
        node::{processes, signal},
    },
    support::{Operator, operator_image, process::Server, wait_for},
};
use soak_api::{FailureInjectionStatus, Reason, status::injection::InjectionPhase};

const POSTGRES: &str = "export PATH=$PATH:/usr/lib/postgresql/15/bin; initdb -D /tmp/data -A trust --no-sync \
    && echo 'host all all all trust' >>/tmp/data/pg_hba.conf && exec postgres -D /tmp/data -h '*' -k /tmp";

/// Network of a pod. A process of the pod can end at any time, so this keeps the namespace itself open.
struct Network(File);

impl Network {
    fn of(pod: &Pod) -> Self {
        let own = fs::metadata("/proc/self/ns/net").unwrap().ino();
        let open = |pid: u32| File::open(format!("/proc/{pid}/ns/net")).ok();
        let mut networks = processes(&pod.uid().unwrap()).into_iter().filter_map(open);
        Self(networks.find(|network| network.metadata().unwrap().ino() != own).unwrap())
    }

    fn command(&self, script: &str) -> Command {
        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd()));
        command.args(["bash", "-c", &format!("exec 2>&1; {script}")]);
        command.stdin(Stdio::null()).stdout(Stdio::piped());
        command
    }

    fn run(&self, script: &str) -> String {
        String::from_utf8(self.command(script).output().unwrap().stdout).unwrap()
    }

    async fn wait_for(&self, script: &str, expected: &str) {
        wait_for(&format!("{expected} from {script}"), || async { self.run(script).contains(expected).then_some(()) })
            .await;
    }
}

/// Client that waits for a response on an open connection.
struct Waiting(Child);

impl Waiting {
    fn hangs(&mut self) -> bool {
        self.0.try_wait().unwrap().is_none()
    }

    fn output(mut self) -> String {
        let mut text = String::new();
        self.0.stdout.take().unwrap().read_to_string(&mut text).unwrap();
        text
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        // `timeout` passes this signal on to the client.
        if self.hangs() {
            Command::new("kill").arg(self.0.id().to_string()).status().unwrap();
        }
        self.0.wait().unwrap();
        if let Some(output) = self.0.stdout.take() {
            println!("output of a waiting client: {:?}", io::read_to_string(output));
        }
    }
}

struct Shop {
    fixture: Fixture,
    pod: Pod,
    network: Network,
    database: Network,
    /// Commands of the clients.
    redis: String,
    psql: String,
    _redis_server: Server,
}

impl Shop {
    /// Starts the target and its databases, for an operator without helpers on nodes.
    async fn start() -> Self {
        let mut fixture = Fixture::create().await;
        fixture.kill_operator();
        fixture.operator = Some(start_operator(&fixture));
        fixture.team.allow("faults", permissions()).await;
        let container =
            json!({"name": "main", "image": "localhost/web-service-postgres:1", "command": ["sh", "-c", POSTGRES]});
        let database = Network::of(&fixture.create_pod(pod("db", &container)).await);
        let spec = json!({"selector": {"app": "db"}, "ports": [{"port": 5432}]});
        fixture
            .team
            .apply(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "db"}, "spec": spec}))
            .await;
        let services = Api::<Service>::namespaced(fixture.team.client.clone(), &fixture.team.name);
        let service = services.get("db").await.unwrap().spec.unwrap().cluster_ip.unwrap();
        let pod = fixture.create_pod(pod("shop", &restricted_server())).await;
        let (network, prefix) = (Network::of(&pod), format!("fd50:{:x}:{:x}:", fastrand::u16(1..), fastrand::u16(1..)));
        for (end, number) in [(&network, 1), (&database, 2)] {
            assert_eq!(end.run(&format!("ip -6 address add {prefix}:{number}/64 dev eth0 nodad")), "");
        }
        let server = "exec -a redis-server redis-check-rdb --port 8080 --protected-mode no --save ''";
        let this = Self {
            redis: format!("redis-cli -h {prefix}:2 -p 8080"),
            psql: format!("{} -h {service} -U postgres -Atc", env::var("SOAK_TEST_PSQL").unwrap()),
            _redis_server: Server::spawn(&mut database.command(server)),
            fixture,
            pod,
            network,
            database,
        };
        this.wait_until_clients_work().await;
        this
    }

    async fn wait_until_clients_work(&self) {
        self.network.wait_for(&format!("timeout 3 {} ping", self.redis), "PONG").await;
        self.network.wait_for(&format!("timeout 3 {} 'select 6 * 7'", self.psql), "42").await;
    }

    /// Opens a connection to each database that then sends nothing.
    async fn open_connections(&self) -> [Waiting; 2] {
        // PostgreSQL keeps sleeping for a client that it has lost, so each client needs its own name.
        let name = format!("sleeper-{}", fastrand::u64(..));
        let scripts = [
            format!("{} blpop jobs 0", self.redis),
            format!("env PGAPPNAME={name} {} 'select pg_sleep(900)'", self.psql),
        ];
        let clients =
            scripts.map(|it| Waiting(self.network.command(&format!("exec timeout 900 {it}")).spawn().unwrap()));
        self.network.wait_for(&format!("{} info clients", self.redis), "blocked_clients:1").await;
        let query = format!("select wait_event from pg_stat_activity where application_name = '{name}'");
        self.network.wait_for(&format!("{} \"{query}\"", self.psql), "PgSleep").await;
        clients
    }

    /// Injects a fault, and checks that the target still serves its clients.
    async fn inject(&self, connections: &str) {
        let name = connections.to_lowercase();
        self.fixture.inject(&name, fault(connections)).await;
        self.fixture.wait_until_injected(&name).await;
        let request = format!("timeout 20 curl -s --noproxy '*' http://{}:8080/hostname", address(&self.pod));
        assert_eq!(self.database.run(&request), "shop\n");
    }

    async fn revert(&self, name: &str) -> FailureInjectionStatus {
        self.fixture.abort(name).await;
        let status = self.fixture.wait_until(name, InjectionPhase::Recovered).await.status.unwrap();
        assert_eq!(self.network.run("nft list ruleset"), "");
        self.wait_until_clients_work().await;
        status
    }

    /// Waits until the databases know no connection of the target.
    async fn wait_until_servers_have_no_connection(&self) {
        self.database
            .wait_for("echo \"[$(ss -Htn state established '( sport = 5432 or sport = 8080 )')]\"", "[]")
            .await;
    }
}

fn start_operator(fixture: &Fixture) -> Operator {
    Operator::start_in_namespace(&fixture.team, &fixture.helpers.name, &["--helper-image", &operator_image()])
}

fn permissions() -> Value {
    json!([
        {"apiGroups": [""], "resources": ["pods", "services"], "verbs": ["list"]},
        {"apiGroups": [""], "resources": ["pods/ephemeralcontainers"], "verbs": ["patch"]},
    ])
}

fn pod(name: &str, container: &Value) -> Value {
    let security = json!({"runAsNonRoot": true, "runAsUser": 65_532});
    json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}},
        "spec": {"terminationGracePeriodSeconds": 1, "securityContext": security, "containers": [container]},
    })
}

fn restricted_server() -> Value {
    json!({
        "name": "main", "image": "localhost/busybox:1", "command": ["httpd", "-f", "-p", "8080", "-h", "/etc"],
        "securityContext": {"readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}},
    })
}

fn fault(connections: &str) -> Value {
    let network = json!({"mode": "EphemeralContainer", "outgoing": true, "connections": connections});
    json!({"target": {"name": "shop"}, "network": network, "duration": "10m"})
}

fn assert_contains(output: &str, expected: &str) {
    assert!(output.contains(expected), "{expected}: {output}");
}

#[tokio::test]
async fn real_clients_see_reset_dead_and_stalled_connections() {
    let mut shop = Shop::start().await;

    let [redis, postgres] = shop.open_connections().await;
    shop.inject("Reset").await;
    assert_contains(&redis.output(), "Connection reset by peer");
    assert_contains(&postgres.output(), "server closed the connection unexpectedly");
    assert_contains(&shop.network.run(&format!("{} ping", shop.redis)), "Connection refused");
    assert_contains(&shop.network.run(&format!("{} 'select 1'", shop.psql)), "Connection refused");
    shop.wait_until_servers_have_no_connection().await;
    let status = shop.revert("reset").await;
    assert_eq!(status.figures().connections, Some(2));
    assert_contains(&status.message, "db:5432");

    let [mut redis, mut postgres] = shop.open_connections().await;
    shop.inject("Dead").await;
    assert_eq!(shop.network.run(&format!("{} rpush jobs lost", shop.redis)), "1\n");
    shop.wait_until_clients_work().await;
    assert!(redis.hangs() && postgres.hangs());
    shop.revert("dead").await;
    assert_contains(&redis.output(), "Connection reset by peer");
    assert_contains(&postgres.output(), "server closed the connection unexpectedly");
    shop.wait_until_servers_have_no_connection().await;

    shop.inject("Stall").await;
    assert_contains(&shop.network.run(&format!("PGCONNECT_TIMEOUT=2 {} 'select 1'", shop.psql)), "timeout expired");
    assert_eq!(shop.network.run(&format!("timeout 1 {} ping; echo $?", shop.redis)), "124\n");
    shop.fixture.kill_operator();
    signal(&shop.pod.uid().unwrap(), "--outgoing", "-KILL");
    shop.wait_until_clients_work().await;
    assert_eq!(shop.network.run("nft list ruleset"), "");
    shop.fixture.operator = Some(start_operator(&shop.fixture));
    let status = shop.fixture.wait_until("stall", InjectionPhase::Recovered).await.status.unwrap();
    assert_eq!(status.reason, Reason::TargetModified, "{}", status.message);
    shop.fixture.delete().await;
}

#[tokio::test]
async fn counted_traffic_tells_busy_dependency_from_idle_one_and_port_selects_it() {
    let shop = Shop::start().await;
    let [_redis, mut postgres] = shop.open_connections().await;
    let _client =
        Server::spawn(&mut shop.network.command(&format!("exec {} -r -1 -i 0.01 ping >/dev/null", shop.redis)));
    let mut counting = fault("Stall");
    (counting["network"]["countTraffic"], counting["duration"]) = (json!(true), json!("1s"));
    shop.fixture.inject("count", counting).await;
    let status = shop.fixture.wait_until("count", InjectionPhase::Recovered).await.status.unwrap();
    let traffic = &status.journal[0].figures.as_ref().unwrap().traffic;
    let [busy, idle] = &traffic[..] else { panic!("{traffic:?}") };
    assert!(busy.peer.ends_with(":8080") && busy.busy_percent > idle.busy_percent, "{traffic:?}");
    assert_eq!((idle.name.as_deref(), idle.connections), (Some("db:5432"), 1));

    let mut outage = fault("Reset");
    outage["network"]["ports"] = json!([8_080]);
    shop.fixture.inject("outage", outage).await;
    shop.fixture.wait_until_injected("outage").await;
    assert_contains(&shop.network.run(&format!("{} ping", shop.redis)), "Connection refused");
    assert!(shop.network.run(&format!("{} 'select 6 * 7'", shop.psql)).contains("42") && postgres.hangs());
    shop.revert("outage").await;
    shop.fixture.delete().await;
}

#[tokio::test]
async fn container_needs_role_policy_and_consent_of_administrator() {
    let mut fixture = Fixture::create().await;
    fixture.create_pod(pod("shop", &restricted_server())).await;
    let refusal = async |fixture: &Fixture, name: &str| {
        let mut spec = fault("Reset");
        spec["startingDeadline"] = json!("10s");
        fixture.inject(name, spec).await;
        fixture.wait_until(name, InjectionPhase::Failed).await.status.unwrap().message
    };
    assert_contains(&refusal(&fixture, "role").await, "ephemeralcontainers");

    fixture.team.allow("faults", permissions()).await;
    let mut idle = fault("Reset");
    (idle["duration"], idle["network"]["allowNoPeers"]) = (json!("1s"), json!(true));
    fixture.inject("idle", idle).await;
    let status = fixture.wait_until("idle", InjectionPhase::Recovered).await.status.unwrap();
    assert_eq!(status.reason, Reason::Recovered);
    assert_contains(&status.message, "no connection");

    let labels = json!({"soak.dev/injection": "allowed", "pod-security.kubernetes.io/enforce": "baseline"});
    let metadata = json!({"name": fixture.team.name, "labels": labels});
    fixture.team.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})).await;
    assert_contains(&refusal(&fixture, "policy").await, "violates PodSecurity");

    fixture.kill_operator();
    let arguments = ["--helper-image", &operator_image(), "--injection-allow-ephemeral-network=false"];
    fixture.operator = Some(Operator::start_in_namespace(&fixture.team, &fixture.helpers.name, &arguments));
    assert_contains(&refusal(&fixture, "administrator").await, "injections.allowEphemeralNetwork");
    let added = fixture.team.pods().get("shop").await.unwrap().spec.unwrap().ephemeral_containers.unwrap();
    assert_eq!(
        added.iter().filter(|it| !it.name.ends_with("-stop")).count(),
        1,
        "only the allowed fault has a container"
    );
    fixture.delete().await;
}
