"""Starts Kubernetes with one machine, from plain processes. `kubernetes.sh` must have prepared the namespaces."""

import hashlib
import json
import os
import resource
import secrets
import shlex
from pathlib import Path

from wibertests.platforms.isolation import INSTALLED, SYSTEM_PATH, attempt, run, wait_for
from wibertests.rig.nodes import spawn
from wibertests.rig.paths import ROOT

PROGRAMS = INSTALLED / "kubernetes"
PATH = f"{PROGRAMS}/programs/bin:{PROGRAMS}/containerd/usr/bin:{ROOT}/.build/clients/programs/bin:{SYSTEM_PATH}"
ADDRESS, PODS, SERVICES, API_SERVICE = "10.200.0.1", "10.244.0.0/24", "10.96.0.0/24", "10.96.0.1"
API_HOST = "kubernetes.default.svc.cluster.local"
PAUSE_IMAGE = "localhost/pause:1"


def write(name, content):
    """Writes text, or any other value as JSON, and returns the absolute path."""
    path = Path(name).absolute()
    path.parent.mkdir(exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content))
    return path


def create(kind, name, version="v1", **fields):
    manifest = {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}
    run("kubectl", "create", "--validate=false", "-f", "-", input=json.dumps(manifest))


def images(*arguments):
    return run("ctr", "-n", "k8s.io", "images", *arguments)


class Machine:
    """The processes of Kubernetes, which keep their files in the current directory."""

    def __init__(self):
        self.processes = {}

    def start(self):
        set_up_network()
        write_credentials()
        self.launch("etcd --unsafe-no-fsync --data-dir /run/etcd")
        self.launch(f"containerd --config {runtime_settings()}")
        self.launch(f"""kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address {ADDRESS}
            --tls-cert-file api.pem --tls-private-key-file api.key --token-auth-file tokens.csv
            --authorization-mode RBAC --service-cluster-ip-range {SERVICES} --kubelet-preferred-address-types InternalIP
            --service-account-key-file api.key --service-account-signing-key-file api.key
            --service-account-issuer https://{API_HOST}""")
        self.wait_for("containerd", lambda: attempt("ctr", "version").returncode == 0)
        images("import", pause_image())
        self.wait_for("the API server", lambda: attempt("kubectl", "get", "--raw", "/readyz").returncode == 0)
        alone = "--kubeconfig kubeconfig --leader-elect=false --secure-port 0"
        self.launch(f"kube-scheduler {alone}")
        self.launch(f"""kube-controller-manager {alone} --root-ca-file ca.pem --node-monitor-grace-period 10m
            --service-account-private-key-file api.key --flex-volume-plugin-dir /var/lib/volume-plugins""")
        self.launch(f"kubelet --kubeconfig kubeconfig --node-ip {ADDRESS} --config {kubelet_settings()}")
        self.launch(f"""kube-proxy --kubeconfig kubeconfig --cluster-cidr {PODS} --oom-score-adj 0
            --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0""")
        # The cache is that of a usual cluster. Without it, faults after a pod's change of address stay hidden.
        zone = "kubernetes cluster.local {\nkubeconfig kubeconfig test\nttl 30\n}"
        write("Corefile", f".:53 {{\nbind {ADDRESS}\n{zone}\ncache 30\n}}\n")
        self.launch("coredns")
        create_volumes()
        self.wait_for("the machine", lambda: " Ready " in run("kubectl", "get", "nodes"))

    def launch(self, command):
        words = shlex.split(command)
        with open(f"/var/log/{words[0]}.log", "w") as log:
            self.processes[words[0]] = spawn(*words, stdout=log, stderr=log)

    def wait_for(self, description, condition):
        """Waits, and fails at once if a part of Kubernetes has exited."""

        def check():
            for name, process in self.processes.items():
                assert process.poll() is None, f"{name} has exited:\n{run('tail', f'/var/log/{name}.log')}"
            return condition()

        return wait_for(description, check)


def set_up_network():
    """Gives the machine an address, but no link to the outside."""
    commands = f"""link set lo up
        link add machine up type bridge
        address add {ADDRESS}/24 dev machine
        route add {SERVICES} dev machine\n"""
    run("ip", "-batch", "-", input=commands)
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1")


def write_credentials():
    request = "openssl req -x509 -newkey rsa:2048 -nodes -days 2"
    run(*f"{request} -subj /CN=authority -keyout ca.key -out ca.pem".split())
    server = f"""{request} -subj /CN=api -keyout api.key -out api.pem -CA ca.pem -CAkey ca.key
        -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:{API_HOST},IP:{ADDRESS},IP:{API_SERVICE}"""
    run(*server.split())
    token = secrets.token_hex()
    write("tokens.csv", f"{token},admin,admin,system:masters\n")
    cluster = {"server": f"https://{ADDRESS}:6443", "certificate-authority": os.path.abspath("ca.pem")}
    settings = {
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "admin", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
    }  # fmt: skip
    os.environ["KUBECONFIG"] = str(write("kubeconfig", settings))


def runtime_settings():
    """Configures containerd and crun to use no cgroups, because those belong to the host."""
    [libraries] = PROGRAMS.glob("libyajl2/usr/lib/*-linux-*")
    crun = f"LD_LIBRARY_PATH='{libraries}' exec '{PROGRAMS}/crun/usr/bin/crun' --cgroup-manager=disabled"
    runtime = write("runtime", f'#!/bin/sh\n{crun} "$@"\n')
    runtime.chmod(0o755)
    plugin = {"type": "ptp", "ipam": {"type": "host-local", "subnet": PODS, "routes": [{"dst": "0.0.0.0/0"}]}}
    network = write("cni/pods.conflist", {"cniVersion": "0.4.0", "name": "pods", "plugins": [plugin]})
    unused = [f"io.containerd.snapshotter.v1.{name}" for name in ("aufs", "btrfs", "zfs", "devmapper")]
    settings = f"""version = 2
        disabled_plugins = {json.dumps([*unused, "io.containerd.internal.v1.opt"])}
        [plugins."io.containerd.grpc.v1.cri"]
        disable_cgroup = true
        disable_apparmor = true
        restrict_oom_score_adj = true
        sandbox_image = "{PAUSE_IMAGE}"
        [plugins."io.containerd.grpc.v1.cri".cni]
        bin_dir = "{PROGRAMS}/containernetworking-plugins/usr/lib/cni"
        conf_dir = "{network.parent}"
        [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
        runtime_type = "io.containerd.runc.v2"
        [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
        BinaryName = "{runtime}"
        """
    return write("containerd.toml", settings)


def kubelet_settings():
    signals = ("memory.available", "nodefs.available", "nodefs.inodesFree", "imagefs.available")
    settings = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
        "cgroupsPerQOS": False, "enforceNodeAllocatable": [], "protectKernelDefaults": True, "oomScoreAdj": 0,
        "failSwapOn": False, "evictionHard": dict.fromkeys(signals, "0%"), "imageGCHighThresholdPercent": 100,
        "localStorageCapacityIsolation": False, "maxOpenFiles": resource.getrlimit(resource.RLIMIT_NOFILE)[1],
        "volumePluginDir": "/var/lib/volume-plugins",
        "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "resolvConf": "",
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"},
    }  # fmt: skip
    return write("kubelet.json", settings)


def pause_image():
    """Builds the image whose process keeps the namespaces of a pod alive, as a Docker archive."""
    run("gcc", "-static", "-o", "pause", write("pause.c", "#include <unistd.h>\nint main() { for (;;) pause(); }\n"))
    run("tar", "-cf", "layer.tar", "pause")
    layer = "sha256:" + hashlib.sha256(Path("layer.tar").read_bytes()).hexdigest()
    settings = {"os": "linux", "architecture": run("dpkg", "--print-architecture")}
    settings |= {"config": {"Entrypoint": ["/pause"]}, "rootfs": {"type": "layers", "diff_ids": [layer]}}
    write("image.json", settings)
    write("manifest.json", [{"Config": "image.json", "RepoTags": [PAUSE_IMAGE], "Layers": ["layer.tar"]}])
    run("tar", "-cf", "pause.tar", "manifest.json", "image.json", "layer.tar")
    return "pause.tar"


def create_volumes():
    """Creates three volumes without a storage class, on plain directories."""
    anywhere = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    for name in ("volume-0", "volume-1", "volume-2"):
        os.mkdir(f"/var/lib/{name}")
        spec = {
            "capacity": {"storage": "20Gi"},
            "accessModes": ["ReadWriteOnce"],
            "local": {"path": f"/var/lib/{name}"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [anywhere]}},
        }
        create("PersistentVolume", name, spec=spec)
