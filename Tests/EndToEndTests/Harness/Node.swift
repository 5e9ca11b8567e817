import Foundation
import Glibc

/// A node process that tests start, kill and restart.
final class Node {
    let id: String
    let port: Int
    let rpcPort: Int
    let httpPort: Int
    let site: Site
    /// The node's own file system, if it has one.
    let volume: Volume?
    /// A command prefix that executes the node under the same process ID, such as `strace -D`.
    var launcher: [String] = []
    /// Whether the node starts with `--join`.
    var joins = false
    /// Whether it may form a cluster while other nodes are missing.
    var forcesBootstrap = false
    private let folder: URL
    private let configuration: URL
    private(set) var process: ChildProcess?

    init(
        id: String,
        ports: [Int],
        folder: URL,
        configuration: URL,
        site: Site = .loopback,
        volume: Volume? = nil
    ) {
        self.id = id
        self.site = site
        self.volume = volume
        port = ports[0]
        rpcPort = ports[1]
        httpPort = ports[2]
        self.folder = folder
        self.configuration = configuration
    }

    var data: URL { root.appending(path: id) }
    private var root: URL { volume?.mountPoint ?? folder.appending(path: "data") }
    var isRunning: Bool { process?.isRunning ?? false }
    private var errors: URL { folder.appending(path: "\(id).stderr") }

    /// The node's standard error, across all of its starts.
    var log: String { (try? String(contentsOf: errors, encoding: .utf8)) ?? "" }

    /// The end of the log, for failure messages.
    var logTail: String { log.split(separator: "\n").suffix(15).joined(separator: "\n") }

    func start() throws {
        process = try ChildProcess(
            site.launcher + launcher + [
                try Settings.binary(), "serve", "--config", configuration.path, "--node", id,
                "--data", root.path,
            ] + (joins ? ["--join"] : []) + (forcesBootstrap ? ["--force-bootstrap"] : []),
            folder: folder,
            output: folder.appending(path: "\(id).stdout"),
            errors: errors
        )
    }

    func startAndWait(within limit: Duration = .seconds(60)) throws {
        try start()
        try waitUntilReady(within: limit)
    }

    /// Waits until `/healthz` succeeds, or throws as soon as the process exits.
    func waitUntilReady(within limit: Duration = .seconds(60)) throws {
        let exit: ChildProcess.Exit? = try obtain("\(id) ready", within: limit) {
            if let exit = process?.poll() { return .some(exit) }
            let response = try HTTP.get("/healthz", port: httpPort, at: site)
            guard response.status == 200 else {
                throw UnexpectedReply(request: "/healthz", reply: response.text)
            }
            return .some(nil)
        }
        if let exit { throw NodeEnded(id: id, exit: exit, log: logTail) }
    }

    /// Sends SIGKILL, and waits for the process to exit.
    func kill() throws {
        try process?.end(SIGKILL)
    }

    /// Sends SIGSTOP, and waits for its effect.
    ///
    /// All threads keep running until the one that gets the signal is scheduled.
    func freeze() throws {
        process?.signal(SIGSTOP)
        let status = "/proc/\(process?.pid ?? 0)/status"
        try eventually("\(id) has stopped") {
            try String(contentsOfFile: status, encoding: .utf8).contains("(stopped)")
        }
    }

    /// Simulates a power cut: kills the node, discards its unsynced data, and remounts its volume.
    func cutPower() throws {
        process?.signal(SIGKILL)
        try volume?.cutPower()
        try endPowerCut()
    }

    /// Waits for the killed process, and remounts the volume that was shut down.
    func endPowerCut() throws {
        try kill()
        try volume?.remount()
    }

    /// Sends SIGTERM, and waits for the process to exit.
    @discardableResult
    func terminate() throws -> ChildProcess.Exit? {
        try process?.end(SIGTERM)
    }

    var endpoint: Endpoint { Endpoint(site: site, port: port) }

    func client() throws -> LineClient {
        try obtain("a connection to \(id)") { try LineClient(port: port, at: site) }
    }

    /// The resident memory of the process.
    ///
    /// `isPrivate` leaves out the pages of the binary. How many of those the kernel maps depends on
    /// its page cache.
    func megabytes(isPrivate: Bool = false) throws -> Double {
        let path = "/proc/\(process?.pid ?? 0)/status"
        let text = try String(contentsOfFile: path, encoding: .utf8)
        let field = isPrivate ? "RssAnon:" : "VmRSS:"
        let line = text.split(separator: "\n").first { $0.hasPrefix(field) }
        let digits = line?.filter(\.isNumber) ?? ""
        guard let kilobytes = Double(digits) else {
            throw UnexpectedReply(request: path, reply: text)
        }
        return kilobytes / 1_000
    }

    func topic(_ name: String) throws -> TopicReport {
        try HTTP.json(TopicReport.self, "/api/topics/\(name)", port: httpPort, at: site)
    }
}

/// A node exited unexpectedly.
struct NodeEnded: Error, CustomStringConvertible {
    let id: String
    let exit: ChildProcess.Exit
    let log: String
    var description: String { "\(id) ended with \(exit):\n\(log)" }
}
