"""A Kubernetes of one machine, from its own programs. It runs only inside `isolated`, which also ends it."""

import json
import os
import subprocess
import time
from pathlib import Path

HOST = "10.88.0.1"
API = f"https://{HOST}:6443"
PODS, SERVICES = "10.89.0.0/24", "10.96.0.0/24"
ISSUER = "https://kubernetes.default.svc.cluster.local"
RUNTIME = "/run/containerd/containerd.sock"
PATIENCE_S = 300
VOLUMES = 12


def run(*command, input=None, check=True, env=None):
    """Returns its output; without `check`, its errors if it fails and None if not."""
    done = subprocess.run(list(map(str, command)), input=input, capture_output=True, text=True, env=env)
    if not check:
        return done.stderr if done.returncode else None
    assert done.returncode == 0, f"{command} failed:\n{done.stdout}{done.stderr}"
    return done.stdout


def kubectl(*arguments, **options):
    return run("kubectl", *arguments, **options)


def get(*arguments):
    return json.loads(kubectl("get", "--output=json", *arguments))


def apply(*resources):
    kubectl("apply", "--filename=-", input=json.dumps({"apiVersion": "v1", "kind": "List", "items": resources}))


def wait_for(condition):
    __tracebackhide__ = True
    deadline = time.monotonic() + PATIENCE_S
    while not (result := condition()):
        assert time.monotonic() < deadline, f"still false after {PATIENCE_S} s:\n{kubectl('get', 'pods', '-A')}"
        time.sleep(0.5)
    return result


def start():
    folder = Path(os.environ["TEST_FOLDER"])

    def write(name, content):
        (folder / name).write_text(content if isinstance(content, str) else json.dumps(content))
        return folder / name

    def spawn(*command):
        with (folder / f"log/{command[0]}.log").open("w") as log:
            subprocess.Popen(list(map(str, command)), stdout=log, stderr=log)

    key, certificate = folder / "accounts.key", folder / "api/apiserver.crt"
    run("openssl", "genrsa", "-out", key)
    config = os.environ["KUBECONFIG"] = str(folder / "kubeconfig")
    for name in "HELM_CACHE_HOME", "HELM_CONFIG_HOME", "HELM_DATA_HOME", "KUBECACHEDIR":
        os.environ[name] = str(folder / name)
    for name in [name for name in os.environ if name.upper().endswith("_PROXY")]:
        del os.environ[name]

    spawn("etcd", f"--data-dir={folder}/etcd")
    spawn(
        "kube-apiserver",
        "--etcd-servers=http://127.0.0.1:2379",
        f"--advertise-address={HOST}",
        f"--cert-dir={certificate.parent}",
        f"--token-auth-file={write('tokens.csv', 'test,test,test,system:masters')}",
        "--authorization-mode=RBAC",
        "--kubelet-preferred-address-types=InternalIP",
        f"--service-cluster-ip-range={SERVICES}",
        f"--service-account-issuer={ISSUER}",
        f"--service-account-key-file={key}",
        f"--service-account-signing-key-file={key}",
    )
    (folder / "cni").mkdir()
    addresses = {"type": "host-local", "subnet": PODS, "routes": [{"dst": "0.0.0.0/0"}]}
    write("cni/pods.conf", {"cniVersion": "0.4.0", "name": "pods", "type": "ptp", "ipam": addresses})
    runtime = f"""version = 2
        [plugins."io.containerd.internal.v1.opt"]
        path = "{folder}/opt"
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "{os.environ["TEST_IMAGE"]}:pause"
        restrict_oom_score_adj = true
        disable_apparmor = true
        cni = {{ bin_dir = "/usr/lib/cni", conf_dir = "{folder}/cni" }}"""
    spawn("containerd", f"--config={write('containerd.toml', runtime)}")
    kubectl("config", "set-cluster", "test", f"--server={API}", f"--certificate-authority={certificate}")
    kubectl("config", "set-credentials", "test", "--token=test")
    kubectl("config", "set-context", "test", "--cluster=test", "--user=test")
    kubectl("config", "use-context", "test")
    wait_for(lambda: Path(RUNTIME).exists())
    run("ctr", f"--address={RUNTIME}", "--namespace=k8s.io", "images", "import", folder / "images.tar")
    wait_for(lambda: not kubectl("get", "--raw=/readyz", check=False))

    control = [f"--kubeconfig={config}", "--leader-elect=false"]
    spawn("kube-scheduler", *control)
    spawn(
        "kube-controller-manager",
        *control,
        f"--service-account-private-key-file={key}",
        f"--root-ca-file={certificate}",
    )
    kubelet = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": f"unix://{RUNTIME}",
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"},
        "clusterDNS": [HOST],
        "clusterDomain": "cluster.local",
        "resolvConf": "",
        "volumePluginDir": f"{folder}/plugins",
        "failSwapOn": False,
        "makeIPTablesUtilChains": False,
        "oomScoreAdj": 0,
        "protectKernelDefaults": True,
        "evictionHard": {"memory.available": "0%"},
        "imageGCHighThresholdPercent": 100,
        "syncFrequency": "5s",
    }
    spawn("kubelet", f"--config={write('kubelet.json', kubelet)}", f"--kubeconfig={config}", f"--node-ip={HOST}")
    proxy = ["--proxy-mode=nftables", f"--cluster-cidr={PODS}", "--conntrack-max-per-core=0", "--oom-score-adj=0"]
    spawn("kube-proxy", f"--kubeconfig={config}", *proxy)
    names = f"cluster.local {{\n bind {HOST}\n kubernetes {{\n kubeconfig {config} test\n }}\n}}\n"
    spawn("coredns", "-conf", write("Corefile", names))
    apply(*(volume(folder / f"volume-{number}") for number in range(VOLUMES)))
    wait_for(lambda: not kubectl("wait", "--for=condition=Ready", "node/machine", check=False))


def volume(folder):
    folder.mkdir()
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    spec = {
        "capacity": {"storage": "20Gi"},
        "accessModes": ["ReadWriteOnce"],
        "local": {"path": str(folder)},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}},
    }
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": folder.name}, "spec": spec}
