import Foundation
import Testing

extension EndToEnd {
    @Suite("Leftovers of a killed test run")
    struct LeftoversTests {
        @Test func `only the leftovers of ended runs are removed`() throws {
            let temporary = FileManager.default.temporaryDirectory
            // This stands for a test run. While it lives, other suites leave its files alone.
            let ended = try ChildProcess(
                ["/usr/bin/tail", "-f", "/dev/null"],
                folder: temporary,
                output: URL(filePath: "/dev/null"),
                errors: URL(filePath: "/dev/null")
            )
            let own = Leftovers.newFolder()
            let dead = temporary.appending(path: "wiber-run-\(ended.pid)-0badcafe")
            let volume = try Volume("n1", in: dead, megabytes: 16)
            let network = "wiber-run-\(ended.pid)-0badcafe-n1"
            defer {
                volume.close()
                _ = try? FileManager.default.removeItem(at: own)
                _ = try? FileManager.default.removeItem(at: dead)
            }
            try FileManager.default.createDirectory(at: own, withIntermediateDirectories: true)
            try Tool.run(["ip", "netns", "add", network])
            try ended.end(SIGKILL)
            Leftovers.remove()
            #expect(FileManager.default.fileExists(atPath: own.path))
            #expect(!FileManager.default.fileExists(atPath: dead.path))
            #expect(!FileManager.default.fileExists(atPath: "/run/netns/\(network)"))
            let mounts = try String(contentsOfFile: "/proc/self/mounts", encoding: .utf8)
            #expect(!mounts.contains(dead.path))
        }

        @Test func `a script ends although a task misses its cancellation`() throws {
            let script = """
                import asyncio, contextlib
                from wibertests.rig.tasks import run_async
                async def work(started):
                    started.set()
                    with contextlib.suppress(asyncio.CancelledError):
                        await asyncio.Future()
                    await asyncio.Future()
                async def main():
                    started = asyncio.Event()
                    task = asyncio.create_task(work(started))
                    await started.wait()
                    return task
                assert run_async(main()).cancelled()
                """
            let command = try Command.run(Python.program(script))
            #expect(command.isSuccess, "\(command.errors)")
        }

        @Test func `a script leaves no process behind in its directory`() throws {
            // The grandchild has a session of its own, and outlives its parent.
            let script = """
                import os, subprocess
                from wibertests.rig.scratch import scratch_directory
                with scratch_directory("wiber-scratch-") as directory:
                    shell = "setsid tail -f /dev/null >/dev/null 2>&1 & echo $!; wait"
                    parent = subprocess.Popen(shell, shell=True, stdout=subprocess.PIPE)
                    grandchild = int(parent.stdout.readline())
                assert not os.path.exists(f"/proc/{grandchild}"), "The grandchild still runs."
                assert not os.path.exists(directory)
                """
            let command = try Command.run(Python.program(script))
            #expect(command.isSuccess, "\(command.errors)")
        }
    }
}
