import Foundation

/// A child process that runs one node, and stops when this process dies.
enum NodeProcess {
    /// Prepares `wiber serve`, for the caller to start on a ``SpawnThread``.
    static func make(_ node: String, configurationPath: String, dataDirectory: String) -> Process {
        let process = Process()
        process.executableURL = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath()
        process.arguments = [
            "serve", "--config", configurationPath, "--node", node, "--data", dataDirectory,
            "--parent", "\(getpid())",
        ]
        process.standardInput = FileHandle.nullDevice
        // The node writes its log to its own console.log.
        process.standardOutput = FileHandle.nullDevice
        return process
    }
}
