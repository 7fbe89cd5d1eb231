//! Errors of a watch. A command retries all of them, but waits only some time for new credentials.

use std::time::Duration;

use kube::{client::AuthError, runtime::watcher};
use tokio::time::Instant;

use crate::{error::CliError, output::print::warn};

/// Time for which a command waits for new credentials. In a pipeline, none will come.
const LOGIN_TIME: Duration = Duration::from_mins(2);

/// Errors of one watch.
pub(super) struct WatchErrors {
    /// Object that the command watches, such as `the run nightly`.
    subject: String,
    /// Command with which the user continues.
    command: String,
    expired_at: Option<Instant>,
    last_error_at: Instant,
}

impl WatchErrors {
    pub(super) fn new(subject: String, command: String) -> Self {
        Self { subject, command, expired_at: None, last_error_at: Instant::now() }
    }

    /// Records that the watch works.
    pub(super) const fn clear(&mut self) {
        self.expired_at = None;
    }

    /// Prints a warning.
    ///
    /// # Errors
    ///
    /// Returns an error if the credentials have been expired for [`LOGIN_TIME`].
    pub(super) fn record(&mut self, error: &watcher::Error) -> Result<(), CliError> {
        // A watch that works again has no event until its object changes.
        if std::mem::replace(&mut self.last_error_at, Instant::now()).elapsed() > LOGIN_TIME {
            self.clear();
        }
        if !has_expired(error) {
            warn(format_args!("warning: failed to watch {}; retrying: {error}", self.subject));
            return Ok(());
        }
        if self.expired_at.is_none() {
            warn(format_args!("warning: your credentials have expired; to continue, log in again: {error}"));
        }
        if self.expired_at.get_or_insert_with(Instant::now).elapsed() <= LOGIN_TIME {
            return Ok(());
        }
        Err(CliError::NotReady {
            problem: format!("your credentials have expired, which doesn't stop {}", self.subject),
            fix: format!("log in again, and then use {}", self.command),
        })
    }
}

/// Returns whether the API server rejects the credentials, or a credential plugin returns none.
fn has_expired(error: &watcher::Error) -> bool {
    use watcher::Error::{InitialListFailed, WatchError, WatchFailed, WatchStartFailed};
    match error {
        InitialListFailed(error) | WatchStartFailed(error) | WatchFailed(error) => match error {
            kube::Error::Api(status) => status.code == 401,
            kube::Error::Auth(_) => true,
            kube::Error::Service(cause) => cause.is::<AuthError>(),
            _ => false,
        },
        WatchError(status) => status.code == 401,
        watcher::Error::NoResourceVersion => false,
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::{fs, pin::pin};

    use futures::StreamExt;
    use serde_json::json;

    use super::*;
    use crate::{cluster::Cluster, commands::arguments::ClusterOptions};

    /// The plugin returns one token that has already expired, and then fails, so no request leaves the process.
    #[tokio::test]
    async fn failing_credential_plugin_ends_watch() {
        soak_tls::install_provider();
        let path = std::env::temp_dir().join(format!("kubeconfig-{:x}", fastrand::u64(..)));
        let (session, version) = (path.with_extension("session"), "client.authentication.k8s.io/v1beta1");
        let status = json!({"token": "old", "expirationTimestamp": "2020-01-01T00:00:00Z"});
        fs::write(&session, json!({"apiVersion": version, "kind": "ExecCredential", "status": status}).to_string())
            .unwrap();
        let config = json!({
            "clusters": [{"name": "c", "cluster": {"server": "http://127.0.0.1:1"}}], "current-context": "c",
            "users": [{"name": "u", "user": {"exec": {"apiVersion": version, "command": "cat", "args": [session]}}}],
            "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        });
        fs::write(&path, config.to_string()).unwrap();
        let options = ClusterOptions { kubeconfig: Some(path.clone()), context: None, namespace: None, user: None };
        let cluster = Cluster::connect(options).await.unwrap();
        [path, session].into_iter().try_for_each(fs::remove_file).unwrap();

        tokio::time::pause();
        let (mut runs, mut errors) =
            (pin!(cluster.watch_run("a")), WatchErrors::new("the run a".into(), "wait".into()));
        let start = Instant::now();
        while errors.record(&runs.next().await.unwrap().unwrap_err()).is_ok() {
            assert!(start.elapsed() < 2 * LOGIN_TIME, "the command retries without a limit");
        }
        assert!(start.elapsed() > LOGIN_TIME);
    }
}
