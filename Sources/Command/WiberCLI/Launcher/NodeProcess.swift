import Foundation
import WiberConfig
import WiberProcess

/// A child process that runs one node, and stops when this process dies.
enum NodeProcess {
    /// Starts `wiber serve`, and returns its process ID; call it on a ``SpawnThread``.
    ///
    /// Another thread passes the lines of the node's standard error to `logged`, and then calls
    /// `ended`. The node shares the machine's memory with the others of `nodeCount`.
    static func start(
        _ node: String,
        configurationPath: String,
        dataDirectory: String,
        nodeCount: Int,
        adding variables: [String: String] = [:],
        logged: @escaping @Sendable (String) -> Void,
        ended: @escaping @Sendable (ChildProcess.Exit) -> Void
    ) throws -> Int32 {
        var environment = ProcessInfo.processInfo.environment.merging(variables) { $1 }
        if environment[AvailableMemory.variable, default: ""].isEmpty {
            let share = AvailableMemory.detected.shared(by: nodeCount)
            environment[AvailableMemory.variable] = "\(share.bytes)"
        }
        let child = try ChildProcess(
            [
                "serve", "--config", configurationPath, "--node", node, "--data", dataDirectory,
                "--parent", "\(getpid())",
            ],
            streams: [STDERR_FILENO],
            environment: environment,
            hasOwnGroup: true
        )
        Thread.detachNewThread {
            let splitter = LineSplitter()
            while let bytes = child.read() {
                for line in splitter.lines(in: bytes) { logged(line) }
            }
            splitter.last().map(logged)
            ended(child.wait())
        }
        return child.id
    }
}
