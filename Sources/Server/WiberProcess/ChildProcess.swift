import CWiber
import Foundation

/// A second copy of the running program, with one channel to its parent.
///
/// Every child process that Wiber starts is started here. The parent must call ``wait()`` once.
package struct ChildProcess: Sendable {
    /// How a process ended.
    package enum Exit: Equatable, Sendable {
        case status(Int32)
        case signal(Int32)
    }

    /// The system refused to start the process.
    package struct Failure: Error, CustomStringConvertible {
        /// The value of `errno`.
        package let code: Int32

        /// An error message with the cause.
        package var description: String {
            "Cannot start a process: \(String(cString: strerror(code)))."
        }
    }

    /// An environment for a child whose trap is an expected result, and needs no slow backtrace.
    package static var withoutBacktraces: [String: String] {
        var environment = ["SWIFT_BACKTRACE": "enable=no"]
        environment["LD_LIBRARY_PATH"] = ProcessInfo.processInfo.environment["LD_LIBRARY_PATH"]
        return environment
    }

    /// The process ID, which cannot belong to another process until ``wait()`` has returned.
    package let id: Int32
    /// The parent's end of the channel: a socket if the child reads from it, and otherwise a pipe.
    package let descriptor: Int32

    /// Starts the process.
    ///
    /// The standard `streams`, such as `STDOUT_FILENO`, are connected to the channel, and the
    /// others to `/dev/null`. A child that `hasOwnGroup` does not receive the terminal's Ctrl-C.
    package init(
        _ arguments: [String],
        streams: [Int32],
        environment: [String: String],
        directory: String? = nil,
        hasOwnGroup: Bool = false
    ) throws(Failure) {
        var ends: [Int32] = [-1, -1]
        let type = Int32(SOCK_STREAM.rawValue)
        let opened =
            streams.contains(STDIN_FILENO) ? socketpair(AF_UNIX, type, 0, &ends) : pipe(&ends)
        guard opened == 0 else { throw Failure(code: errno) }
        defer { close(ends[1]) }

        // The resolved path gives the child this program's name. If an upgrade has replaced the
        // file, the link stays unresolved, and still leads to the running version.
        let program = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath().path
        do {
            // A program that is called `nats-server` would take the arguments for that server's.
            id = try Self.spawn(
                program,
                words: ["wiber"] + arguments,
                streams: Dictionary(streams.map { ($0, ends[1]) }) { $1 },
                environment: environment,
                directory: directory,
                flags: hasOwnGroup ? POSIX_SPAWN_SETPGROUP : 0
            )
        } catch {
            close(ends[0])
            throw error
        }
        descriptor = ends[0]
    }

    /// Starts `program`, which is searched in `PATH` unless it has a slash, and returns its ID.
    ///
    /// `streams` has the descriptors for the standard streams. The others get `/dev/null`.
    private static func spawn(
        _ program: String,
        words: [String],
        streams: [Int32: Int32],
        environment: [String: String],
        directory: String? = nil,
        flags: Int32
    ) throws(Failure) -> Int32 {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        for (stream, descriptor) in streams.sorted(by: <) {
            posix_spawn_file_actions_adddup2(&actions, descriptor, stream)
        }
        for stream in STDIN_FILENO...STDERR_FILENO where streams[stream] == nil {
            posix_spawn_file_actions_addopen(&actions, stream, "/dev/null", O_RDWR, 0)
        }
        // An inherited descriptor would keep a node's ports bound and its data directory locked.
        _ = wiber_spawn_close_from(&actions, STDERR_FILENO + 1)
        if let directory { _ = wiber_spawn_in_directory(&actions, directory) }

        // The calling thread may block signals, which the child must not inherit.
        var (attributes, noSignals) = (posix_spawnattr_t(), sigset_t())
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        posix_spawnattr_setsigmask(&attributes, &noSignals)
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK | flags))

        var id: Int32 = 0
        let code = withVectors(words, environment) {
            posix_spawnp(&id, program, &actions, &attributes, $0, $1)
        }
        guard code == 0 else { throw Failure(code: code) }
        return id
    }

    /// Passes the arguments and the environment to `start` in the form that `execve` takes.
    static func withVectors(
        _ words: [String],
        _ environment: [String: String],
        start: ([UnsafeMutablePointer<CChar>?], [UnsafeMutablePointer<CChar>?]) -> Int32
    ) -> Int32 {
        let words = words.map { strdup($0) } + [nil]
        // Only the main process of a service may report its state to systemd.
        let inherited = environment.filter { $0.key != "NOTIFY_SOCKET" }
        let variables = inherited.map { strdup("\($0.key)=\($0.value)") } + [nil]
        defer { for text in words + variables { free(text) } }
        return start(words, variables)
    }

    /// Waits for the next part of the child's output, and returns `nil` at its end or on an error.
    package func read() -> [UInt8]? {
        var buffer = [UInt8](repeating: 0, count: 64 << 10)
        while true {
            let count = Glibc.read(descriptor, &buffer, buffer.count)
            if count < 0, errno == EINTR { continue }
            return count > 0 ? Array(buffer[..<count]) : nil
        }
    }

    /// Reads all of the child's output as UTF-8.
    package func readAll() -> String {
        String(decoding: Array(AnyIterator(read).joined()), as: UTF8.self)
    }

    /// Closes the channel, and waits until the process has ended.
    @discardableResult package func wait() -> Exit {
        close(descriptor)
        return Self.wait(for: id)
    }

    static func wait(for id: Int32) -> Exit {
        var status: Int32 = 0
        while waitpid(id, &status, 0) < 0, errno == EINTR {}
        return status & 0x7f == 0 ? .status(status >> 8 & 0xff) : .signal(status & 0x7f)
    }
}
