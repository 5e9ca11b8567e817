"""Runs the packaged chart and image on real Kubernetes, with TLS and users, and under load. Needs root.

Usage: python -m wibertests.platforms.kubernetes PACKAGES
"""

import json
import os
import re
import shlex
import shutil
import sys
import time
import types
from pathlib import Path

import yaml

from wibertests.kubernetes.events import SERVICE, TOPICS, Load, history, wiber
from wibertests.kubernetes.helm import NAMESPACE
from wibertests.platforms.isolation import attempt, isolated, passed, run, workspace
from wibertests.platforms.machine import ADDRESS, PATH, Machine, images, write
from wibertests.rig.checks import expect
from wibertests.rig.nodes import spawn
from wibertests.rig.paths import ROOT

PODS = {"wiber-0", "wiber-1", "wiber-2"}
DOMAIN = f"wiber-nodes.{NAMESPACE}.svc.cluster.local"
LOGIN = {"user": "shop", "pass": "shop-password"}
# Longer than the three failed probes after which the chart's pods count as not ready.
UNREADY_SECONDS = 30


def values():
    """The chart's values, with the login for service accounts exactly as the reference shows it."""
    example = re.search(r"## Kubernetes.*?```yaml\n(.*?)```", (ROOT / "docs/reference/oidc.md").read_text(), re.S)
    topics = [{**TOPICS[0], "subjects": ["orders"]}, {"name": "accounts", "subjects": ["orders.>"]}]
    return {
        "tls": {"existingSecret": "tls"},
        "auth": {"existingSecret": "users", "users": [{"user": "shop", "passwordKey": "shop"}]},
        "ports": {"app": 8080, "mqttTLS": 8883},
        "config": {"topics": topics, **yaml.safe_load(example[1])},
        "nodeSettings": {name: {"tags": [f"without-{other}" for other in sorted(PODS - {name})]} for name in PODS},
        "resources": {"requests": {"cpu": "50m", "memory": "256Mi"}},
        "lameDuckSeconds": 3,
    }


class Release:
    """The chart's release, with the operations that `Load` expects of a cluster."""

    def __init__(self, machine, packages):
        self.machine, self.packages = machine, packages
        self.address = None

    def artifact(self, pattern):
        [path] = self.packages.glob(pattern)
        return path

    def kubectl(self, command):
        return run("kubectl", "-n", NAMESPACE, *shlex.split(command))

    def helm(self, command, *options):
        chart, file = self.artifact("wiber-*.tgz"), write("values.json", values())
        run("helm", command, "wiber", chart, "-n", NAMESPACE, "-f", file, *options)

    def endpoints(self):
        return [types.SimpleNamespace(address=self.address, port=lambda _: 4222)]

    def pods(self):
        listed = json.loads(self.kubectl("get pods -l app.kubernetes.io/component=node -o json"))["items"]
        for pod in listed:
            for container in pod["status"].get("containerStatuses", []):
                assert container["restartCount"] == 0, f"{pod['metadata']['name']} has failed: {container}"
        return {pod["metadata"]["name"]: pod for pod in listed}

    def ready(self):
        """Returns the image of each pod that is ready and is not being deleted."""
        return {
            name: pod["spec"]["containers"][0]["image"]
            for name, pod in self.pods().items()
            if "deletionTimestamp" not in pod["metadata"]
            and any(x["type"] == "Ready" and x["status"] == "True" for x in pod["status"].get("conditions", []))
        }

    def evict(self, name):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        path = f"/api/v1/namespaces/{NAMESPACE}/pods/{name}/eviction"
        return attempt("kubectl", "create", "--raw", path, "-f", "-", input=json.dumps(eviction))

    def keep_down(self, name):
        """Evicts a pod, and leaves no machine for its successor."""
        self.kubectl("cordon machine")
        self.machine.wait_for("the eviction", lambda: self.evict(name).returncode == 0)
        self.machine.wait_for("a new pod", lambda: (x := self.pods().get(name)) and x["status"]["phase"] == "Pending")

    def wait_for_names(self):
        """Waits for the DNS cache, because the hook and the `wiber` command reach the pods by name."""
        for name, pod in self.pods().items():
            lookup = ["busybox", "nslookup", "-type=a", f"{name}.{DOMAIN}", ADDRESS]
            self.machine.wait_for("DNS", lambda: pod["status"]["podIP"] in attempt(*lookup).stdout.split())

    def run_all(self):
        self.kubectl("uncordon machine")
        self.machine.wait_for("three ready pods", lambda: self.ready().keys() == PODS)


def install(release):
    images("import", release.artifact("*.oci.tar"))
    release.kubectl(f"create namespace {NAMESPACE}")
    release.kubectl(f"label namespace {NAMESPACE} pod-security.kubernetes.io/enforce=restricted")
    nodes = [{"id": x, "host": f"{x}.{DOMAIN}", "port": 4222} for x in sorted(PODS)]
    file = write("nodes.yaml", {"cluster": f"wiber.{NAMESPACE}", "nodes": nodes})
    run("dpkg-deb", "--extract", release.artifact("*.deb"), "package")
    run("package/usr/bin/wiber", "tls", "generate", "--config", file, "--out", "certs", "--host", SERVICE)
    os.remove("certs/ca.key")
    release.kubectl("create secret generic tls --from-file=certs")
    release.kubectl(f"create secret generic users --from-literal=admin-token=root --from-literal=shop={LOGIN['pass']}")
    release.helm("install")
    release.address = release.kubectl("get service wiber -o jsonpath={.spec.clusterIP}")
    release.run_all()
    passed("helm install gives three ready pods under the restricted Pod Security Standard")


def check_service_account(release, load):
    def post(token, subject="orders.http"):
        options = f"-s -m 30 -o /dev/null --cacert certs/ca.pem --resolve {SERVICE}:8080:{release.address} -d http"
        url, header = f"https://{SERVICE}:8080/v1/publish/{subject}", f"Authorization: Bearer {token}"
        return run("curl", *options.split(), "-w", "%{http_code}", "-H", header, url)

    token = release.kubectl("create token default --audience wiber")
    expect(post(token), "200")
    with load.connect(release.endpoints()[0], {"auth_token": token}) as client:
        client.patience = 30
        expect(json.loads(client.request("orders.nats", "nats"))["seq"], 2)
    # The certificate has the Service's name, which this client cannot resolve.
    mqtt = f"-h {release.address} -p 8883 --cafile certs/ca.pem --insecure -u pod -q 1 -t orders/mqtt -m mqtt"
    run("mosquitto_pub", *mqtt.split(), "-P", token)
    expect(post(token, "orders"), "403")
    expect(post(release.kubectl("create token default --audience other")), "401")
    expect(post(release.kubectl("create token default --audience wiber -n default")), "401")
    stored = [(1, "http"), (2, "nats"), (3, "mqtt")]
    release.machine.wait_for("three messages", lambda: history(release, "accounts") == stored)
    passed("a service account publishes over HTTP, NATS and MQTT; other subjects, audiences and namespaces are refused")


def check_eviction(release, load):
    address = release.pods()["wiber-0"]["status"]["podIP"]
    release.keep_down("wiber-0")
    refusal = release.evict("wiber-1")
    assert "disruption budget" in refusal.stderr, refusal
    load.wait_for_progress()
    passed("publishes continue after an eviction, and the disruption budget refuses a second one")
    release.run_all()
    assert release.pods()["wiber-0"]["status"]["podIP"] != address
    passed("the evicted pod is ready again, at a new address")
    release.wait_for_names()


def check_upgrade(release, load):
    [image] = [name for name in images("list", "--quiet").split() if "/wiber:" in name]
    images("tag", image, image.rpartition(":")[0] + ":next")
    release.helm("upgrade", "--set", "image.tag=next,allowNewCluster=false")

    def is_upgraded():
        ready = release.ready()
        assert len(ready) >= 2, f"Only these pods are ready: {ready}"
        return ready == dict.fromkeys(PODS, "wiber:next")

    release.machine.wait_for("the rolling upgrade", is_upgraded)
    load.wait_for_progress()
    passed("helm upgrade passes its hook and replaces all pods, while two are always ready")
    release.wait_for_names()


def check_stopped_topics(release):
    """Each pair of nodes gets a topic, so both remaining nodes have one that has lost its quorum."""
    for name in sorted(PODS):
        wiber(release, f"topic add without-{name} --replicas 2 --tag without-{name}")
    release.keep_down("wiber-0")
    end = time.monotonic() + UNREADY_SECONDS

    def has_stayed_ready():
        expect(set(release.ready()), PODS - {"wiber-0"})
        return time.monotonic() > end

    release.machine.wait_for("the probes", has_stayed_ready)
    wiber(release, "pub orders.last last")
    release.run_all()
    passed("an eviction that stops topics with two replicas leaves the other pods in the Service")


def run_inside(packages):
    release = Release(Machine(), packages)
    release.machine.start()
    passed(f"{run('kubelet', '--version')} is ready")
    try:
        install(release)
        load = Load(release, Path("certs/ca.pem").read_text(), LOGIN)
        load.wait_for_progress()
        check_service_account(release, load)
        check_eviction(release, load)
        check_upgrade(release, load)
        load.verify()
        check_stopped_topics(release)
    except Exception:
        for command in ("events", "get pods -o wide", "logs -l app.kubernetes.io/name=wiber --prefix --tail 30"):
            print(attempt("kubectl", "-n", NAMESPACE, *command.split()).stdout, flush=True)
        raise


def main(packages):
    evidence = os.environ.get("WIBER_EVIDENCE") and Path(os.environ["WIBER_EVIDENCE"]).absolute()
    with workspace() as folder:
        # No variable may lead kubectl or Helm to the user's own cluster.
        environment = {"PATH": PATH, "HOME": folder, "TMPDIR": folder, "PYTHONPATH": ROOT / "Tests/Python"}
        inside = f"from {__spec__.name} import *; run_inside(Path(sys.argv[1]))"
        status = spawn(*isolated("kubernetes.sh", sys.executable, "-Bc", inside, packages), env=environment).wait()
        if status and evidence:
            shutil.copytree("log", evidence / folder.name, symlinks=True)
    sys.exit(status)


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
