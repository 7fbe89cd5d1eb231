//! Load balancers, meshes, policies and sandboxes of managed clusters.

use super::*;

fn plan(workload: &Workload) -> (Value, TestPlan) {
    let Soak { spec, plan, .. } = Soak::new(workload, &TestOptions::default(), &test()).unwrap();
    Plan::parse(&spec).unwrap();
    (json!(spec), plan)
}

fn gaps(plan: &TestPlan) -> String {
    plan.left_out.iter().map(|it| it.describe() + &it.fix + "\n").collect()
}

#[test]
fn load_balancer_is_gap_but_needs_http_for_keep_alive() {
    let mut workload = shop();
    assert!(!gaps(&plan(&workload).1).contains("while pods are replaced"));
    workload.services[2].spec.as_mut().unwrap().type_ = Some("LoadBalancer".into());
    let (spec, plan) = plan(&workload);
    let gaps = gaps(&plan);
    assert!(
        gaps.contains("requests through Service web while pods are replaced") && gaps.contains("30 seconds"),
        "{gaps}"
    );
    assert!(!spec.to_string().contains("keepAlive"));
}

#[test]
fn mesh_has_one_gap_in_place_of_outages_and_counts() {
    let (spec, plan) = plan(&Workload { proxy: Some("ztunnel".into()), ..shop() });
    let text = spec.to_string();
    assert!(plan.has_proxy && plan.faults.contains(&"dead-connections".into()), "{plan:?}");
    assert!(!text.contains("outage") && !text.contains(r#""countTraffic":true"#), "{text}");
    assert_eq!(gaps(&plan).matches("the connections are those of the proxy ztunnel").count(), 1);
}

#[test]
fn proxy_of_database_keeps_outages() {
    let mut workload = shop();
    let proxy = json!({"name": "sql", "image": "registry.example/connectors/cloud-sql-proxy:2"});
    workload.pods.template.spec.as_mut().unwrap().containers.push(typed(proxy));
    let (_, plan) = plan(&workload);
    assert!(plan.has_proxy && plan.faults.contains(&"outage".into()));
}

#[test]
fn hint_has_rule_for_each_denied_direction() {
    let hint = |types: &[&str], proxy: Option<&str>| {
        let policy = json!({"metadata": {"name": "deny"}, "spec": {"podSelector": {}, "policyTypes": types}});
        let workload = Workload { network_policies: vec![typed(policy)], proxy: proxy.map(Into::into), ..shop() };
        plan(&workload).0["loads"][0]["connectionHint"].as_str().unwrap().to_owned()
    };
    let egress = hint(&["Egress"], None);
    let spec: Value = serde_yaml_ng::from_str(egress.split_once("this spec: ").unwrap().1).unwrap();
    let to_pods = json!({"to": [{"podSelector": shop().pods.selector}], "ports": [{"port": 9_000}]});
    assert!(
        spec["egress"][0] == to_pods && spec["egress"][1].to_string().contains("UDP") && !egress.contains("ingress"),
        "{egress}"
    );
    let both = hint(&["Ingress", "Egress"], Some("linkerd-proxy"));
    assert!(both.contains("its ingress") && both.contains("this spec") && !both.contains("9000"), "{both}");
}

#[test]
fn load_avoids_service_that_keeps_client_on_one_pod() {
    for (field, value) in [("sessionAffinity", "ClientIP"), ("internalTrafficPolicy", "Local")] {
        let mut workload = shop();
        let mut service = json!(workload.services[2]);
        service["spec"][field] = value.into();
        workload.services[2] = typed(service);
        let (spec, _) = plan(&workload);
        assert!(
            spec["loads"][0]["http"]["requests"][0]["url"].as_str().unwrap().starts_with("http://soak-shop:81/"),
            "{field}"
        );
        assert_eq!(spec["setup"][0]["resource"]["manifest"]["spec"].get(field), None);
    }
}

#[test]
fn sandbox_is_tested_without_network_and_inspector() {
    let mut workload = shop();
    workload.pods.template.spec.as_mut().unwrap().runtime_class_name = Some("gvisor".into());
    workload.exclude_sandbox();
    let (spec, plan) = plan(&workload);
    assert!(!spec.to_string().contains("podLeaks") && !plan.faults.contains(&"stall".into()));
    let gaps = gaps(&plan);
    assert!(
        gaps.contains("the network faults (because the pods run in gVisor") && !gaps.contains("administrator"),
        "{gaps}"
    );
}

#[test]
fn script_leaves_its_user_to_cluster_that_assigns_one() {
    let (spec, _) = plan(&Workload { assigns_users: true, ..with_script(Tool::K6, "load.js") });
    assert_eq!(spec["loads"][0]["template"]["spec"]["securityContext"], json!({"runAsNonRoot": true}));
}
