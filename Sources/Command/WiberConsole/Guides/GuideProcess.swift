import Foundation
import WiberProcess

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
    private let child: ChildProcess

    private init?(queue: DispatchQueue) {
        let child = try? ChildProcess(
            GuideWorker.arguments,
            streams: [STDIN_FILENO, STDOUT_FILENO],
            environment: ChildProcess.withoutBacktraces
        )
        guard let child else { return nil }
        var timeout = timeval(tv_sec: Self.replySecondsMax, tv_usec: 0)
        let size = socklen_t(MemoryLayout<timeval>.size)
        setsockopt(child.descriptor, SOL_SOCKET, SO_RCVTIMEO, &timeout, size)
        self.queue = queue
        self.child = child
    }

    deinit {
        kill(child.id, SIGKILL)
        queue.async { [child] in child.wait() }
    }

    /// Starts a worker; `nil` if the system refuses.
    static func start() async -> GuideProcess? {
        let queue = DispatchQueue(label: "wiber.guide")
        return await withCheckedContinuation { continuation in
            queue.async { continuation.resume(returning: GuideProcess(queue: queue)) }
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
        let sent = send(child.descriptor, request, request.count, Int32(MSG_NOSIGNAL))
        guard sent == request.count else { return nil }
        var reply: [UInt8] = []
        while reply.last != newline {
            guard let part = child.read(), reply.count < Self.replyBytesMax else { return nil }
            reply += part
        }
        return reply.dropLast()
    }
}
