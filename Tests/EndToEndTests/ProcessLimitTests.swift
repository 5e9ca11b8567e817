import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("File limits, file modes and standard error")
    struct ProcessLimitTests {
        private static let payload = String(repeating: "x", count: 500_000)

        @Test func `idle connections leave descriptors for storage, probes and peers`() throws {
            let cluster = try Cluster(nodes: 3)
            let node = cluster.nodes[0]
            node.launcher = ["/usr/bin/prlimit", "--nofile=128"]
            try cluster.startAll()
            let client = try node.client()
            try cluster.nodes[1].kill()
            let idle = try [node.httpPort, node.rpcPort, node.port].flatMap { port in
                try (0..<130).map { _ in try Socket(port: port) }
            }
            try cluster.nodes[1].startAndWait()
            for _ in 0..<12 {
                try eventually("a publish is stored") {
                    try client.request("PUB notes \(Self.payload)").hasPrefix("OK")
                }
            }
            try node.waitUntilReady()
            #expect(try node.client().readLine() == "-ERR 'maximum connections exceeded'")
            #expect(try node.wiber("ping").errors.contains("connection limit"))
            #expect(try node.wiber("pub", "notes", "no").errors.contains("connection limit"))
            #expect(!node.log.contains("waiting for a file descriptor"))
            withExtendedLifetime(idle) {}
        }

        @Test func `storage waits for a descriptor when the process has none left`() throws {
            let cluster = try Cluster(nodes: 1)
            let node = cluster.nodes[0]
            node.launcher = ["/usr/bin/prlimit", "--nofile=256"]
            try node.startAndWait()
            let client = try node.client()
            let pid = "\(try #require(node.process).pid)"
            try Tool.run(["prlimit", "--pid", pid, "--nofile=3:"])
            // The third message makes the node open a new segment.
            for _ in 0..<3 { try client.send("PUB notes \(Self.payload)") }
            try eventually("the wait is logged") {
                !node.isRunning || node.log.contains("waiting for a file descriptor")
            }
            try #require(node.isRunning, "\(node.logTail)")
            try Tool.run(["prlimit", "--pid", pid, "--nofile=256:"])
            for _ in 0..<3 { _ = try client.readLine() }
            #expect(try client.request("PUB notes after").hasPrefix("OK"))
            try node.waitUntilReady()
        }

        @Test func `only the owner can read the data directory`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            for _ in 0..<3 { try node.client().store("notes", Self.payload) }
            let files = FileManager.default
            let root = node.data.deletingLastPathComponent().path
            try eventually("a segment") {
                try files.subpathsOfDirectory(atPath: root).contains { $0.contains("-notes/") }
            }
            // A running node may rename a file after it was listed.
            try node.kill()
            let paths = try files.subpathsOfDirectory(atPath: root)
            #expect(paths.contains("n1/wiber.pid") && paths.contains("n1/logs/console.log"))
            for path in [""] + paths {
                var status = stat()
                try #require(stat(root + "/" + path, &status) == 0)
                let isDirectory = status.st_mode & S_IFMT == S_IFDIR
                #expect(status.st_mode & 0o777 == (isDirectory ? 0o700 : 0o600), "\(path)")
            }
        }

        @Test func `a full standard error pipe blocks neither a node nor its exit`() throws {
            let cluster = try Cluster(nodes: 1)
            let node = cluster.nodes[0]
            let pipe = cluster.folder.appending(path: "pipe").path
            try #require(mkfifo(pipe, 0o600) == 0)
            let descriptor = open(pipe, O_RDWR | O_NONBLOCK | O_CLOEXEC)
            defer { close(descriptor) }
            while write(descriptor, [UInt8](repeating: 0, count: 4_096), 4_096) > 0 {}
            node.launcher = ["/bin/sh", "-c", #"exec "$@" 2>"$0""#, pipe]
            try node.startAndWait()
            try node.client().store("notes", "hello")
            #expect(try node.terminate() == .code(0))
            // The error message of a failed start cannot be written either.
            try FileManager.default.removeItem(at: node.data.appending(path: "super"))
            try node.start()
            #expect(try node.process?.wait(within: .seconds(15)) == .code(1))
        }
    }
}
