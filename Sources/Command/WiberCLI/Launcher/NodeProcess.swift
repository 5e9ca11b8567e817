import Foundation
import WiberProcess

/// A child process that runs one node, and stops when this process dies.
enum NodeProcess {
    /// Starts `wiber serve`, and returns its process ID; call it on a ``SpawnThread``.
    ///
    /// Another thread passes the lines of the node's standard error to `logged`, and then calls
    /// `ended`.
    static func start(
        _ node: String,
        configurationPath: String,
        dataDirectory: String,
        adding variables: [String: String] = [:],
        logged: @escaping @Sendable (String) -> Void,
        ended: @escaping @Sendable (ChildProcess.Exit) -> Void
    ) throws -> Int32 {
        let child = try ChildProcess(
            [
                "serve", "--config", configurationPath, "--node", node, "--data", dataDirectory,
                "--parent", "\(getpid())",
            ],
            streams: [STDERR_FILENO],
            environment: ProcessInfo.processInfo.environment.merging(variables) { $1 },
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
