"""What the chart renders, and which values it refuses."""

import base64
import json
import os
import subprocess
from pathlib import Path

import pytest
import yaml

ROOT = Path(__file__).parents[2]
CHART = ROOT / "deploy/helm/ticketrail"
DEFAULTS = yaml.safe_load((CHART / "values.yaml").read_text())
RULE = {"claims": {"sub": "system:serviceaccount:shop:*"}, "allow": [{"rights": ["publish"], "names": ["orders"]}]}
CONSOLE = {"client_id": "console", "client_secret_file": "console.secret"}
PROVIDER = {"issuer": "https://127.0.0.1:9", "console": CONSOLE, "rules": [RULE]}
EVERYTHING = {
    "protocols": dict.fromkeys(DEFAULTS["protocols"], True),
    "external": {"enabled": True, "console": True, "host": "queues.example.com"},
    "archive": {"url": "s3://shop/prod", "endpoint": "http://127.0.0.1:9", "existingSecret": "bucket"},
    "oidc": {"providers": {"company": PROVIDER}, "existingSecret": "oidc"},
    "prometheus": {"monitor": True, "rules": True},
    "config": {"limits": {"memory_bytes_max": 1 << 30}, "election_timeout_ms": 1500},
}


def helm(values):
    values = json.dumps({"image": {"repository": "registry.example/ticketrail"}} | values)
    command = ["helm", "template", "shop", CHART, "--kube-version=1.31.0", "--values=-"]
    return subprocess.run(command, input=values, capture_output=True, text=True)


def render(values):
    """By kind and name, without the release's part of the name."""
    done = helm(values)
    assert done.returncode == 0, done.stderr
    resources = filter(None, yaml.safe_load_all(done.stdout))
    return {one["kind"] + one["metadata"]["name"].removeprefix("shop-ticketrail"): one for one in resources}


def test_a_node_starts_with_the_settings_and_secrets_of_the_chart(tmp_path):
    resources = render(EVERYTHING)
    pod = resources["StatefulSet"]["spec"]["template"]
    (container,) = pod["spec"]["containers"]
    notes = pod["metadata"]["annotations"]
    files = {"pod/ticketrail.toml": notes["ticketrail/settings"], "pod/oidc.toml": notes["ticketrail/oidc"]}
    files["oidc/console.secret"] = "secret"
    (secrets,) = (volume["projected"] for volume in pod["spec"]["volumes"] if volume["name"] == "secrets")
    for source in secrets["sources"]:
        data = resources["Secret" + source["secret"]["name"].removeprefix("shop-ticketrail")]["data"]
        files |= {
            f"secrets/{it['path']}": base64.b64decode(data[it["key"]]).decode() for it in source["secret"]["items"]
        }

    def here(text):
        return text.replace("/etc/ticketrail", str(tmp_path)).replace("/run/ticketrail", str(tmp_path))

    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(here(text))
    env = {it["name"]: it.get("value", "1") for it in container["env"]}
    # A node checks all settings before it opens its folder, and this one cannot be made.
    env |= {"PATH": f"{tmp_path}:{os.defpath}", "TICKETRAIL_DATA_DIR": "/dev/null/data"}
    env |= {f"TICKETRAIL_{it}LISTEN": "127.0.0.1:0" for it in ["", "PEER_", "METRICS_", "CONSOLE_"]}
    (tmp_path / "ticketrail").symlink_to(os.environ["TICKETRAIL_BIN"])
    done = subprocess.run(list(map(here, container["command"])), env=env, capture_output=True, text=True, timeout=60)
    assert "/dev/null/data" in done.stderr, done.stderr
    settings = (tmp_path / "ticketrail.toml").read_text()
    assert 'kafka.shared_address = "queues.example.com:9092"' in settings
    assert "tls.require = true" in settings and "users.first_admin_token_sha256" in settings
    listening = {port["containerPort"] for port in container["ports"]}
    assert {port["targetPort"] for port in resources["Service-external"]["spec"]["ports"]} == listening - {7500, 7600}


def test_with_existing_secrets_each_rendering_is_the_same():
    values = EVERYTHING | {"existingSecrets": dict.fromkeys(DEFAULTS["existingSecrets"], "own")}
    for tls in {"existingSecret": "own"}, {"issuerRef": {"name": "company"}}:
        assert render(values | {"tls": tls}) == render(values | {"tls": tls})


def test_secrets_that_the_chart_makes_cannot_be_replaced_or_uninstalled():
    made = [one for name, one in render({}).items() if name.startswith("Secret")]
    assert len(made) == 4
    assert all(one["immutable"] and one["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep" for one in made)


def test_the_rules_are_the_shipped_ones_for_the_job_of_the_monitor():
    resources = render(EVERYTHING)
    (job, _) = resources["ServiceMonitor"]["spec"]["endpoints"][0]["relabelings"]
    rules = json.dumps(resources["PrometheusRule"]["spec"])
    assert f'job=\\"{job["replacement"]}\\"' in rules and 'job=\\"ticketrail' not in rules
    shipped = yaml.safe_load((ROOT / "deploy/prometheus/alerts.yml").read_text())
    assert json.loads(rules.replace(job["replacement"], "ticketrail")) == shipped


def test_the_chart_has_the_version_of_the_program():
    version = subprocess.check_output([os.environ["TICKETRAIL_BIN"], "--version"], text=True).split()[1]
    assert yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"] == version


@pytest.mark.parametrize(
    ("values", "told"),
    [
        ({"image": {}}, "image.repository is missing"),
        ({"nodes": 2}, "/nodes"),
        ({"replicas": 5}, "replicas"),
        ({"protocols": {"kafak": True}}, "kafak"),
        ({"storage": {"size": 20}}, "/storage/size"),
        ({"external": {"enabled": True}}, "external.host is missing"),
        ({"external": {"host": "https://a"}}, "/external/host"),
        ({"archive": {"url": "s3://a"}}, "needs credentials"),
        ({"oidc": {"providers": {"company": PROVIDER}}}, "oidc.existingSecret is missing"),
        ({"config": {"node_id": 1}}, "node_id"),
        ({"nodeIds": {"2": 3}}, "/nodeIds/2"),
        ({"oidc": {"serviceAccounts": {"rules": [RULE | {"allow": [{"rights": ["publish"]}]}]}}}, "/allow/0"),
    ],
)
def test_a_wrong_value_is_refused(values, told):
    done = helm(values)
    assert done.returncode != 0 and told in done.stderr, done.stderr
