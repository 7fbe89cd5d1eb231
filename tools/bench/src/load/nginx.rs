//! nginx as one process on loopback, whose access log counts the requests.

use std::{
    fs,
    net::{SocketAddr, TcpListener, TcpStream},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::Duration,
};

use anyhow::{Context, Result, ensure};

/// Running server. Dropping it kills the process.
pub struct Nginx {
    child: Child,
    address: SocketAddr,
    tls_address: SocketAddr,
    log: PathBuf,
}

impl Nginx {
    pub fn start(program: &Path, directory: &Path) -> Result<Self> {
        let listeners = [TcpListener::bind("127.0.0.1:0")?, TcpListener::bind("127.0.0.1:0")?];
        let (address, tls_address) = (listeners[0].local_addr()?, listeners[1].local_addr()?);
        drop(listeners);
        let certificate = rcgen::generate_simple_self_signed(["localhost".to_owned()])?;
        fs::write(directory.join("server.pem"), certificate.cert.pem() + &certificate.signing_key.serialize_pem())?;
        fs::write(directory.join("large"), "x".repeat(32_000))?;
        let small = list_items(2_000);
        fs::write(directory.join("huge.json"), list_items(1_000_000))?;
        let temporary = ["client_body", "fastcgi", "proxy", "scgi", "uwsgi"].map(|it| format!("{it}_temp_path {it};"));
        let config = format!(
            "daemon off; master_process off; pid pid; events {{ worker_connections 4096; }}
            http {{
                {} log_format dot '.'; access_log access.log dot; keepalive_requests 100000000;
                server {{
                    listen {address} backlog=4096; root .;
                    location / {{ return 200 ok; }}
                    location /small/ {{ return 200 '{{\"self\": \"$uri\", \"request\": \"$request_id\", \"items\": {small}}}'; }}
                    location /huge/ {{ try_files /huge.json =404; }}
                }}
                server {{ listen {tls_address} ssl; ssl_certificate server.pem; ssl_certificate_key server.pem; root .; }}
            }}",
            temporary.concat()
        );
        let log = directory.join("access.log");
        fs::write(directory.join("nginx.conf"), config)?;
        fs::write(&log, "")?;
        let mut command = Command::new(program);
        command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(directory).stdin(Stdio::null());
        let server = Self { child: command.spawn().context("failed to start nginx")?, address, tls_address, log };
        let is_listening = (0..600).any(|_| {
            thread::sleep(Duration::from_millis(50));
            TcpStream::connect(address).is_ok()
        });
        ensure!(is_listening, "nginx did not listen on {address} within 30 s");
        Ok(server)
    }

    pub fn url(&self) -> String {
        format!("http://{}/", self.address)
    }

    /// Returns the URL of a file of 32 KB, with a self-signed certificate.
    pub fn tls_url(&self) -> String {
        format!("https://{}/large", self.tls_address)
    }

    /// Returns the result of `send`, and the number of requests that the server has answered in the meantime.
    pub fn count<T>(&self, send: impl FnOnce() -> Result<T>) -> Result<(T, u64)> {
        let before = self.logged_requests()?;
        Ok((send()?, self.logged_requests()? - before))
    }

    /// Returns the number of lines in the log, once it has stopped growing. nginx logs a request after it has sent the response.
    fn logged_requests(&self) -> Result<u64> {
        let mut bytes = None;
        loop {
            let current = fs::metadata(&self.log)?.len();
            if bytes.replace(current) == Some(current) {
                return Ok(current / ".\n".len() as u64);
            }
            thread::sleep(Duration::from_millis(300));
        }
    }

    /// Stops the process for some time.
    pub fn stall(&self, duration: Duration) -> Result<()> {
        let signal = |name: &str| Command::new("kill").args([name, &self.child.id().to_string()]).status();
        signal("-STOP")?;
        thread::sleep(duration);
        signal("-CONT")?;
        Ok(())
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns a list in JSON with about some bytes.
fn list_items(bytes: usize) -> String {
    let item = |id| serde_json::json!({"id": 100_000 + id, "name": format!("Item {id:06}"), "price": 9.5});
    serde_json::Value::from_iter((0..bytes / 47).map(item)).to_string()
}
