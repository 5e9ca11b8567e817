import Foundation
import Testing

/// A cluster with certificates for its nodes and for alice, whose HTTP ports use no TLS.
struct TLSFixture {
    let cluster: Cluster

    var node: Node { cluster.nodes[0] }

    /// With `hasInvalidCertificates`, the folders `expired` and `foreign` have such certificates.
    init(nodes: Int = 1, hasInvalidCertificates: Bool = false) throws {
        cluster = try Cluster(nodes: nodes)
        if hasInvalidCertificates {
            try generate("--out", "foreign")
            try FakeClock(node, in: cluster).set(.seconds(-10 * 86_400))
            try generate("--out", "expired", "--days", "1", launcher: node.launcher)
            node.launcher = []
            try copy("expired", to: "certs")
        }
        try generate("--renew")
        try configure()
    }

    /// `clients` has the keys of `tls.clients`, and `more` has top-level YAML.
    func configure(clients: String = "", timeout: String = "60s", more: String = "") throws {
        try cluster.configure(
            """
            tls:
              ca_file: certs/ca.pem
              cert_file: certs/{node}.pem
              key_file: certs/{node}.key
              timeout: \(timeout)
              http: false
              clients: { \(clients) }
            auth_timeout: 60s
            \(more)

            """
        )
    }

    /// Starts or restarts the first node with these settings.
    func start(clients: String = "", timeout: String = "60s", more: String = "") throws {
        try node.kill()
        try configure(clients: clients, timeout: timeout, more: more)
        try node.startAndWait(within: .seconds(60))
    }

    func wiber(_ arguments: [String], launcher: [String] = []) throws -> Command {
        try Command.run(
            launcher + [Settings.binary()] + arguments + ["--config", "cluster.yaml"],
            folder: cluster.folder,
            within: .seconds(60)
        )
    }

    @discardableResult
    func generate(_ options: String..., launcher: [String] = []) throws -> String {
        let arguments = ["tls", "generate", "--client", "alice"] + options
        let command = try wiber(arguments, launcher: launcher)
        try #require(command.isSuccess, "\(command.errors)")
        return command.output
    }

    /// Runs a check of `security/tls_ports.py`, by default against the first node's client port.
    @discardableResult
    func check(
        _ name: String,
        _ arguments: String...,
        port: Int? = nil,
        script: String = "wibertests.security.tls_ports"
    ) throws -> String {
        let words = Python.script(script) + [name, "\(port ?? node.port)"] + arguments
        let command = try Command.run(words, folder: cluster.folder, within: .seconds(180))
        try #require(command.isSuccess, "\(name): \(command.errors)\n\(cluster.logTails)")
        return command.output
    }

    /// Starts a program whose output goes to the file `background`.
    func launch(_ arguments: [String]) throws -> ChildProcess {
        let output = file("background")
        return try ChildProcess(arguments, folder: cluster.folder, output: output, errors: output)
    }

    /// Waits for a text in the first node's log.
    func awaitLog(_ text: String) throws {
        _ = try? eventually(text, within: .seconds(30)) { node.log.contains(text) }
        try #require(node.log.contains(text) as Bool, "no '\(text)' in:\n\(node.logTail)")
    }

    func file(_ path: String) -> URL { cluster.folder.appending(path: path) }

    func text(_ path: String) throws -> String {
        try String(contentsOf: file(path), encoding: .utf8)
    }

    /// Replaces a file or a folder.
    func copy(_ source: String, to target: String) throws {
        try? FileManager.default.removeItem(at: file(target))
        try FileManager.default.copyItem(at: file(source), to: file(target))
    }
}
