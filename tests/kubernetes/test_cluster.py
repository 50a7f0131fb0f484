"""The chart and the manifests on a real Kubernetes. The tests follow one release through its life, in order."""

import base64
import contextlib
import json
import os
import ssl
import threading
import urllib.request
from pathlib import Path

import kubernetes
import pytest
import yaml
from kubernetes import HOST, apply, get, kubectl, run, wait_for

DEPLOY = Path(__file__).parents[2] / "deploy"
IMAGE, FOLDER = os.environ["TEST_IMAGE"], Path(os.environ["TEST_FOLDER"])
RESOURCES = {"requests": {"cpu": "100m", "memory": "256Mi"}}
RULE = {"claims": {"sub": "system:serviceaccount:default:*"}, "allow": [{"rights": ["publish"], "names": ["invoices"]}]}
VALUES = {
    "image": {"repository": IMAGE, "tag": "1"},
    "antiAffinity": "preferred",
    "resources": RESOURCES,
    "protocols": {"kafka": True},
    "external": {"enabled": True, "type": "NodePort", "host": HOST, "nodePorts": {"clients": 30400, "kafka": 30092}},
    "prometheus": {"monitor": True, "rules": True},
    "oidc": {"serviceAccounts": {"rules": [RULE]}},
    "archive": {"url": "file:///archive", "flags": ["--restore-point-every=10s"]},
    "extraVolumes": [{"name": "archive", "persistentVolumeClaim": {"claimName": "archive"}}],
    "extraVolumeMounts": [{"name": "archive", "mountPath": "/archive"}],
    # A busy machine must cause no election.
    "config": {"election_timeout_ms": 1500},
}


@pytest.fixture(scope="module", autouse=True)
def cluster():
    kubernetes.start()
    kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    archive = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "archive"}, "spec": claim}
    apply(archive, stand_in("ServiceMonitor"), stand_in("PrometheusRule"))
    kubectl("wait", "--for=condition=Established", "crd", "--all")


@pytest.fixture(autouse=True)
def pods_and_logs():
    """pytest shows these for a test that has failed."""
    yield
    print(kubectl("get", "pods,events", "--all-namespaces"))
    print(kubectl("logs", "--selector=!none", "--prefix", "--ignore-errors"))


def stand_in(kind):
    """The Prometheus Operator is not here, so its kinds are only stored."""
    plural, schema = f"{kind.lower()}s", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    spec = {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"kind": kind, "plural": plural}}
    head = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    return head | {"metadata": {"name": f"{plural}.{spec['group']}"}, "spec": spec | {"versions": [version]}}


def helm(*flags, check=True):
    command = ["helm", "upgrade", "--install", "ticketrail", DEPLOY / "helm/ticketrail", "--values=-", *flags]
    return run(*command, input=json.dumps(VALUES), check=check)


def uninstall():
    run("helm", "uninstall", "ticketrail")
    wait_for(lambda: not pods())


def secret(name, key):
    return base64.b64decode(get("secret", name)["data"][key]).decode()


def outside(*arguments, token=None, **options):
    """The command line on the machine, which knows none of Kubernetes's names."""
    env = {"TICKETRAIL_ENDPOINTS": f"{HOST}:30400", "TICKETRAIL_CA": str(FOLDER / "ca.pem"), "HOME": str(FOLDER)}
    env["TICKETRAIL_TOKEN"] = (FOLDER / "admin.token").read_text() if token is None else token
    return run(os.environ["TICKETRAIL_BIN"], *arguments, env=env, **options)


def kcat(*arguments, **options):
    settings = {"security.protocol": "SASL_SSL", "ssl.ca.location": FOLDER / "ca.pem", "sasl.mechanism": "PLAIN"}
    settings |= {"sasl.username": "admin", "sasl.password": (FOLDER / "admin.token").read_text()}
    flags = [f"-X{key}={value}" for key, value in settings.items()]
    return run("kcat", "-F", os.devnull, "-b", f"{HOST}:30092", *flags, "-t", "events", *arguments, **options)


def drain(queue, *flags, **options):
    """The bodies. Each line begins with its message's id."""
    lines = outside("consume", queue, "--idle=3s", *flags, **options).strip().splitlines()
    return [line.split(maxsplit=1)[1] for line in lines]


def status():
    return json.loads(outside("--output=json", "cluster", "status"))


def wait_until_healthy():
    kubectl("rollout", "status", "statefulset/ticketrail", "--timeout=5m")
    wait_for(lambda: not outside("health", check=False))


def is_ready(pod):
    conditions = {(it["type"], it["status"]) for it in pod["status"].get("conditions", [])}
    return ("Ready", "True") in conditions and "deletionTimestamp" not in pod["metadata"]


def pods():
    return get("pods", "--selector=app.kubernetes.io/component=node")["items"]


def wait_until_a_pod_says(error):
    wait_for(lambda: error in json.dumps([pod["status"] for pod in pods()]))


@contextlib.contextmanager
def under_load(queue):
    """Publishes meanwhile. Afterwards all that was confirmed must be there, and no two pods were ever down together."""
    outside("queue", "create", queue)
    confirmed, ready, done = [], [], threading.Event()

    def publish():
        for number in range(100_000):
            if not outside("publish", queue, number, check=False):
                confirmed.append(str(number))
            ready.append(sum(map(is_ready, pods())))
            if done.wait(0.2):
                return

    publisher = threading.Thread(target=publish)
    publisher.start()
    try:
        wait_for(lambda: confirmed)
        yield
    finally:
        done.set()
        publisher.join()
    print(f"{queue}: {len(confirmed)} of {len(ready)} publishes were confirmed")
    assert set(confirmed) <= set(drain(queue))
    assert min(ready) == 2


def test_one_command_gives_three_secured_nodes():
    helm("--wait")
    (FOLDER / "ca.pem").write_text(secret("ticketrail-ca", "ca.crt"))
    (FOLDER / "admin.token").write_text(secret("ticketrail-admin", "token"))
    wait_until_healthy()
    assert len(status()["nodes"]) == 3
    assert "NOT_LOGGED_IN" in outside("--output=json", "queue", "list", token="", check=False)
    assert "TLS" in run(os.environ["TICKETRAIL_BIN"], "queue", "list", f"--endpoints={HOST}:30400", check=False)
    kubectl("exec", "ticketrail-1", "--", "ticketrail", "queue", "create", "orders")
    outside("publish", "orders", "--lines", input="".join(f"order {number}\n" for number in range(1000)))
    kcat("-P", input="".join(f"event {number}\n" for number in range(1000)))
    assert "file:///archive" in outside("archive", "status")


def test_the_monitor_names_credentials_that_read_the_metrics():
    (endpoint,) = get("servicemonitor", "ticketrail")["spec"]["endpoints"]
    login = ":".join(secret(**endpoint["basicAuth"][part]) for part in ["username", "password"])
    tls = ssl.create_default_context(cadata=secret(**endpoint["tlsConfig"]["ca"]["secret"]))
    tls.check_hostname = False
    for pod in pods():
        headers = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}
        request = urllib.request.Request(f"https://{pod['status']['podIP']}:7600/metrics", headers=headers)
        assert b'oidc_provider_up{provider="kubernetes"} 1' in urllib.request.urlopen(request, context=tls).read()


def test_a_service_account_logs_in():
    outside("queue", "create", "invoices")
    token = kubectl("create", "token", "default", "--audience=ticketrail").strip()
    outside("publish", "invoices", "first", token=token)
    assert "may not publish" in outside("publish", "orders", "never", token=token, check=False)
    assert "kubernetes/system/serviceaccount/default/default" in outside("audit")
    assert "audience" in outside("whoami", token=kubectl("create", "token", "default").strip(), check=False)


def test_the_pod_of_the_leader_is_deleted():
    with under_load("while-deleted"):
        kubectl("delete", "pod", f"ticketrail-{status()['leader_node_id']}")
        wait_until_healthy()


def test_an_upgrade_keeps_all_secrets_and_a_majority():
    def secrets():
        made = get("secrets", "--selector=app.kubernetes.io/name=ticketrail")["items"]
        return {it["metadata"]["name"]: it["data"] for it in made}

    before, old_pods = secrets(), {pod["metadata"]["uid"] for pod in pods()}
    VALUES["protocols"]["amqp"] = True
    VALUES["tls"] = {"extraNames": ["queues.example.com"]}
    with under_load("while-upgraded"):
        helm("--wait")
        wait_until_healthy()
    assert before.items() < secrets().items()
    assert not old_pods & {pod["metadata"]["uid"] for pod in pods()}


def test_wrong_settings_stop_one_pod_and_the_next_upgrade_repairs_it():
    with under_load("while-wrong"):
        helm("--set=config.no_such_setting=1", "--no-hooks")
        wait_until_a_pod_says("no_such_setting")
        helm("--wait")
        wait_until_healthy()


def test_an_upgrade_that_would_stop_the_cluster_is_refused():
    assert "ticketrail-ca, and" in helm("--set=tls.issuerRef.name=other", check=False)
    assert "would replace it" in helm("--set=existingSecrets.signingKey=other", check=False)
    kubectl("delete", "pvc", "data-ticketrail-2", "--wait=false")
    kubectl("delete", "pod", "ticketrail-2")
    assert "ticketrail-2 is not ready" in helm("--set=protocols.redis=true", check=False)


def test_a_node_with_a_lost_volume_is_replaced():
    outside("cluster", "remove", "2")
    kubectl("delete", "pvc", "data-ticketrail-2", "--wait=false")
    kubectl("delete", "pod", "ticketrail-2")
    # A person is slow enough for the pod to start on its new volume with the old id.
    wait_until_a_pod_says("node 2 was removed from the cluster")
    VALUES["nodeIds"] = {"2": 12}
    helm("--no-hooks")
    wait_until_healthy()
    assert [node["node_id"] for node in status()["nodes"]] == [1, 3, 12]


def test_it_grows_without_a_restart():
    old_pods = {pod["metadata"]["uid"] for pod in pods()}
    VALUES["nodes"] = 5
    helm("--wait")
    wait_for(lambda: len(status()["nodes"]) == 5)
    assert old_pods < {pod["metadata"]["uid"] for pod in pods()}
    assert "cluster remove" in helm("--set=nodes=3", check=False)


def test_everything_is_read_back_after_a_new_installation():
    uninstall()
    helm("--wait")
    wait_until_healthy()
    assert drain("orders") == [f"order {number}" for number in range(1000)]
    assert kcat("-C", "-e", "-q").splitlines() == [f"event {number}" for number in range(1000)]


def test_the_manifests_give_three_secured_nodes():
    """cert-manager is not here, so the chart's certificate takes the place of its one."""
    (tls, *_) = (it for it in get("secrets")["items"] if it["metadata"]["name"].startswith("ticketrail-tls-"))
    uninstall()
    kubectl("create", "namespace", "plain")
    kubectl("config", "set-context", "--current", "--namespace=plain")
    rendered = yaml.safe_load_all(kubectl("kustomize", DEPLOY / "kubernetes-secure"))
    resources = [it for it in rendered if not it["apiVersion"].startswith("cert-manager")]
    (pod,) = (it["spec"]["template"]["spec"] for it in resources if it["kind"] == "StatefulSet")
    del pod["affinity"]
    pod["containers"][0] |= {"image": f"{IMAGE}:1", "resources": RESOURCES}
    apply(tls | {"metadata": {"name": "ticketrail-tls"}}, *resources)
    kubectl("rollout", "status", "statefulset/ticketrail", "--timeout=5m")
    token = kubectl("exec", "ticketrail-1", "--", "ticketrail", "user", "rotate", "admin", "--end-old=0s").strip()
    address = f"--endpoints={get('service', 'ticketrail')['spec']['clusterIP']}:7400"
    outside(address, "queue", "create", "orders", token=token)
    outside(address, "publish", "orders", "hello", token=token)
    assert drain("orders", address, token=token) == ["hello"]
