"""Checks what the Helm chart renders, without running it.

Usage: manifests.py BINARY EMPTY_FOLDER
"""
import json
import re
import subprocess
import sys
from pathlib import Path

import yaml

from helm import CHART, PROJECT, helm, render

BINARY, FOLDER = sys.argv[1], Path(sys.argv[2])
USERS = [{"user": "alice", "passwordKey": "secret", "role": "admin"}, {"user": "billing", "certificate": "CN=billing"}]
EVERYTHING = {
    "replicas": 5, "antiAffinity": "required", "zoneSpread": "required", "logFormat": "json",
    "tls": {"certManager": {"enabled": True, "extraDNSNames": ["nats.example.com"]}},
    "auth": {"existingSecret": "users", "adminTokenKey": "secret", "metricsTokenKey": "other", "users": USERS},
    "ports": {"websocket": 8080, "mqtt": 8883, "leafnodes": 7422},
    "config": {"max_payload": "4MiB", "max_connections": 1000000, "http": {"allowed_hosts": ["example.com"]},
               "websocket": {"same_origin": True}, "tls": {"websocket": {"verify": True}},
               "jetstream": {"domain": "hub"}, "topics": [{"name": "orders", "placement": {"spread": "zone"}}]},
    "nodeSettings": {"wiber-0": {"tags": ["zone:a"], "advertise": "a.example.com:4222"}},
    "podMonitor": {"enabled": True}, "prometheusRule": {"enabled": True, "disabled": ["WiberFsyncSlow"]},
    "grafanaDashboard": {"enabled": True}, "commonLabels": {"team": "shop"}, "podAnnotations": {"a": "b"},
    "persistence": {"storageClassName": "fast", "annotations": {"a": "b"}}, "pausedPods": ["wiber-1"],
    "nodeSelector": {"disk": "ssd"}, "tolerations": [{"operator": "Exists"}], "priorityClassName": "high",
    "imagePullSecrets": [{"name": "registry"}], "extraEnv": [{"name": "AWS_REGION", "value": "eu-west-1"}],
    "extraVolumes": [{"name": "keys", "secret": {"secretName": "keys"}}, {"name": "scratch", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "keys", "mountPath": "/keys"}, {"name": "scratch", "mountPath": "/scratch"}],
}
VALID = [
    {}, {"replicas": 1}, {"replicas": 15}, EVERYTHING,
    {"tls": {"existingSecret": "nodes", "clients": {"enabled": False}, "http": {"enabled": False}},
     "podMonitor": {"enabled": True}, "networkPolicy": {"enabled": False}, "upgradeHook": {"enabled": False},
     "serviceAccount": {"create": False}, "antiAffinity": "none", "zoneSpread": "none"},
    {"tls": {"certManager": {"enabled": True, "issuerRef": {"kind": "ClusterIssuer", "name": "company"}},
             "clients": {"existingSecret": "public", "verify": True}}},
]
INVALID = [
    ("image.repository", {"image": {"repository": ""}}),
    ("replicas", {"replicas": 0}), ("replicas", {"replicas": 16}), ("replicaCount", {"replicaCount": 5}),
    ("not both", {"tls": {"existingSecret": "a", "certManager": {"enabled": True}}}),
    ("renewBefore", {"tls": {"certManager": {"enabled": True, "duration": "720h"}}}),
    ("needs TLS", {"tls": {"clients": {"verify": True}}}),
    ("auth.existingSecret", {"auth": {"users": USERS}}),
    ("password", {"auth": {"existingSecret": "a", "users": [{"user": "a", "password": "b"}]}}),
    ("auth.users", {"auth": {"existingSecret": "a"}, "config": {"authorization": {"users": [{"user": "a"}]}}}),
    ("ConfigMap", {"config": {"remotes": [{"name": "east", "token": "secret"}]}}),
    ("ConfigMap", {"config": {"leafnodes": {"remotes": [{"urls": ["tls://a:b@hub"]}]}}}),
    ("config.nodes", {"config": {"nodes": []}}), ("config.tls.peers", {"config": {"tls": {"peers": False}}}),
    ("not a pod", {"pausedPods": ["n1"]}), ("mqtt", {"ports": {"mqtt": 4222}}),
]


def run(*command):
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 0, f"{command}: {result.stdout}{result.stderr}"
    return result.stdout


def template(values):
    return render(values)["StatefulSet", "wiber"]["spec"]["template"]


def check_valid(values):
    lint = helm("lint", "--strict", values=values)
    assert lint.returncode == 0, lint.stdout + lint.stderr
    resources = render(values)
    text = resources["ConfigMap", "wiber"]["data"]["wiber.yaml"]
    (FOLDER / "wiber.yaml").write_text(text.replace("/etc/wiber/users", str(FOLDER)))
    run(BINARY, "config", "check", FOLDER / "wiber.yaml")
    selector = resources["Service", "wiber"]["spec"]["selector"]
    for (kind, _), resource in resources.items():
        if kind not in ("StatefulSet", "Job"):
            continue
        pod = resource["spec"]["template"]
        assert (selector.items() <= pod["metadata"]["labels"].items()) == (kind == "StatefulSet")
        volumes = pod["spec"]["volumes"] + [x["metadata"] for x in resource["spec"].get("volumeClaimTemplates", [])]
        assert {x["name"] for x in volumes} == {x["name"] for x in pod["spec"]["containers"][0]["volumeMounts"]}


def check_restarts():
    """A change of the configuration restarts the pods. Scaling and rendering again do not."""
    usual = template(EVERYTHING)
    assert template({**EVERYTHING, "replicas": 3, "pausedPods": [], "allowNewCluster": False}) == usual
    assert template({**EVERYTHING, "config": {**EVERYTHING["config"], "max_payload": "2MiB"}}) != usual
    assert template({**EVERYTHING, "nodeSettings": {}}) != usual


def check_monitoring():
    resources = render(EVERYTHING)
    spec = resources["PrometheusRule", "wiber"]["spec"]
    (FOLDER / "rules.yml").write_text(json.dumps(spec))
    run(PROJECT / ".build/clients/promtool", "check", "rules", FOLDER / "rules.yml")
    rules = {rule["alert"]: rule["expr"] for group in spec["groups"] for rule in group["rules"]}
    alerts = set(re.findall(r"alert: (\w+)", (CHART / "files/alerts.yml").read_text()))
    assert alerts - rules.keys() == {"WiberFsyncSlow"}
    job = resources["PodMonitor", "wiber"]["spec"]["podMetricsEndpoints"][0]["relabelings"][0]["replacement"]
    for expression in rules.values():
        assert len(re.findall(r"\bwiber_|^up\b", expression)) == expression.count(f'{{job="{job}"') > 0, expression
    dashboard = resources["ConfigMap", "wiber-dashboard"]["data"]["wiber.json"]
    assert json.loads(dashboard) == json.loads((CHART / "files/dashboard.json").read_text())


def check_names():
    """The longest name of a release still gives valid names and labels."""
    for (_, name) in render({**EVERYTHING, "nodeSettings": {}, "pausedPods": []}, release="x" * 53):
        assert len(name) <= 63, name
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == run(BINARY, "--version").strip()


if __name__ == "__main__":
    for name in ("secret", "other"):
        (FOLDER / name).write_text(name * 4 + "\n")
    for values in VALID:
        check_valid(values)
    for expected, values in INVALID:
        result = helm("template", "wiber", values=values)
        assert result.returncode != 0 and expected in result.stderr, f"{values}: {result.stderr}"
    check_restarts()
    check_monitoring()
    check_names()
    notes = helm("install", "--dry-run=client", "wiber", values={})
    assert "There is no TLS" in notes.stdout, notes.stderr
