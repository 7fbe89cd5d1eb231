//! Leader election. Only one replica reconciles objects. For a short time, two replicas can consider themselves the
//! leader, so each status write has a precondition as well.

use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use kube::{Api, Client};
use kube_lease_manager::{LeaseManager, LeaseManagerBuilder, LeaseManagerError};
use tokio::{sync::watch, task::JoinHandle, time::timeout};
use tracing::info;

use soak_api::names;

/// Duration of the leader lease. Another replica can replace a crashed leader after this time.
const LEASE_SECONDS: u64 = 15;
/// Time before the end of the lease at which it is renewed.
const GRACE_SECONDS: u64 = 5;
/// Interval at which a waiting replica checks whether the lease was released.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum time to release the lease during the shutdown.
const RESIGN_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the name of the Lease that the operators of one watched namespace, or of all namespaces, share. Operators that watch
/// different namespaces don't exclude each other.
fn lease_name(watched: Option<&str>) -> String {
    let name = names::OPERATOR_FIELD_MANAGER;
    watched.map_or_else(|| name.to_owned(), |watched| format!("{name}-{watched}"))
}

/// Leader lease that this replica holds.
pub struct Leadership {
    leading: watch::Receiver<bool>,
    task: JoinHandle<Result<LeaseManager, LeaseManagerError>>,
}

impl Leadership {
    /// Waits until this replica holds the leader lease.
    pub async fn acquire(
        client: Client,
        namespace: &str,
        watched: Option<&str>,
        identity: &str,
    ) -> Result<Self, LeaseManagerError> {
        let lease = lease_name(watched);
        info!(namespace, lease, identity, "waiting for the leader lease");
        let leases: Api<Lease> = Api::namespaced(client.clone(), namespace);
        let mut leader = String::new();
        loop {
            let manager = LeaseManagerBuilder::new(client.clone(), &lease)
                .with_namespace(namespace)
                .with_identity(identity)
                .with_duration(LEASE_SECONDS)
                .with_grace(GRACE_SECONDS)
                .build()
                .await?;
            let (mut leading, task) = manager.watch().await;
            let won = async {
                // A closed channel means that the task of the lease has finished. `wait_until_lost` then returns
                // immediately.
                let _ = leading.wait_for(|leading| *leading).await;
            };
            let won = tokio::select! {
                () = won => true,
                () = wait_until_released(&leases, &lease, &mut leader) => false,
            };
            if won {
                info!(namespace, lease, identity, "acquired the leader lease");
                return Ok(Self { leading, task });
            }
            // The manager sleeps until the lease that it has read expires. A new manager reads the lease again.
            task.abort();
        }
    }

    /// Waits until this replica no longer holds the leader lease.
    pub fn wait_until_lost(&self) -> impl Future<Output = ()> + Send + 'static {
        let mut leading = self.leading.clone();
        async move {
            let _ = leading.wait_for(|leading| !*leading).await;
        }
    }

    /// Releases the lease, so that another replica can acquire it immediately.
    pub async fn resign(self) {
        drop(self.leading);
        let _ = timeout(RESIGN_TIMEOUT, self.task).await;
    }
}

/// Waits until the lease has no holder. Logs each new holder once.
async fn wait_until_released(leases: &Api<Lease>, name: &str, leader: &mut String) {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let Ok(Some(lease)) = leases.get_opt(name).await else { continue };
        let holder = lease.spec.and_then(|spec| spec.holder_identity).unwrap_or_default();
        if holder.is_empty() {
            return;
        }
        if holder != *leader {
            info!(lease = name, leader = holder, "another replica is the leader; this replica is on standby");
            *leader = holder;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operators_of_different_namespaces_have_different_leases() {
        assert_eq!(lease_name(None), "soak-operator");
        assert_eq!(lease_name(Some("team-a")), "soak-operator-team-a");
    }
}
