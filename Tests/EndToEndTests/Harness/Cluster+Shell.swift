import Foundation
import Testing

extension Cluster {
    /// Runs a Bash script in the cluster's folder, in which `wiber` connects to any of the nodes.
    ///
    /// The output includes standard error.
    func shell(_ script: String) throws -> Command {
        let binaries = URL(filePath: try Settings.binary()).deletingLastPathComponent().path
        return try Command.run(
            ["/bin/bash", "-c", "exec 2>&1\n" + script],
            folder: folder,
            environment: [
                "PATH": "\(binaries):\(ProcessInfo.processInfo.environment["PATH"] ?? "")",
                "WIBER_SERVER": servers,
            ],
            within: .seconds(90)
        )
    }

    /// Runs a script in which every command must succeed, and returns its output.
    @discardableResult
    func succeed(_ script: String) throws -> String {
        let command = try shell("set -eo pipefail\n" + script)
        try #require(command.isSuccess, "\(script)\n\(command.output)")
        return command.output
    }

    /// Expects a script to exit with status 1, and to print `text`.
    func expectFailure(_ script: String, saying text: String) throws {
        let command = try shell(script)
        #expect(command.exit == .code(1) && command.output.contains(text), "\(script)\n\(command)")
    }

    /// Runs a Python program, which can import nats-py, in the cluster's folder.
    func python(_ program: String) throws -> Command {
        try Command.run(
            Python.program(program),
            folder: folder,
            within: .seconds(60)
        )
    }

    /// The client addresses of all nodes, separated by commas.
    var servers: String { nodes.map { "127.0.0.1:\($0.port)" }.joined(separator: ",") }
}
