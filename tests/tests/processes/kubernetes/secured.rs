//! The pods of `deploy/kubernetes-secure` as processes, each with a root directory and a loopback address of its own.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use ticketrail_tests::cluster::{Program, turn};
use ticketrail_tests::pages::root;

use super::{container, the};
use crate::examples::run;

const PODS: [u8; 3] = [1, 2, 3];

pub(super) async fn only_the_administrator_gets_in(resources: &[Value]) {
    let _turn = turn(false).await;
    let directory = tempfile::tempdir().unwrap();
    let pods = Pods {
        resources,
        directory: directory.path(),
        network: format!(
            "127.{}.{}",
            rand::random_range(1..255),
            rand::random::<u8>()
        ),
    };
    pods.mount_volumes();
    let endpoints = PODS.map(|id| format!("{}.{id}:7400", pods.network));
    let plaintext = format!("--endpoints {}", endpoints.join(","));
    let tls = format!("{plaintext} --ca ticketrail-ca.pem");
    let outside = |arguments: String| run(&mut pods.ticketrail(&arguments));
    let page = fs::read_to_string(root().join("docs/kubernetes-manifests.md")).unwrap();
    let (_, issue_token) = page.split_once("exec ticketrail-1 -- ticketrail ").unwrap();
    let (issue_token, _) = issue_token.split_once(" > ").unwrap();

    for is_first_start in [true, false] {
        let nodes = PODS.map(|id| {
            let mut serve = tokio::process::Command::from(pods.exec(id, "serve --log-level error"));
            serve.kill_on_drop(true).spawn().unwrap()
        });
        outside(format!("{tls} health --wait --timeout 60s")).unwrap();
        for (flags, reason) in [(&plaintext, "TLS_REQUIRED"), (&tls, "NOT_LOGGED_IN")] {
            let refused = outside(format!("{flags} queue list")).unwrap_err();
            assert!(refused.contains(reason), "{refused}");
        }
        if is_first_start {
            let token = run(&mut pods.exec(1, issue_token)).unwrap().stdout;
            fs::write(pods.directory.join("admin.token"), token).unwrap();
        }
        outside(format!("{tls} --token-file admin.token user list")).unwrap();
        for mut node in nodes {
            node.kill().await.unwrap();
        }
    }
}

struct Pods<'a> {
    resources: &'a [Value],
    directory: &'a Path,
    network: String,
}

impl Pods<'_> {
    fn ticketrail(&self, arguments: &str) -> Command {
        let mut command = Command::new(Program::Product.path());
        command.env_clear().env("HOME", self.directory);
        command
            .args(arguments.split(' '))
            .current_dir(self.directory);
        command
    }

    /// Stands in for cert-manager and the kubelet.
    fn mount_volumes(&self) {
        run(&mut self.ticketrail("certificate create --nodes all-pods")).unwrap();
        let read = |name| fs::read_to_string(self.directory.join(name)).unwrap();
        let (pair, ca) = (read("ticketrail-1.pem"), read("ticketrail-ca.pem"));
        let secret = serde_json::json!({"tls.crt": pair, "tls.key": pair, "ca.crt": ca});
        let pod = &the(self.resources, "StatefulSet", "ticketrail")["spec"]["template"]["spec"];
        let mounts = container(self.resources)["volumeMounts"]
            .as_array()
            .unwrap();
        for volume in pod["volumes"].as_array().unwrap() {
            let files = match volume["configMap"]["name"].as_str() {
                Some(name) => &the(self.resources, "ConfigMap", name)["data"],
                None => &secret,
            };
            let mount = mounts.iter().find(|one| one["name"] == volume["name"]);
            let path = mount.unwrap()["mountPath"].as_str().unwrap();
            for id in PODS {
                let mounted = self.directory.join(format!("{id}{path}"));
                fs::create_dir_all(&mounted).unwrap();
                for (name, text) in files.as_object().unwrap() {
                    fs::write(mounted.join(name), text.as_str().unwrap()).unwrap();
                }
            }
        }
    }

    /// A command with the variables of the image and of the pod.
    fn exec(&self, id: u8, arguments: &str) -> Command {
        let dockerfile = fs::read_to_string(root().join("deploy/Dockerfile")).unwrap();
        let of_image = dockerfile
            .split_whitespace()
            .filter(|word| word.starts_with("TICKETRAIL_"));
        let of_image = of_image.filter_map(|word| word.split_once('='));
        let of_pod = container(self.resources)["env"].as_array().unwrap().iter();
        let of_pod = of_pod.filter_map(|one| one["name"].as_str().zip(one["value"].as_str()));
        let mut command = self.ticketrail(arguments);
        command.env("TICKETRAIL_NODE_ID", id.to_string());
        for (name, value) in of_image.chain(of_pod) {
            let value = value
                .replace(".ticketrail-nodes.$(POD_NAMESPACE).svc", "")
                .replace("ticketrail-", &format!("{}.", self.network))
                .replace("0.0.0.0", &format!("{}.{id}", self.network))
                .replacen('/', &format!("{}/{id}/", self.directory.display()), 1);
            command.env(name, value);
        }
        command
    }
}
