//! Waits until a cluster is healthy.

use std::{
    net::ToSocketAddrs,
    thread::sleep,
    time::{Duration, Instant},
};

use serde_json::{Map, Value, json};

use crate::etcd::{Etcd, RequestError, Status};

const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// State of a healthy cluster.
#[derive(Debug, PartialEq, Eq)]
pub struct Healthy {
    /// Number of members.
    pub members: usize,
    /// Raft term.
    pub term: u64,
    /// Index of the leader's endpoint.
    pub leader: usize,
}

/// Returns outputs with the names and IP addresses of the leader and two followers, and with the `addresses` of all members. With
/// `proxy_suffix`, the outputs have the IP address of each member's proxy, too.
pub fn member_outputs(etcd: &Etcd, leader: usize, proxy_suffix: Option<&str>) -> Map<String, Value> {
    let others = (0..etcd.endpoints.len()).filter(|endpoint| *endpoint != leader);
    let mut outputs = Map::new();
    for (role, endpoint) in ["leader", "follower", "secondFollower"].iter().zip([leader].into_iter().chain(others)) {
        let host = host_and_port(&etcd.endpoints[endpoint]);
        let name = host.split(['.', ':']).next().unwrap_or_default();
        outputs.insert((*role).to_owned(), json!(name));
        let mut add_address = |output: &str, host: &str| {
            if let Some(address) = resolve(host) {
                outputs.insert(format!("{role}{output}"), json!(address));
            }
        };
        add_address("Address", host);
        if let Some(suffix) = proxy_suffix {
            add_address("ProxyAddress", &format!("{name}{suffix}:80"));
        }
    }
    let addresses: Option<Vec<String>> = etcd.endpoints.iter().map(|it| resolve(host_and_port(it))).collect();
    outputs.extend(addresses.map(|all| ("addresses".to_owned(), json!(all.join(",")))));
    outputs
}

fn resolve(host: &str) -> Option<String> {
    Some(host.to_socket_addrs().ok()?.next()?.ip().to_string())
}

fn host_and_port(address: &str) -> &str {
    address.split_once("://").map_or(address, |(_, host)| host)
}

/// Waits until all members respond to linearizable reads, they agree on the leader and the term, and the cluster has the
/// given number of voting members.
///
/// # Errors
/// Returns the failed condition if the cluster is not healthy at the deadline.
pub fn wait(etcd: &Etcd, members: usize, deadline: Instant) -> Result<Healthy, String> {
    loop {
        match check(etcd, members) {
            Err(message) if Instant::now() >= deadline => return Err(message),
            Err(_) => sleep(CHECK_INTERVAL),
            healthy => return healthy,
        }
    }
}

fn check(etcd: &Etcd, members: usize) -> Result<Healthy, String> {
    let describe = |endpoint: usize, error: &RequestError| format!("{}: {error}", etcd.endpoints[endpoint]);
    let mut statuses = Vec::new();
    for endpoint in 0..etcd.endpoints.len() {
        statuses.push(etcd.status(endpoint).map_err(|error| describe(endpoint, &error))?);
        etcd.linearizable_read(endpoint).map_err(|error| describe(endpoint, &error))?;
    }
    let voting_members = etcd.voting_members(0).map_err(|error| describe(0, &error))?;
    evaluate(&statuses, voting_members, members)
}

fn evaluate(statuses: &[Status], voting_members: usize, members: usize) -> Result<Healthy, String> {
    let mut ids: Vec<_> = statuses.iter().map(|status| status.member).collect();
    ids.sort_unstable();
    ids.dedup();
    if ids.len() != members {
        return Err(format!("{} members responded instead of {members}", ids.len()));
    }
    if voting_members != members {
        return Err(format!("the cluster has {voting_members} voting members instead of {members}"));
    }
    let Some(first) = statuses.first() else { return Err("at least one endpoint is required".into()) };
    if first.leader == 0 {
        return Err("the cluster has no leader".into());
    }
    if let Some(other) = statuses.iter().find(|other| (other.leader, other.term) != (first.leader, first.term)) {
        let (leader, term) = (first.leader, first.term);
        return Err(format!(
            "the members do not agree on the leader: {leader:x} in term {term}, and {:x} in term {}",
            other.leader, other.term
        ));
    }
    let Some(leader) = statuses.iter().position(Status::is_leader) else {
        return Err("the leader did not respond".into());
    };
    Ok(Healthy { members, term: first.term, leader })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(member: u64, leader: u64, term: u64) -> Status {
        Status { leader, term, member, applied_index: 9 }
    }

    #[test]
    fn cluster_is_healthy_when_all_members_agree_on_leader() {
        let statuses = [status(1, 2, 7), status(2, 2, 7), status(3, 2, 7)];
        assert_eq!(evaluate(&statuses, 3, 3), Ok(Healthy { members: 3, term: 7, leader: 1 }));
    }

    #[test]
    fn outputs_have_names_and_addresses_of_members() {
        let endpoints = ["127.0.0.1:1", "127.0.0.2:2", "127.0.0.3:3"].map(str::to_owned);
        let outputs = member_outputs(&Etcd::new(&endpoints, Duration::from_secs(1)), 1, None);
        assert_eq!(
            (&outputs["leaderAddress"], &outputs["followerAddress"]),
            (&json!("127.0.0.2"), &json!("127.0.0.1"))
        );
        assert_eq!(outputs["secondFollowerAddress"], "127.0.0.3");
        assert_eq!(outputs["addresses"], "127.0.0.1,127.0.0.2,127.0.0.3");
        let unresolvable = Etcd::new(&["etcd-1.no-such-host.invalid".to_owned()], Duration::from_secs(1));
        assert_eq!(
            member_outputs(&unresolvable, 0, Some(".invalid")),
            Map::from_iter([("leader".to_owned(), json!("etcd-1"))]),
            "an unresolvable host has no address"
        );
    }

    #[test]
    fn error_names_failed_condition() {
        let healthy = [status(1, 2, 7), status(2, 2, 7), status(3, 2, 7)];
        let cases = [
            (vec![status(1, 0, 7); 1], 1, 1, "has no leader"),
            (vec![status(1, 2, 7), status(2, 2, 8), status(3, 2, 7)], 3, 3, "do not agree"),
            (vec![status(1, 2, 7), status(1, 2, 7), status(3, 2, 7)], 3, 3, "2 members responded"),
            (healthy.to_vec(), 4, 3, "4 voting members"),
            (vec![], 0, 0, "at least one endpoint"),
        ];
        for (statuses, voting_members, members, expected) in cases {
            let error = evaluate(&statuses, voting_members, members).expect_err(expected);
            assert!(error.contains(expected), "{error}");
        }
    }
}
