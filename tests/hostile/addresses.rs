//! Attacks on systems that only the operator can reach.

use std::{
    collections::BTreeMap,
    net::{SocketAddr, TcpListener},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
    time::Duration,
};

use kube::Config;

use soak_api::{ObjectStore, records::RunRef};
use soak_net::{
    cluster::client::connect_restricted,
    networks::Networks,
    request::{Request, bounded_client, send},
};
use soak_store::{StoreSettings, TenantClient};

const TIMEOUT: Duration = Duration::from_secs(5);

/// Server on the loopback interface that an attack must not reach. It counts connections and closes them.
pub struct Trap {
    pub address: SocketAddr,
    connections: Arc<AtomicUsize>,
}

impl Trap {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let connections = Arc::new(AtomicUsize::new(0));
        let counter = connections.clone();
        // The thread ends with the test program.
        thread::spawn(move || {
            for connection in listener.incoming() {
                counter.fetch_add(1, Ordering::SeqCst);
                drop(connection);
            }
        });
        Self { address, connections }
    }

    /// Returns the number of connections so far.
    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }
}

/// Returns networks that include the trap, to prove that the attack reaches it without the check.
fn loopback() -> Networks {
    Networks::new(vec!["127.0.0.0/8".parse().unwrap(), "::1/128".parse().unwrap()], Vec::new())
}

#[tokio::test]
async fn kubeconfig_server_with_name_of_denied_address_is_not_connected() {
    let trap = Trap::start();
    soak_tls::install_provider();
    for (networks, reached) in [(Networks::default(), false), (loopback(), true)] {
        // The check of the URL accepts host names. Such a name could also resolve to an allowed address first.
        let config = Config::new(format!("https://localhost:{}", trap.address.port()).parse().unwrap());
        let client = connect_restricted(&config, &networks).unwrap();
        let response = tokio::time::timeout(TIMEOUT, client.apiserver_version()).await;
        assert!(!matches!(response, Ok(Ok(_))));
        assert_eq!(trap.connections() > 0, reached, "{response:?}");
    }
}

#[tokio::test]
async fn object_store_with_name_of_denied_address_is_not_connected() {
    let trap = Trap::start();
    let keys = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
    let secret = BTreeMap::from(keys.map(|key| (key.to_owned(), "x".to_owned())));
    for (networks, reached) in [(Networks::default(), false), (loopback(), true)] {
        for host in ["127.0.0.1", "0x7f.1", "2130706433", "localhost"] {
            let spec = ObjectStore {
                url: "s3://bucket".into(),
                endpoint: Some(format!("http://{host}:{}", trap.address.port())),
                secret_name: Some("bucket".into()),
                ..ObjectStore::default()
            };
            let client =
                TenantClient { client: bounded_client(TIMEOUT, &networks).unwrap(), networks: networks.clone() };
            let settings = StoreSettings { tenant_client: Some(client), ..StoreSettings::default() };
            let store = soak_store::connect(&spec, Some(&secret), &settings).unwrap();
            let run = RunRef { name: "r".into(), namespace: "n".into(), uid: "u".into(), attempt: 1 };
            assert!(store.check_access(&run).await.is_err());
            assert_eq!(trap.connections() > 0, reached, "{host}");
        }
    }
}

#[tokio::test]
async fn http_request_does_not_reach_metadata_services_or_networks_that_administrator_denies() {
    let networks = Networks::new(Vec::new(), vec!["10.96.0.0/12".parse().unwrap()]);
    for host in
        ["168.63.129.16", "100.100.100.200", "192.0.0.192", "[fd20:ce::254]", "10.96.0.10", "[::ffff:10.96.0.10]"]
    {
        let request = Request::new(&format!("http://{host}/latest/"), None, [], None, None).unwrap();
        let response = tokio::time::timeout(TIMEOUT, send(&request, &networks)).await;
        let failure = response.expect("the request was not rejected immediately").unwrap_err();
        assert_eq!(failure.reason, "AddressForbidden", "{host}: {failure}");
    }
}
