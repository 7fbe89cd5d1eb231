//! Real S3 server (versitygw) behind a proxy that can break connections.

use std::{
    env, fs,
    path::PathBuf,
    process::{Child, Command, Stdio},
    time::Duration,
};

use parking_lot::Mutex;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional},
    net::{TcpListener, TcpStream},
    sync::watch,
};

use super::{Namespace, wait_for};
use soak_api::SoakRun;

const BUCKET: &str = "soak";
/// Credentials of the server. Tests check that the secret key does not leak.
pub const KEY: &str = "canary-access-key";
pub const SECRET: &str = "canary-secret-key-0123456789";

/// Fault that the proxy injects into each connection.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Fault {
    None,
    /// The proxy closes the connection at once.
    Closed,
    /// The proxy responds with `503 Slow Down`.
    Busy,
    /// The proxy closes the connection in the middle of the request body.
    Cut,
    /// The proxy never responds.
    Silent,
    /// The proxy delays each connection by one second.
    Slow,
    /// The proxy responds to writes with `507 Insufficient Storage`.
    Full,
    /// The proxy responds to conditional writes with `501 Not Implemented`.
    Unconditional,
}

/// The server, its directory and the proxy. Dropping it stops the server and deletes the directory.
pub struct Bucket {
    directory: PathBuf,
    port: u16,
    server: Mutex<Option<Child>>,
    pub endpoint: String,
    fault: watch::Sender<Fault>,
}

impl Bucket {
    /// Starts the server with an empty bucket.
    pub async fn start(name: &str) -> Self {
        let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}-{:08x}", fastrand::u32(..)));
        fs::create_dir_all(directory.join("data").join(BUCKET)).unwrap();
        fs::create_dir_all(directory.join("side")).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap().port();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let (fault, faults) = watch::channel(Fault::None);
        tokio::spawn(proxy(listener, port, faults));
        let this = Self { directory, port, server: Mutex::new(None), endpoint, fault };
        this.start_server().await;
        this
    }

    /// Restarts the server with a certificate from a private authority, and returns the certificate of the authority.
    pub async fn use_tls(&mut self) -> String {
        let mut authority = CertificateParams::default();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        authority.distinguished_name.push(DnType::CommonName, "private authority");
        let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate().unwrap()).unwrap();
        let key = KeyPair::generate().unwrap();
        let certificate =
            CertificateParams::new(["127.0.0.1".to_owned()]).unwrap().signed_by(&key, &authority).unwrap();
        fs::write(self.directory.join("tls.crt"), certificate.pem()).unwrap();
        fs::write(self.directory.join("tls.key"), key.serialize_pem()).unwrap();
        self.kill();
        self.start_server().await;
        self.endpoint = self.endpoint.replace("http:", "https:");
        authority.pem()
    }

    /// Starts the server, for example after [`kill`](Self::kill).
    pub async fn start_server(&self) {
        let program = env::var_os("SOAK_TEST_VERSITYGW").expect(
            "SOAK_TEST_VERSITYGW is not set: run `cargo xtask test`, or set it to the output of `cargo xtask tool versitygw`",
        );
        let tls = [("cert", "tls.crt"), ("key", "tls.key")].map(|(option, name)| (option, self.directory.join(name)));
        let tls = tls.into_iter().filter(|(_, file)| file.exists());
        let child = Command::new(program)
            .args(["--port", &format!("127.0.0.1:{}", self.port), "--access", KEY, "--secret", SECRET, "--quiet"])
            .args(tls.map(|(option, file)| format!("--{option}={}", file.display())))
            .arg("posix")
            .arg("--sidecar")
            .arg(self.directory.join("side"))
            .arg(self.directory.join("data"))
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        *self.server.lock() = Some(child);
        wait_for("the S3 server", || async { TcpStream::connect(("127.0.0.1", self.port)).await.ok().map(drop) }).await;
    }

    /// Kills the server.
    pub fn kill(&self) {
        if let Some(mut child) = self.server.lock().take() {
            child.kill().unwrap();
            child.wait().unwrap();
        }
    }

    /// Sets the fault for all current and later connections.
    pub fn set_fault(&self, fault: Fault) {
        self.fault.send_replace(fault);
    }

    /// Creates the Secret `bucket` with the server's credentials, and allows the service account `soak` to read it.
    pub async fn create_secret(&self, namespace: &Namespace, secret_key: &str) {
        namespace
            .apply(json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "bucket"},
                "stringData": {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": secret_key}}))
            .await;
        let rules =
            json!([{"apiGroups": [""], "resources": ["secrets"], "resourceNames": ["bucket"], "verbs": ["get"]}]);
        namespace.allow("soak-store", rules).await;
    }

    /// Returns the value of `spec.results.objectStore` for this bucket.
    pub fn spec(&self) -> Value {
        json!({"url": "s3://soak/results", "endpoint": self.endpoint, "secretName": "bucket"})
    }

    /// Returns the directory of a run attempt in the bucket.
    pub fn attempt_directory(&self, run: &SoakRun, attempt: u32) -> PathBuf {
        let metadata = &run.metadata;
        let parts = [&metadata.namespace, &metadata.name, &metadata.uid].map(|part| part.clone().unwrap());
        let url = run.spec.results.object_store.as_ref().map_or("", |store| &store.url);
        let prefix = if url.ends_with("/_reproduced") { "results/_reproduced" } else { "results" };
        let results = self.directory.join("data").join(BUCKET).join(prefix);
        parts.iter().fold(results, |path, part| path.join(part)).join(format!("a{attempt}"))
    }

    /// Returns the records of cycles in the bucket, in order.
    pub fn cycle_records(&self, run: &SoakRun) -> Vec<Value> {
        let mut files: Vec<PathBuf> = fs::read_dir(self.attempt_directory(run, 1).join("cycles"))
            .into_iter()
            .flatten()
            .map(|entry| entry.unwrap().path())
            .collect();
        files.sort();
        files.iter().map(|path| serde_json::from_slice(&fs::read(path).unwrap()).unwrap()).collect()
    }

    /// Returns a JSON file of the first run attempt, or `None` if it does not exist.
    pub fn read_json(&self, run: &SoakRun, name: &str) -> Option<Value> {
        serde_json::from_slice(&fs::read(self.attempt_directory(run, 1).join(name)).ok()?).ok()
    }

    /// Returns the path and the content of each file in the bucket.
    pub fn files(&self) -> Vec<(PathBuf, Vec<u8>)> {
        let mut found = Vec::new();
        let mut directories = vec![self.directory.join("data")];
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(directory).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() {
                    directories.push(path);
                } else {
                    match fs::read(&path) {
                        // The server has moved a temporary file.
                        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                        bytes => found.push((path, bytes.unwrap())),
                    }
                }
            }
        }
        found
    }
}

impl Drop for Bucket {
    fn drop(&mut self) {
        self.kill();
        if !std::thread::panicking() {
            let _ = fs::remove_dir_all(&self.directory);
        }
    }
}

async fn proxy(listener: TcpListener, port: u16, faults: watch::Receiver<Fault>) {
    while let Ok((client, _)) = listener.accept().await {
        let mut faults = faults.clone();
        tokio::spawn(async move {
            let fault = *faults.borrow_and_update();
            // A change of the fault also breaks connections that are open.
            tokio::select! {
                _ = forward(client, port, fault) => {}
                _ = faults.changed() => {}
            }
        });
    }
}

async fn forward(mut client: TcpStream, port: u16, fault: Fault) -> std::io::Result<()> {
    match fault {
        Fault::Closed => return Ok(()),
        Fault::Silent => {
            let mut buffer = vec![0; 2_048];
            // Wait until the client closes the connection.
            while client.read(&mut buffer).await? > 0 {}
            return Ok(());
        }
        Fault::Busy => {
            read_request(&mut client, 100).await?;
            return respond(&mut client, "503 Slow Down", "SlowDown").await;
        }
        Fault::Full | Fault::Unconditional => {
            let request = read_request(&mut client, 100).await?;
            let is_conditional = String::from_utf8_lossy(&request).contains("\r\nif-none-match:");
            if fault == Fault::Unconditional && is_conditional {
                return respond(&mut client, "501 Not Implemented", "NotImplemented").await;
            }
            if fault == Fault::Full && request.starts_with(b"PUT ") {
                return respond(&mut client, "507 Insufficient Storage", "XMinioStorageFull").await;
            }
            let mut server = TcpStream::connect(("127.0.0.1", port)).await?;
            // With one request per connection, the proxy sees each request.
            let head = request.windows(2).position(|window| window == b"\r\n").unwrap_or(0);
            server.write_all(&[&request[..head], b"\r\nConnection: close", &request[head..]].concat()).await?;
            return tokio::io::copy(&mut server, &mut client).await.map(drop);
        }
        Fault::None | Fault::Cut | Fault::Slow => {}
    }
    let mut server = TcpStream::connect(("127.0.0.1", port)).await?;
    match fault {
        Fault::Cut => {
            // Neither the rest of the request nor a response arrives.
            let request = read_request(&mut client, 50).await?;
            server.write_all(&request).await?;
            server.flush().await
        }
        Fault::Slow => {
            let request = read_request(&mut client, 0).await?;
            tokio::time::sleep(Duration::from_secs(1)).await;
            server.write_all(&request).await?;
            copy_bidirectional(&mut client, &mut server).await.map(drop)
        }
        _ => copy_bidirectional(&mut client, &mut server).await.map(drop),
    }
}

/// Reads the headers of a request and this share of its body.
async fn read_request(client: &mut TcpStream, percent: usize) -> std::io::Result<Vec<u8>> {
    let mut request = Vec::new();
    let mut buffer = vec![0; 2_048];
    loop {
        let count = client.read(&mut buffer).await?;
        request.extend_from_slice(&buffer[..count]);
        let head = request.windows(4).position(|window| window == b"\r\n\r\n").map(|at| at + 4);
        if let Some(head) = head {
            let text = String::from_utf8_lossy(&request[..head]).to_lowercase();
            let length: Option<usize> =
                text.lines().find_map(|line| line.strip_prefix("content-length:")?.trim().parse().ok());
            let end = head + length.unwrap_or(0) * percent / 100;
            if request.len() >= end {
                if percent > 0 {
                    request.truncate(end);
                }
                return Ok(request);
            }
        }
        if count == 0 {
            return Ok(request);
        }
    }
}

async fn respond(client: &mut TcpStream, status: &str, code: &str) -> std::io::Result<()> {
    let body = format!("<Error><Code>{code}</Code><Message>not now</Message></Error>");
    let length = body.len();
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: application/xml\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n"
    );
    client.write_all((head + &body).as_bytes()).await
}
