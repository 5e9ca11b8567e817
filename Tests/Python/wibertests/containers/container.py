"""Runs commands from the container image as an engine would, with namespaces only. Needs root.

    image = Image("wiber-0.4.0-linux-amd64.oci.tar", "/tmp/empty-folder")
    server = Container(image, ["-js"], network="/run/netns/a", mounts={"/data": image.volume("/data")})
    server.exec("wiber", "pub", "news", "hello").returncode
    server.stop()

To run the image in the caller's network namespace:

    python -m wibertests.containers.container ARCHIVE [COMMAND...]
"""

import contextlib
import ctypes
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

LIBC = ctypes.CDLL(None, use_errno=True)
READ_ONLY, REMOUNT, BIND, RECURSIVE = 1, 32, 4096, 16384
PARENT_DEATH_SIGNAL, DETACH = 1, 2
TOOLS = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}


def run(*command):
    """Returns the output of a command of this machine, which must succeed."""
    result = subprocess.run(list(map(str, command)), env=TOOLS, capture_output=True, text=True)
    assert result.returncode == 0, f"{command}: {result.stdout}{result.stderr}"
    return result.stdout


def eventually(what, probe, seconds=90):
    """Polls until `probe` returns a true value, and returns that value."""
    end = time.monotonic() + seconds
    while not (value := probe()):
        assert time.monotonic() < end, f"{what} did not happen within {seconds} s"
        time.sleep(0.05)
    return value


class Image:
    """An image that umoci has unpacked into `folder`."""

    def __init__(self, archive, folder):
        self.folder = Path(folder)
        layout = self.folder / "layout"
        layout.mkdir(parents=True)
        run("tar", "-xf", archive, "-C", layout)
        names = json.loads((layout / "index.json").read_text())["manifests"][0]["annotations"]
        image = f"{layout}:{names['org.opencontainers.image.ref.name']}"
        self.root = self.folder / "root"
        run("umoci", "raw", "unpack", "--image", image, self.root)
        self.config = json.loads(run("skopeo", "inspect", "--config", "--raw", f"oci:{image}"))["config"]

    def new_folder(self):
        """Returns an empty directory that belongs to root, like a new bind mount."""
        folder = Path(tempfile.mkdtemp(dir=self.folder))
        folder.chmod(0o755)
        return folder

    def volume(self, path):
        """Returns a new named volume, with the owner and the content of `path` in the image."""
        folder = self.new_folder()
        if (self.root / path[1:]).is_dir():
            run("cp", "-aT", self.root / path[1:], folder)
        return folder


class Container:
    """A running container. Its first process has PID 1, and sees only the image and the mounts.

    `command` and `entrypoint` override the image's, as in Compose. `network` is the file of a network
    namespace, "new" for one with only loopback, or None for the caller's. `mounts` maps a path in the
    container to a path on this machine, which may end in ":ro". `files` maps a path to its text.
    """

    def __init__(
        self,
        image,
        command=(),
        *,
        entrypoint=None,
        network="new",
        mounts=None,
        files=None,
        environment=None,
        user=None,
        hostname="container",
        read_only=True,
        output=None,
    ):
        config, folder = image.config, image.new_folder()
        self.image, self.log_file = image, folder / "log"
        self.user, _, group = (user or config["User"]).partition(":")
        self.group = group or "0"
        self.environment = {**dict(x.split("=", 1) for x in config["Env"]), "HOSTNAME": hostname, **(environment or {})}
        mounts = {path: str(source) for path, source in (mounts or {}).items()}
        for path in config["Volumes"].keys() - mounts.keys():
            mounts[path] = str(image.volume(path))
        hosts = f"127.0.0.1 localhost\n::1 localhost\n127.0.1.1 {hostname}\n"
        plan = {
            "image": str(image.root), "folder": str(folder), "mounts": mounts, "hostname": hostname,
            "files": {"/etc/hosts": hosts, **(files or {})}, "read_only": read_only,
            "command": [*(config["Entrypoint"] if entrypoint is None else entrypoint), *command],
            "environment": self.environment, "user": int(self.user), "group": int(self.group),
            "directory": config["WorkingDir"], "is_new_network": network == "new",
        }  # fmt: skip
        (folder / "plan").write_text(json.dumps(plan))
        join = {None: [], "new": ["unshare", "--net"]}.get(network, ["nsenter", f"--net={network}"])
        isolate = ["unshare", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child"]
        with open(self.log_file, "w") as log:
            self.process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *join, *isolate,
                 sys.executable, "-B", __file__, "--inside", folder / "plan"],
                env=TOOLS, stdin=subprocess.DEVNULL, stdout=output or log, stderr=subprocess.STDOUT)  # fmt: skip
        self.first = None
        eventually("the start of the container", self.has_started)

    def has_started(self):
        try:
            children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text()
            pid = int(children.split()[0])
            # A command line is empty during an exec.
            words = Path(f"/proc/{pid}/cmdline").read_bytes()
            if words and b"--inside" not in words:
                self.first = pid
        except (OSError, IndexError):
            pass
        return self.first or self.process.poll() is not None

    @property
    def pid(self):
        """The ID on this machine of the container's first process, or None after its exit."""
        return self.first if self.process.poll() is None else None

    def start(self, *command):
        """Starts another process in the container."""
        pid = self.pid
        assert pid, f"the container has exited:\n{self.log()}"
        enter = ["/usr/bin/nsenter", f"--target={pid}", "--mount", "--uts", "--ipc", "--net", "--pid",
                 "--root", "--wd", f"--setuid={self.user}", f"--setgid={self.group}"]  # fmt: skip
        return subprocess.Popen(
            [*enter, *command],
            env=self.environment,
            text=True,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )

    def exec(self, *command):
        """Runs a command like `docker exec`. The result's `stdout` includes standard error."""
        process = self.start(*command)
        output, _ = process.communicate(timeout=120)
        return subprocess.CompletedProcess(command, process.returncode, output)

    def output(self, *command):
        """Returns the output of a command, which is repeated until it succeeds."""
        results = []
        try:
            eventually(command, lambda: results.append(self.exec(*command)) or results[-1].returncode == 0)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{results[-1:]}\n{self.log()[-2000:]}") from None
        return results[-1].stdout

    def wait_until_healthy(self):
        self.output(*self.image.config["Healthcheck"]["Test"][1:])
        return self

    def is_healthy(self):
        """Runs the image's health check."""
        return self.exec(*self.image.config["Healthcheck"]["Test"][1:]).returncode == 0

    def log(self):
        return self.log_file.read_text()

    def wait(self):
        return self.process.wait(timeout=120)

    def stop(self, number=signal.SIGTERM):
        """Signals the first process if it is running, and returns the exit status."""
        if pid := self.pid:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        return self.wait()


def mount(source, target, kind="", flags=0, options=""):
    if LIBC.mount(str(source).encode(), str(target).encode(), kind.encode(), flags, options.encode()):
        raise OSError(ctypes.get_errno(), f"cannot mount {source} on {target}")


def bind(source, target):
    """Mounts a file or directory, and creates the mount point."""
    path = source.removesuffix(":ro")
    (target if os.path.isdir(path) else target.parent).mkdir(parents=True, exist_ok=True)
    if not target.exists():
        target.touch()
    mount(path, target, flags=BIND | RECURSIVE)
    if path != source:
        mount("", target, flags=BIND | REMOUNT | READ_ONLY)


def enter(plan):
    """Builds the container's file system, and executes its command. Runs as PID 1."""
    os.umask(0o022)
    folder = Path(plan["folder"])
    # The writable layer is in memory, because an overlay cannot be the upper layer of another.
    layer, root = folder / "layer", folder / "root"
    layer.mkdir(), root.mkdir()
    mount("tmpfs", layer, "tmpfs")
    (layer / "upper").mkdir(), (layer / "work").mkdir()
    layers = f"lowerdir={plan['image']},upperdir={layer}/upper,workdir={layer}/work"
    mount("overlay", root, "overlay", options=layers)
    mount("proc", root / "proc", "proc")
    mount("tmpfs", root / "dev", "tmpfs", options="mode=755")
    (root / "dev/shm").mkdir()
    mount("tmpfs", root / "dev/shm", "tmpfs", options="size=64m")
    for name in ("null", "zero", "random", "urandom"):
        bind(f"/dev/{name}", root / "dev" / name)
    for path, text in plan["files"].items():
        (root / path[1:]).parent.mkdir(parents=True, exist_ok=True)
        (root / path[1:]).write_text(text)
    for path, source in sorted(plan["mounts"].items()):
        bind(source, root / path[1:])
    if plan["is_new_network"]:
        run("ip", "link", "set", "lo", "up")
    LIBC.sethostname(plan["hostname"].encode(), len(plan["hostname"]))
    os.chdir(root)
    run("pivot_root", ".", ".")
    assert LIBC.umount2(b".", DETACH) == 0
    os.chdir(plan["directory"])
    if plan["read_only"]:
        mount("", "/", flags=BIND | REMOUNT | READ_ONLY)
    os.setgroups([])
    os.setgid(plan["group"])
    os.setuid(plan["user"])
    # Changing the user has cleared this.
    LIBC.prctl(PARENT_DEATH_SIGNAL, signal.SIGKILL)
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    os.execvpe(plan["command"][0], plan["command"], plan["environment"])


if __name__ == "__main__":
    if sys.argv[1] == "--inside":
        enter(json.loads(Path(sys.argv[2]).read_text()))
    with tempfile.TemporaryDirectory() as scratch:
        sys.exit(Container(Image(sys.argv[1], scratch), sys.argv[2:], network=None, output=sys.stdout).wait())
