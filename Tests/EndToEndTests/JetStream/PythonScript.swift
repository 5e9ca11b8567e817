import Foundation

/// A running script from the folder `Clients`, whose arguments are the URLs of a cluster's nodes.
struct PythonScript {
    let process: ChildProcess
    private let file: URL

    init(_ name: String, on cluster: Cluster, launcher: [String] = []) throws {
        let command = [".venv/bin/python", "Tests/EndToEndTests/Clients/\(name)"].map {
            Settings.projectRoot.appending(path: $0).path
        }
        file = cluster.folder.appending(path: "\(name)-\(UUID().uuidString)")
        process = try ChildProcess(
            launcher + command + cluster.nodes.map { "nats://\($0.site.address):\($0.port)" },
            folder: cluster.folder,
            output: file,
            errors: file.appendingPathExtension("stderr")
        )
    }

    var output: String { (try? String(contentsOf: file, encoding: .utf8)) ?? "" }

    /// The end of what the script has written to standard error.
    var errors: Substring {
        let text = try? String(contentsOf: file.appendingPathExtension("stderr"), encoding: .utf8)
        return (text ?? "").suffix(2_000)
    }
}
