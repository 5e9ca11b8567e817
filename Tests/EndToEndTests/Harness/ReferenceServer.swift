import Foundation
import Glibc
import Testing

/// The nats-server that `./dev` installs, running on a free port.
final class ReferenceServer {
    let port: Int
    let process: ChildProcess

    /// Starts the server in `folder`, with `configuration` as the text of its configuration file.
    init(in folder: URL, configuration: String = "") throws {
        let binary = Settings.projectRoot.appending(path: ".venv/bin/nats-server").path
        try #require(
            FileManager.default.isExecutableFile(atPath: binary),
            "no .venv with nats-server: run ./dev check --all, which makes it"
        )
        port = try FreePorts.take(1)[0]
        let file = folder.appending(path: "nats-server.conf")
        try Data("listen: \"127.0.0.1:\(port)\"\n\(configuration)\n".utf8).write(to: file)
        let output = folder.appending(path: "nats-server.out")
        process = try ChildProcess(
            [binary, "-c", file.path, "-l", "/dev/null"],
            folder: folder,
            output: output,
            errors: output
        )
        try obtain("nats-server") { try Socket(port: port) }
    }

    deinit { _ = try? process.end(SIGKILL) }
}
