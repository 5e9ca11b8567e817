import Foundation
import Glibc
import Synchronization
import Testing
import WiberClient

/// One node of either kind, which tests kill, pause and restart.
final class ServerProcess: Sendable {
    let name: String
    let port: Int
    private let arguments: [String]
    private let output: URL
    private let pid = Mutex<pid_t?>(nil)

    init(name: String, port: Int, arguments: [String], output: URL) {
        self.name = name
        self.port = port
        self.arguments = arguments
        self.output = output
    }

    var address: String { "127.0.0.1:\(port)" }
    var url: String { "nats://\(address)" }
    var isRunning: Bool { pid.withLock { $0 != nil } }

    /// The end of the log, for failure messages.
    var logTail: String {
        let log = (try? String(contentsOf: output, encoding: .utf8)) ?? ""
        return log.split(separator: "\n").suffix(15).joined(separator: "\n")
    }

    /// Starts the process with its earlier data, and does not wait for it.
    func launch() throws {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0)
        let flags = O_WRONLY | O_CREAT | O_APPEND
        posix_spawn_file_actions_addopen(&actions, 1, output.path, flags, 0o644)
        posix_spawn_file_actions_adddup2(&actions, 1, 2)
        // A child inherits its thread's signal mask, and Swift's threads block all signals.
        var (attributes, noSignals) = (posix_spawnattr_t(), sigset_t())
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        posix_spawnattr_setsigmask(&attributes, &noSignals)
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK))
        let words: [UnsafeMutablePointer<CChar>?] = arguments.map { strdup($0) } + [nil]
        defer { for word in words { free(word) } }
        var child: pid_t = 0
        let result = posix_spawn(&child, arguments[0], &actions, &attributes, words, [nil])
        try #require(result == 0, "Cannot start \(arguments[0]). Run ./dev check --all to get it.")
        pid.withLock { $0 = child }
    }

    /// Starts the process again after ``kill()``, and waits until it accepts clients.
    func restart() async throws {
        try launch()
        try await obtain("A connection to \(name)") {
            try await WiberClient.connect(url, options: .quiet).close()
        }
    }

    /// Sends SIGKILL, and waits for the process to exit.
    func kill() {
        guard let child = pid.withLock({ $0.take() }) else { return }
        Glibc.kill(child, SIGKILL)
        while waitpid(child, nil, 0) < 0, errno == EINTR {}
    }

    /// Collects the wait status of a process that has exited by itself; `nil` while it runs.
    func exitStatus() -> Int32? {
        pid.withLock { child in
            var status: Int32 = 0
            guard let running = child, waitpid(running, &status, WNOHANG) > 0 else { return nil }
            child = nil
            return status
        }
    }

    /// Freezes the process, whose connections stay open, and waits until all threads have stopped.
    func pause() {
        guard let child = pid.withLock({ $0 }) else { return }
        Glibc.kill(child, SIGSTOP)
        while waitpid(child, nil, WUNTRACED) < 0, errno == EINTR {}
    }

    func resume() { signal(SIGCONT) }
    func enterLameDuckMode() { signal(SIGUSR2) }

    private func signal(_ number: Int32) {
        if let child = pid.withLock({ $0 }) { Glibc.kill(child, number) }
    }
}

/// Hands out unused ports, by the rules of `FreePorts` in the end-to-end tests.
enum Ports {
    private static let slot = getenv("WIBER_TEST_SLOT").flatMap { Int(String(cString: $0)) } ?? 0
    private static let share = Array(stride(from: 10_000 + slot, to: 32_000, by: 10))
    private static let position = Atomic(Int.random(in: share.indices))

    static func take() throws -> Int {
        for _ in share {
            let port = share[position.add(1, ordering: .relaxed).newValue % share.count]
            if isFree(port) { return port }
        }
        throw POSIXError(.EADDRINUSE)
    }

    private static func isFree(_ port: Int) -> Bool {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        defer { close(descriptor) }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = in_port_t(port).bigEndian
        address.sin_addr.s_addr = inet_addr("127.0.0.1")
        return withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
    }
}
