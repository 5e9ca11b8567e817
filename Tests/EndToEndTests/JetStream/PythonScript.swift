import Foundation

/// A running script of `wibertests`, whose arguments are the URLs of a cluster's nodes.
struct PythonScript {
    let process: ChildProcess
    private let file: URL

    init(_ module: String, on cluster: Cluster, launcher: [String] = []) throws {
        let command = Python.script(module)
        file = cluster.folder.appending(path: "\(module)-\(UUID().uuidString)")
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
