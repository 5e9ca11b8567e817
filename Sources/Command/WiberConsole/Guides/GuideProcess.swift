import CWiber
import Foundation

/// The parent's end of a ``GuideWorker``.
///
/// Its blocking calls run on a queue of its own, never on an event loop or a cooperative thread.
/// Releasing it kills the worker.
final class GuideProcess: Sendable {
    /// The longest wait for a reply.
    ///
    /// The worker has the lowest priority, so it may be slow.
    private static let replySecondsMax = 60
    private static let replyBytesMax = 16 << 20

    private let queue: DispatchQueue
    private let pid: pid_t
    private let socket: Int32

    private init(queue: DispatchQueue, pid: pid_t, socket: Int32) {
        self.queue = queue
        self.pid = pid
        self.socket = socket
    }

    deinit {
        // The ID cannot belong to another process until `waitpid` has returned.
        kill(pid, SIGKILL)
        queue.async { [pid, socket] in
            close(socket)
            while waitpid(pid, nil, 0) < 0, errno == EINTR {}
        }
    }

    /// Starts a worker; `nil` if the system refuses.
    static func start() async -> GuideProcess? {
        let queue = DispatchQueue(label: "wiber.guide")
        return await withCheckedContinuation { continuation in
            queue.async { continuation.resume(returning: spawn(on: queue)) }
        }
    }

    /// Sends a line and returns the reply; `nil` if the worker has died or does not answer.
    func ask(_ line: [UInt8]) async -> [UInt8]? {
        await withCheckedContinuation { continuation in
            queue.async { continuation.resume(returning: self.exchange(line)) }
        }
    }

    private func exchange(_ line: [UInt8]) -> [UInt8]? {
        let newline = UInt8(ascii: "\n")
        let request = line.map { $0 == newline ? UInt8(ascii: " ") : $0 } + [newline]
        guard send(socket, request, request.count, Int32(MSG_NOSIGNAL)) == request.count else {
            return nil
        }
        var reply: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 64 << 10)
        while reply.last != newline {
            let count = recv(socket, &buffer, buffer.count, 0)
            if count < 0, errno == EINTR { continue }
            guard count > 0, reply.count < Self.replyBytesMax else { return nil }
            reply += buffer[..<count]
        }
        return reply.dropLast()
    }

    private static func spawn(on queue: DispatchQueue) -> GuideProcess? {
        var ends: [Int32] = [-1, -1]
        let type = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue)
        guard socketpair(AF_UNIX, type, 0, &ends) == 0 else { return nil }
        defer { close(ends[1]) }
        var timeout = timeval(tv_sec: replySecondsMax, tv_usec: 0)
        setsockopt(
            ends[0],
            SOL_SOCKET,
            SO_RCVTIMEO,
            &timeout,
            socklen_t(MemoryLayout<timeval>.size)
        )

        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_adddup2(&actions, ends[1], STDIN_FILENO)
        posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO)
        posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0)
        // An inherited descriptor would keep the node's ports bound and its data directory locked.
        _ = wiber_spawn_close_from(&actions, STDERR_FILENO + 1)

        let libraries = ProcessInfo.processInfo.environment["LD_LIBRARY_PATH"]
        let variables = ["SWIFT_BACKTRACE=enable=no", libraries.map { "LD_LIBRARY_PATH=\($0)" }]
        let environment = variables.compactMap { $0.map { strdup($0) } } + [nil]
        let arguments = (["wiber"] + GuideWorker.arguments).map { strdup($0) } + [nil]
        defer { for text in arguments + environment { free(text) } }
        var pid: pid_t = 0
        guard posix_spawn(&pid, "/proc/self/exe", &actions, nil, arguments, environment) == 0 else {
            close(ends[0])
            return nil
        }
        return GuideProcess(queue: queue, pid: pid, socket: ends[0])
    }
}
