import Glibc

/// The value of `--signal`, which is a command and optionally `=` and the servers that get it.
package struct SignalRequest: Equatable, Sendable {
    private static let signals = [
        "reload": SIGHUP, "reopen": SIGUSR1, "ldm": SIGUSR2, "quit": SIGINT, "term": SIGTERM,
        "stop": SIGKILL,
    ]

    /// The number of the signal.
    package let signal: Int32
    /// A process ID, a prefix of IDs with `*`, or a file with either; empty for the only server.
    private let target: String

    init(_ text: String) throws(OptionError) {
        let command = String(text.prefix { $0 != "=" })
        guard let signal = Self.signals[command] else {
            let known = Self.signals.keys.sorted().joined(separator: ", ")
            throw OptionError("Unknown signal '\(command)'. Use one of: \(known).")
        }
        self.signal = signal
        target = String(text.dropFirst(command.count + 1))
    }

    /// The processes that get the signal; `servers` lists the other processes named nats-server.
    package func processes(servers: () -> [Int32]) throws(OptionError) -> [Int32] {
        let file = target.isEmpty ? nil : SettingsSource.process.read(target)
        let text = file.map { String(decoding: $0, as: UTF8.self).filter { !$0.isWhitespace } }
        let pattern = text ?? target
        guard target.isEmpty || pattern.hasSuffix("*") else {
            // Zero and negative numbers would signal whole groups of processes.
            if let id = Int32(pattern), id > 0 { return [id] }
            throw OptionError("'\(target)' is neither a process ID nor a file that has one.")
        }
        let found = servers().filter { "\($0)".hasPrefix(pattern.dropLast()) }.sorted()
        guard !found.isEmpty else { throw OptionError("No nats-server process is running.") }
        guard found.count == 1 || !target.isEmpty else {
            let list = found.map { "\($0)" }.joined(separator: ", ")
            throw OptionError("Several nats-server processes are running (\(list)). Add =PID.")
        }
        return found
    }
}
