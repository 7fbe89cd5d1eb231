//! Manifests that the chart and `deploy/` render. `cargo xtask test unit` builds helm and kubectl for these tests.

use std::{
    collections::BTreeSet,
    env,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use serde_json::{Value, json};

use soak_fixtures::pod_security::violations;

/// Returns a path in the checkout.
fn checkout(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// Returns the program that a variable names.
fn program(variable: &str) -> Command {
    Command::new(env::var_os(variable).unwrap_or_else(|| panic!("{variable} is not set: run `cargo xtask test unit`")))
}

/// Renders the chart.
fn template(release: &str, arguments: &[&str]) -> Output {
    let mut helm = program("SOAK_TEST_HELM");
    helm.args(["template", release]).arg(checkout("charts/soak-operator")).args(["--namespace", "soak-system"]);
    helm.args(arguments).output().unwrap()
}

/// Returns the objects that the chart renders.
fn render(release: &str, arguments: &[&str]) -> Vec<Value> {
    objects(&succeeded("helm template", &template(release, arguments)))
}

fn objects(text: &str) -> Vec<Value> {
    text.split("\n---\n")
        .map(|part| serde_yaml_ng::from_str(part).unwrap_or_else(|error| panic!("{error}: {part}")))
        .filter(|object: &Value| !object.is_null())
        .collect()
}

fn succeeded(what: &str, output: &Output) -> String {
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{what} failed with {}:\n{out}{err}", output.status);
    out.into_owned()
}

fn of_kind<'a>(objects: &'a [Value], kind: &str) -> Vec<&'a Value> {
    objects.iter().filter(|object| object["kind"] == kind).collect()
}

/// Returns the only object of this kind.
fn one<'a>(objects: &'a [Value], kind: &str) -> &'a Value {
    let found = of_kind(objects, kind);
    assert_eq!(found.len(), 1, "{kind}: {found:#?}");
    found[0]
}

/// Returns the value of an environment variable of the operator.
fn variable<'a>(deployment: &'a Value, name: &str) -> Option<&'a Value> {
    let variables = deployment["spec"]["template"]["spec"]["containers"][0]["env"].as_array().unwrap();
    variables.iter().find(|it| it["name"] == name).map(|it| &it["value"])
}

#[test]
fn chart_values_keep_delete_or_omit_crds_and_policy() {
    let count = |arguments: &[&str]| {
        let objects = render("soak-operator", &[arguments, &["--set=gitops.rejectTTL=false"]].concat());
        let crds = of_kind(&objects, "CustomResourceDefinition").len();
        let policies =
            objects.iter().filter(|it| it["kind"].as_str().unwrap().starts_with("ValidatingAdmission")).count();
        let kept =
            objects.iter().filter(|it| it["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep").count();
        (crds, policies, kept)
    };
    let (crds, policies) = (soak_manifests::crds().len(), soak_manifests::admission().len());
    let kept = count(&[]);
    assert_eq!(kept, (crds, policies, crds + policies));
    assert_eq!(count(&["--set=crds.keep=false"]), (crds, policies, 0));
    assert_eq!(count(&["--set=crds.install=false"]), (0, 0, 0));
}

/// Tools that apply the output of `helm template` don't know hooks: they would abort all runs at once.
#[test]
fn helm_template_omits_uninstall_hook() {
    let objects = render("soak-operator", &[]);
    assert!(of_kind(&objects, "Job").is_empty());
}

#[test]
fn operator_gets_names_of_pull_secrets_for_helpers() {
    let objects = render("soak-operator", &["--set=helperImagePullSecrets[0].name=a,helperImagePullSecrets[1].name=b"]);
    let variables = &one(&objects, "Deployment")["spec"]["template"]["spec"]["containers"][0]["env"];
    assert!(variables.as_array().unwrap().contains(&json!({"name": "SOAK_HELPER_IMAGE_PULL_SECRETS", "value": "a,b"})));
}

#[test]
fn several_replicas_require_leader_election() {
    let output = template("soak-operator", &["--set=replicaCount=2,leaderElection.enabled=false"]);
    let message = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && message.contains("replicaCount must be at most 1"), "{message}");
}

/// With server-side apply, the server rejects a change to `Recreate`.
#[test]
fn disabled_leader_election_keeps_update_strategy() {
    let objects = render("soak-operator", &["--set=leaderElection.enabled=false"]);
    let expected = json!({"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}});
    assert_eq!(one(&objects, "Deployment")["spec"]["strategy"], expected);
}

#[test]
fn long_release_name_renders_valid_names() {
    let objects = render(&"r".repeat(53), &["--set=nodeHelper.enabled=true,replicaCount=2"]);
    for object in objects.iter().filter(|it| !it["kind"].as_str().unwrap().contains("Role")) {
        let name = object["metadata"]["name"].as_str().unwrap();
        assert!(name.len() <= 63, "{}: {name}", object["kind"]);
    }
}

#[test]
fn disabled_rbac_renders_no_roles() {
    let objects = render("soak-operator", &["--set=rbac.create=false,nodeHelper.enabled=true"]);
    let roles: Vec<&Value> = objects.iter().filter(|it| it["kind"].as_str().unwrap().contains("Role")).collect();
    assert!(roles.is_empty(), "{roles:#?}");
}

#[test]
fn results_values_set_allowed_urls_and_volume() {
    let objects = render("soak-operator", &[]);
    let deployment = one(&objects, "Deployment");
    assert_eq!(variable(deployment, "SOAK_WATCH_NAMESPACE"), None);
    assert_eq!(variable(deployment, "SOAK_RESULTS_VOLUME_PATH"), None);
    assert!(deployment["spec"]["template"]["spec"]["volumes"].is_null());
    let values = [
        "--set=results.allowedURLs={s3://soak/nightly,gs://other}",
        "--set=results.volume.persistentVolumeClaim.claimName=soak-results",
        "--set=extraEnvFrom[0].secretRef.name=proxy",
    ];
    let objects = render("soak-operator", &values);
    let deployment = one(&objects, "Deployment");
    assert_eq!(variable(deployment, "SOAK_RESULTS_ALLOWED_URLS"), Some(&json!("s3://soak/nightly,gs://other")));
    assert_eq!(variable(deployment, "SOAK_RESULTS_VOLUME_PATH"), Some(&json!("/var/lib/soak-results")));
    let pod = &deployment["spec"]["template"]["spec"];
    assert_eq!(pod["volumes"], json!([{"name": "results", "persistentVolumeClaim": {"claimName": "soak-results"}}]));
    assert_eq!(pod["containers"][0]["volumeMounts"][0]["mountPath"], "/var/lib/soak-results");
    assert_eq!(pod["containers"][0]["envFrom"], json!([{"secretRef": {"name": "proxy"}}]));
    assert_eq!(pod["securityContext"]["fsGroup"], 65_532);
}

/// Returns the verbs and resources that the operator's service account gets in a namespace, or in all namespaces if it is empty.
fn permissions(objects: &[Value], namespace: &str) -> Vec<String> {
    let kind = if namespace.is_empty() { "ClusterRoleBinding" } else { "RoleBinding" };
    let bound =
        of_kind(objects, kind).into_iter().filter(|it| it["metadata"]["namespace"].as_str().unwrap_or("") == namespace);
    let rules = bound.map(|binding| &binding["roleRef"]).flat_map(|role| {
        let named = |it: &&Value| it["kind"] == role["kind"] && it["metadata"]["name"] == role["name"];
        objects.iter().find(named).unwrap()["rules"].as_array().unwrap()
    });
    let words =
        |value: &Value| value.as_array().unwrap().iter().map(|it| it.as_str().unwrap().to_owned()).collect::<Vec<_>>();
    rules
        .flat_map(|rule| {
            words(&rule["resources"]).into_iter().map(move |of| format!("{} {of}", words(&rule["verbs"]).join(",")))
        })
        .collect()
}

#[test]
fn operator_has_permissions_only_in_tenant_namespaces() {
    let has = |arguments: &[&str], namespace: &str, permission: &str| {
        permissions(&render("soak-operator", arguments), namespace).iter().any(|it| it == permission)
    };
    let (act, records) = ("get,impersonate serviceaccounts", "create,get,list,delete configmaps");
    for permission in [act, records] {
        assert!(!has(&[], "", permission), "{permission} in all namespaces by default");
        assert!(has(&["--set=rbac.tenantNamespaces={a,b}"], "b", permission));
        assert!(!has(&["--set=rbac.tenantNamespaces={a,b}"], "", permission));
        assert!(has(&["--set=rbac.tenantNamespaces={*}"], "", permission));
    }
}

#[test]
fn watched_namespace_limits_permissions() {
    let objects = render("soak-operator", &["--set=watchNamespace=team"]);
    assert_eq!(permissions(&objects, ""), ["get customresourcedefinitions", "get namespaces", "get endpointslices"]);
    let granted = permissions(&objects, "team");
    for permission in ["get,list,watch pods", "get,impersonate serviceaccounts", "patch,update soakruns/status"] {
        assert!(granted.iter().any(|it| it == permission), "{permission}: {granted:#?}");
    }
}

#[test]
fn rendered_pods_meet_restricted_standard() {
    let values = ["--set=results.volume.emptyDir.sizeLimit=1Gi,nodeHelper.enabled=true,replicaCount=2"];
    for objects in [render("soak-operator", &[]), render("soak-operator", &values), kustomize(&checkout("deploy"))] {
        assert_eq!(violations(&one(&objects, "Deployment")["spec"]["template"]["spec"]), [] as [String; 0]);
    }
}

#[test]
fn network_policy_denies_networks_that_operator_denies() {
    // The policy for metrics has no egress rules.
    let egress = |objects: &[Value]| -> Vec<Value> {
        of_kind(objects, "NetworkPolicy")
            .iter()
            .map(|it| it["spec"]["egress"].clone())
            .filter(|it| !it.is_null())
            .collect()
    };
    assert!(egress(&render("soak-operator", &[])).is_empty());
    let values = [
        "--set=networks.policy=true,networks.denied={10.0.0.0/8,fd00::/8},networks.allowed={10.1.0.0/16}",
        "--set=networks.egress[0].ports[0].port=6443",
    ];
    let objects = render("soak-operator", &values);
    let deployment = one(&objects, "Deployment");
    assert_eq!(variable(deployment, "SOAK_DENIED_NETWORKS"), Some(&json!("10.0.0.0/8,fd00::/8")));
    assert_eq!(variable(deployment, "SOAK_ALLOWED_NETWORKS"), Some(&json!("10.1.0.0/16")));
    let rules = &egress(&objects)[0];
    let blocks: Vec<&Value> = rules.as_array().unwrap().iter().map(|rule| &rule["to"][0]["ipBlock"]).collect();
    assert_eq!((blocks.len(), &blocks[3]["cidr"]), (5, &json!("10.1.0.0/16")));
    assert_eq!(rules[4]["ports"][0]["port"], 6443);
    let networks = soak_net::networks::Networks::default();
    for (block, denied) in [(blocks[1], "10.0.0.0/8"), (blocks[2], "fd00::/8")] {
        let (except, denied) = (block["except"].as_array().unwrap(), json!(denied));
        assert!(except.contains(&denied), "{block}");
        for network in except.iter().filter(|network| **network != denied) {
            let address = network.as_str().unwrap().split('/').next().unwrap().parse().unwrap();
            assert!(!networks.allows(address), "{network}");
        }
    }
}

#[test]
fn openshift_chooses_user_and_groups() {
    let values = ["--set=results.volume.emptyDir.sizeLimit=1Gi", "--api-versions=security.openshift.io/v1"];
    let objects = render("soak-operator", &values);
    let expected = json!({"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}});
    assert_eq!(one(&objects, "Deployment")["spec"]["template"]["spec"]["securityContext"], expected);
}

#[test]
fn network_policy_admits_only_configured_peers_to_metrics() {
    let rules = |arguments: &[&str]| one(&render("soak-operator", arguments), "NetworkPolicy")["spec"].clone();
    let spec = rules(&[]);
    assert_eq!(spec["ingress"].as_array().unwrap().len(), 1);
    assert_eq!(spec["ingress"][0]["ports"], json!([{"port": "metrics"}]));
    assert_eq!(spec["ingress"][0]["from"].as_array().unwrap().len(), 1);
    // An empty list of peers in a rule would admit all of them.
    assert!(rules(&["--set-json=metrics.networkPolicy.from=[]"])["ingress"].is_null());
}

#[test]
fn manifests_in_deploy_match_chart() {
    let mut command = Command::new("sh");
    command.arg(checkout("deploy/generate.sh")).arg("--check").env("HELM", program("SOAK_TEST_HELM").get_program());
    succeeded("deploy/generate.sh --check", &command.output().unwrap());
}

/// Returns the objects that Kustomize builds from a directory.
fn kustomize(directory: &Path) -> Vec<Value> {
    let output = program("SOAK_TEST_KUBECTL").arg("kustomize").arg(directory).output().unwrap();
    objects(&succeeded("kubectl kustomize", &output))
}

/// `kubectl delete -k deploy` must not delete all runs together with their CRD.
#[test]
fn kustomize_builds_crds_separately() {
    let operator = kustomize(&checkout("deploy"));
    for kind in ["Namespace", "Deployment", "Service"] {
        one(&operator, kind);
    }
    assert!(of_kind(&operator, "CustomResourceDefinition").is_empty());
    let crds = kustomize(&checkout("deploy/crds"));
    assert_eq!(of_kind(&crds, "CustomResourceDefinition").len(), soak_manifests::crds().len());
    assert_eq!(crds.len(), soak_manifests::crds().len() + soak_manifests::admission().len());
}

#[test]
fn kustomize_images_change_every_image() {
    let overlay = Path::new(env!("CARGO_TARGET_TMPDIR")).join("overlay");
    std::fs::create_dir_all(&overlay).unwrap();
    // The link of an earlier test run can point to another checkout.
    std::fs::remove_file(overlay.join("base")).ok();
    std::os::unix::fs::symlink(checkout("deploy"), overlay.join("base")).unwrap();
    let text =
        "resources: [base]\nimages: [{name: localhost/soak-operator, newName: registry.example/soak, newTag: '1.2'}]\n";
    std::fs::write(overlay.join("kustomization.yaml"), text).unwrap();
    let objects = kustomize(&overlay);
    let deployment = one(&objects, "Deployment").to_string();
    assert!(deployment.contains("registry.example/soak:1.2") && !deployment.contains("localhost/"), "{deployment}");
}

#[test]
fn chart_installs_alerts_dashboards_and_tracing_only_on_request() {
    assert!(
        render("soak", &[])
            .iter()
            .all(|it| it["kind"] != "PrometheusRule" && !it.to_string().contains("--otlp-endpoint"))
    );
    let values = "metrics.prometheusRule.enabled=true,metrics.prometheusRule.runbookURL=https://wiki.example/soak,\
        metrics.dashboards.enabled=true,tracing.endpoint=http://collector:4318";
    let objects = render("soak", &["--set", values]);
    let rules =
        include_str!("../../dashboards/alerts.yaml").replace("docs/troubleshooting.md", "https://wiki.example/soak");
    assert_eq!(one(&objects, "PrometheusRule")["spec"], serde_yaml_ng::from_str::<Value>(&rules).unwrap());
    let maps = objects.iter().filter(|object| object["metadata"]["labels"]["grafana_dashboard"] == "1");
    let dashboards = maps.flat_map(|map| map["data"].as_object().unwrap().values());
    let ids: Vec<Value> =
        dashboards.map(|it| serde_json::from_str::<Value>(it.as_str().unwrap()).unwrap()["uid"].take()).collect();
    assert_eq!(ids, ["soak-nights", "soak-operator", "soak-run"]);
    assert!(one(&objects, "Deployment").to_string().contains("--otlp-endpoint=http://collector:4318"));
}

#[test]
fn administrators_can_add_volumes_security_contexts_and_uninstall_hook() {
    let values = [
        "--set-json=extraVolumes=[{\"name\":\"ca\",\"configMap\":{\"name\":\"ca\"}}]",
        "--set-json=extraVolumeMounts=[{\"name\":\"ca\",\"mountPath\":\"/ca\"}]",
        "--set=results.volume.emptyDir.medium=Memory,podSecurityContext.fsGroup=7,securityContext.readOnlyRootFilesystem=false",
        "--set=gitops.uninstallHook=true",
        "--kube-version=1.30.0",
    ];
    let rendered = render("soak", &values);
    let pod = &one(&rendered, "Deployment")["spec"]["template"]["spec"];
    let container = &pod["containers"][0];
    for list in [&pod["volumes"], &container["volumeMounts"]] {
        assert_eq!([&list[0]["name"], &list[1]["name"]], ["results", "ca"]);
    }
    assert!(pod["securityContext"]["fsGroup"] == 7 && pod["securityContext"]["runAsNonRoot"] == true);
    let context = &container["securityContext"];
    assert!(context["readOnlyRootFilesystem"] == false && context["allowPrivilegeEscalation"] == false);
    assert_eq!(one(&rendered, "Job")["metadata"]["annotations"]["helm.sh/hook"], "pre-delete");
}

#[test]
fn role_for_tests_is_optional_and_has_exactly_what_tests_need() {
    let role = |value: &str| {
        let objects = render("soak", &["--set=crds.install=false", value]);
        of_kind(&objects, "ClusterRole").into_iter().find(|it| it["metadata"]["name"] == "soak-test").cloned()
    };
    assert_eq!(role("--set=rbac.tenantNamespaces={shop}"), None);
    let mut granted = BTreeSet::new();
    for rule in role("--set=rbac.testAccounts=true").unwrap()["rules"].as_array().unwrap() {
        let [groups, resources, verbs] = ["apiGroups", "resources", "verbs"]
            .map(|field| serde_json::from_value::<Vec<String>>(rule[field].clone()).unwrap());
        for resource in resources {
            granted.extend(verbs.iter().map(|verb| format!("{verb} {} {resource}", groups[0])));
        }
    }
    let mut needed = BTreeSet::new();
    for requirement in soak_plan::permissions::for_test().known {
        let group = requirement.api_version.rsplit_once('/').map_or("", |(group, _)| group);
        let plural = format!(
            "{}s",
            requirement
                .kind
                .to_lowercase()
                .replace("policy", "policie")
                .replace("ingress", "ingresse")
                .replace("podmetrics", "pod")
        );
        let resource = format!("{plural}/{}", requirement.subresource);
        needed
            .extend(requirement.verbs.iter().map(|verb| format!("{verb} {group} {}", resource.trim_end_matches('/'))));
    }
    assert_eq!(granted, needed);
}
