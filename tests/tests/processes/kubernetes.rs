//! The shipped Kubernetes resources: good by Kubernetes' own schemas, and of one mind with the program.

mod secured;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use ticketrail_tests::cluster::Program;
use ticketrail_tls::{CLUSTER_NAME, NODE_NAME};

use crate::examples::run;
use crate::python::environment;

/// The first version in which all that is used is stable, and the newest whose schemas are there.
const VERSIONS: [&str; 2] = ["1.31", "1.35"];
const LOAD: &str =
    "import json, sys, yaml; print(json.dumps(list(yaml.safe_load_all(open(sys.argv[1])))))";

#[tokio::test]
#[ignore = "needs Python"]
async fn the_kubernetes_resources_fit_the_schemas_and_the_program() {
    let python = environment("kubernetes", "tests/python/kubernetes.txt");
    let file = shipped();
    for version in VERSIONS {
        fits(&python, version, &file).unwrap();
    }
    a_mistake_is_found(&python, &file);
    let resources = load(&python, &file);
    names_and_ports_agree(&resources);
    the_program_takes_the_environment(&resources);

    checked_overlay(&python, file.parent().unwrap());
    let secure = checked_overlay(&python, &file.with_file_name("../kubernetes-secure"));
    secured::only_the_administrator_gets_in(&secure).await;
}

/// Renders an overlay that has TLS, and checks its resources.
fn checked_overlay(python: &Path, directory: &Path) -> Vec<Value> {
    let with_tls = kustomized(python, directory);
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("with-tls.yaml");
    // The schemas of cert-manager are not here. JSON is YAML.
    let known = with_tls.iter();
    let known = known.filter(|one| one["apiVersion"] != "cert-manager.io/v1");
    let known: Vec<String> = known.map(Value::to_string).collect();
    fs::write(&file, known.join("\n---\n")).unwrap();
    fits(python, VERSIONS[0], &file).unwrap();
    names_and_ports_agree(&with_tls);
    the_nodes_get_their_certificate(&with_tls);
    with_tls
}

fn shipped() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/kubernetes/ticketrail.yaml")
}

/// The documents of a file of YAML.
fn load(python: &Path, file: &Path) -> Vec<Value> {
    let mut load = Command::new(python);
    let loaded = run(load.args(["-c", LOAD]).arg(file)).unwrap();
    serde_json::from_slice(&loaded.stdout).unwrap()
}

/// What `kubectl kustomize` makes of a directory.
fn kustomized(python: &Path, directory: &Path) -> Vec<Value> {
    let beside = |name: &str| match directory.join(name) {
        base if base.is_dir() => kustomized(python, &base),
        file => load(python, &file),
    };
    let kustomization = beside("kustomization.yaml").remove(0);
    let files = kustomization["resources"].as_array().unwrap().iter();
    let mut resources: Vec<Value> = files
        .flat_map(|name| beside(name.as_str().unwrap()))
        .collect();
    for patch in kustomization["patches"].as_array().unwrap() {
        let target = &patch["target"];
        let is_target = |one: &&mut Value| {
            one["kind"] == target["kind"] && one["metadata"]["name"] == target["name"]
        };
        let resource = resources.iter_mut().find(is_target).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), patch["patch"].as_str().unwrap()).unwrap();
        for step in load(python, file.path())[0].as_array().unwrap() {
            let (parent, key) = step["path"].as_str().unwrap().rsplit_once('/').unwrap();
            let (parent, value) = (resource.pointer_mut(parent).unwrap(), step["value"].clone());
            match key {
                "-" => parent.as_array_mut().unwrap().push(value),
                key => {
                    // An `add` would drop what ticketrail.yaml has there.
                    assert_eq!(parent[key].is_null(), step["op"] == "add", "{step}");
                    parent[key] = value;
                }
            }
        }
    }
    resources
}

/// From the CA through the Secret and its folder to the variables that the program reads.
fn the_nodes_get_their_certificate(resources: &[Value]) {
    let issuer = |certificate: &Value| {
        let name = certificate["issuerRef"]["name"].as_str().unwrap();
        &the(resources, "Issuer", name)["spec"]
    };
    let certificate = &the(resources, "Certificate", "ticketrail")["spec"];
    let ca = &the(resources, "Certificate", "ticketrail-ca")["spec"];
    assert_eq!(issuer(certificate)["ca"]["secretName"], ca["secretName"]);
    assert!(issuer(ca)["selfSigned"].is_object());
    let names = certificate["dnsNames"].as_array().unwrap();
    for name in [CLUSTER_NAME, NODE_NAME] {
        assert!(names.contains(&name.into()), "{name}");
    }

    let pod = &the(resources, "StatefulSet", "ticketrail")["spec"]["template"]["spec"];
    let (volume, mount) = (&pod["volumes"][0], &container(resources)["volumeMounts"][1]);
    assert_eq!(volume["secret"]["secretName"], certificate["secretName"]);
    assert_eq!(volume["name"], mount["name"]);
    assert!(mount["subPath"].is_null(), "it would never be updated");
    let mut help = Command::new(Program::Product.path());
    let help = run(help.args(["serve", "--help"])).unwrap().stdout;
    let help = String::from_utf8(help).unwrap();
    let variables = container(resources)["env"].as_array().unwrap();
    let folder = mount["mountPath"].as_str().unwrap();
    for (name, value) in [
        ("TICKETRAIL_TLS_CERTIFICATE", format!("{folder}/tls.crt")),
        ("TICKETRAIL_TLS_KEY", format!("{folder}/tls.key")),
        ("TICKETRAIL_TLS_CA", format!("{folder}/ca.crt")),
        ("TICKETRAIL_TLS_REQUIRE", "true".to_owned()),
    ] {
        let variable = variables.iter().find(|one| one["name"] == name).unwrap();
        assert_eq!(variable["value"], value);
        assert!(help.contains(name), "`serve` does not read {name}");
    }
}

/// Nothing unknown, nothing of a wrong kind.
fn fits(python: &Path, version: &str, file: &Path) -> Result<(), String> {
    let mut validate = Command::new(python.with_file_name("kubernetes-validate"));
    validate.args(["--strict", "-k", version]).arg(file);
    run(&mut validate).map(drop)
}

fn a_mistake_is_found(python: &Path, file: &Path) {
    let folder = tempfile::tempdir().unwrap();
    let wrong = folder.path().join("wrong.yaml");
    let text = fs::read_to_string(file).unwrap();
    for (right, mistake) in [
        ("  replicas: 3\n", "  replicas: three\n"),
        ("readinessProbe:", "readynessProbe:"),
    ] {
        assert!(text.contains(right));
        fs::write(&wrong, text.replace(right, mistake)).unwrap();
        fits(python, VERSIONS[0], &wrong).unwrap_err();
    }
}

fn the<'a>(resources: &'a [Value], kind: &str, name: &str) -> &'a Value {
    let found = resources
        .iter()
        .find(|one| one["kind"] == kind && one["metadata"]["name"] == name);
    found.unwrap_or_else(|| panic!("no {kind} `{name}`"))
}

/// What one resource says of another, which no schema knows.
fn names_and_ports_agree(resources: &[Value]) {
    let set = &the(resources, "StatefulSet", "ticketrail")["spec"];
    let labels = &set["template"]["metadata"]["labels"];
    assert_eq!(&set["selector"]["matchLabels"], labels);
    let nodes = the(resources, "Service", set["serviceName"].as_str().unwrap());
    assert_eq!(nodes["spec"]["clusterIP"], "None");
    assert_eq!(nodes["spec"]["publishNotReadyAddresses"], true);
    let budget = the(resources, "PodDisruptionBudget", "ticketrail");
    assert_eq!(&budget["spec"]["selector"]["matchLabels"], labels);
    let container = container(resources);
    let ports = container["ports"].as_array().unwrap();
    let has = |name: &Value| ports.iter().any(|port| &port["name"] == name);
    for service in [nodes, the(resources, "Service", "ticketrail")] {
        assert_eq!(&service["spec"]["selector"], labels);
        for port in service["spec"]["ports"].as_array().unwrap() {
            assert!(has(&port["targetPort"]), "{port}");
        }
    }
    // One that waits for a start would end a node that fetches its state.
    assert!(container["startupProbe"].is_null());
    for probe in ["livenessProbe", "readinessProbe"] {
        assert!(has(&container[probe]["httpGet"]["port"]), "{probe}");
    }
    let claim = &set["volumeClaimTemplates"][0]["metadata"]["name"];
    assert_eq!(&container["volumeMounts"][0]["name"], claim);
}

fn container(resources: &[Value]) -> &Value {
    let set = the(resources, "StatefulSet", "ticketrail");
    &set["spec"]["template"]["spec"]["containers"][0]
}

/// Each pod's number is one of the first members, which are the pods by their names; another number is refused.
fn the_program_takes_the_environment(resources: &[Value]) {
    let set = &the(resources, "StatefulSet", "ticketrail")["spec"];
    let variables = container(resources)["env"].as_array().unwrap();
    let variable = |name: &str| variables.iter().find(|one| one["name"] == name).unwrap();
    let id = &variable("TICKETRAIL_NODE_ID")["valueFrom"]["fieldRef"]["fieldPath"];
    assert_eq!(id, "metadata.labels['apps.kubernetes.io/pod-index']");
    let bootstrap = variable("TICKETRAIL_BOOTSTRAP")["value"].as_str().unwrap();
    let bootstrap = bootstrap.replace("$(POD_NAMESPACE)", "shop");
    let first = set["ordinals"]["start"].as_u64().unwrap();
    let after = first + set["replicas"].as_u64().unwrap();
    let member = |id| {
        let host = format!(
            "ticketrail-{id}.{}.shop.svc",
            set["serviceName"].as_str().unwrap()
        );
        format!("{id}={host}:7500@{host}:7400")
    };
    let members: Vec<_> = (first..after).map(member).collect();
    assert_eq!(bootstrap, members.join(","));
    // The head of the file tells clients the same names.
    let for_clients = members.iter().map(|one| one.split_once('@').unwrap().1);
    let for_clients = for_clients.collect::<Vec<_>>().join(",");
    let told = format!("TICKETRAIL_ENDPOINTS={for_clients}\n").replace(".shop.", ".NAMESPACE.");
    assert!(fs::read_to_string(shipped()).unwrap().contains(&told));
    // Had it not understood the list, it would say so instead.
    let refused = Command::new(Program::Product.path())
        .arg("serve")
        .env("TICKETRAIL_NODE_ID", after.to_string())
        .env("TICKETRAIL_BOOTSTRAP", &bootstrap)
        .env("TICKETRAIL_LISTEN", "0.0.0.0:7400")
        .env("TICKETRAIL_PEER_LISTEN", "0.0.0.0:7500")
        .env("TICKETRAIL_DATA_DIR", "nowhere")
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&refused.stderr);
    let expected = format!("`bootstrap` must be a list with this node, {after}");
    assert!(said.contains(&expected), "{said}");
}
