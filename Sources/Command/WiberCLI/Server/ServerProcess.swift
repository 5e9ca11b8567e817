import Foundation
import WiberBase
import WiberConfig

/// The files and signals through which other programs find and control a `nats-server` process.
struct ServerProcess: Sendable {
    let options: ProcessOptions

    /// The file that lists the open ports, under the name that nats-server gives it.
    private var portsFile: String? {
        options.portsDirectory.map { "\($0)/\(DropInServer.programName)_\(getpid()).ports" }
    }

    /// Sends a signal to the servers that the request names.
    static func send(_ request: SignalRequest) throws(OptionError) {
        var failures: [String] = []
        for id in try request.processes(servers: otherServers) where kill(id, request.signal) != 0 {
            let reason = String(cString: strerror(errno))
            failures.append("Cannot signal process \(id): \(reason).")
        }
        guard failures.isEmpty else { throw OptionError(failures.joined(separator: " ")) }
    }

    /// The URL of a port for programs on this machine.
    static func url(_ scheme: String, host: String, port: Int) -> String {
        let local = ["0.0.0.0": "127.0.0.1", "::": "::1"][host] ?? host
        return "\(scheme)://\(HostPort(host: local, port: port))"
    }

    /// Writes the process ID, which stays after the exit, as with nats-server.
    func writeID() throws(OptionError) {
        guard let path = options.pidFile else { return }
        do {
            // The file may be writable in a directory that is not, so it is written in place.
            try Data("\(getpid())".utf8).write(to: URL(filePath: path))
        } catch {
            throw OptionError("Could not write pidfile \(path). Check its directory.")
        }
    }

    /// Writes the URLs of the open ports, by their kind.
    func writePorts(_ urls: [String: [String]]) throws(OptionError) {
        guard let portsFile else { return }
        do {
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
            try encoder.encode(urls).write(to: URL(filePath: portsFile), options: .atomic)
        } catch {
            throw OptionError("Could not write the ports file \(portsFile). Check its directory.")
        }
    }

    func removePorts() { if let portsFile { unlink(portsFile) } }

    private static func otherServers() -> [Int32] {
        let entries = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
        return entries.compactMap { Int32($0) }.filter { id in
            // A process may end at any time, which makes its name unreadable.
            let name = try? FileHandle(forReadingAtPath: "/proc/\(id)/comm")?.read(upToCount: 64)
            return id != getpid() && name == Data((DropInServer.programName + "\n").utf8)
        }
    }
}
