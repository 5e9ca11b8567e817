import Dispatch
import Glibc
import Synchronization

/// One destination of log lines, written on its own queue.
///
/// Logging never blocks, because a paused terminal or a hung disk must not stop a shard. Once
/// ``pendingBytesMax`` bytes are queued, further lines are dropped and counted. A notice replaces
/// them in the output.
final class LogOutput: Sendable {
    /// The maximum number of queued bytes.
    static let pendingBytesMax = 1 << 20

    private struct State {
        var pending: [UInt8] = []
        var isWriting = false
        var dropped: UInt64 = 0
        var unreportedDrops: UInt64 = 0
    }

    private let state = Mutex(State())
    private let queue: DispatchQueue
    private let notice: @Sendable (UInt64) -> String
    private let write: @Sendable ([UInt8]) -> Void

    /// `write` receives complete lines in order, possibly several at a time.
    ///
    /// `notice` formats the line that replaces a number of dropped lines.
    init(
        label: String,
        notice: @escaping @Sendable (UInt64) -> String = { "(\($0) lines were dropped here)" },
        write: @escaping @Sendable ([UInt8]) -> Void
    ) {
        queue = DispatchQueue(label: label)
        self.notice = notice
        self.write = write
    }

    /// The number of lines dropped so far.
    var droppedLines: UInt64 { state.withLock { $0.dropped } }

    /// Queues a line, which has no newline.
    ///
    /// - Returns: whether this line is the first of a run of dropped lines.
    @discardableResult
    func add(_ line: String) -> Bool {
        let (mustStart, isFirstDropped) = state.withLock { state in
            let fits = state.pending.count + line.utf8.count < Self.pendingBytesMax
            if fits, state.unreportedDrops == 0 {
                state.pending.append(contentsOf: line.utf8)
                state.pending.append(UInt8(ascii: "\n"))
            } else {
                state.dropped += 1
                state.unreportedDrops += 1
            }
            defer { state.isWriting = true }
            return (!state.isWriting, state.unreportedDrops == 1)
        }
        if mustStart { queue.async { self.writePending() } }
        return isFirstDropped
    }

    /// Runs `body` on the writing thread, after the lines so far.
    func afterPending(_ body: @escaping @Sendable () -> Void) { queue.async(execute: body) }

    /// Waits until everything so far is written, for at most a second.
    func flush() {
        let isDone = DispatchSemaphore(value: 0)
        queue.async { isDone.signal() }
        _ = isDone.wait(timeout: .now() + 1)
    }

    private func writePending() {
        while true {
            let bytes = state.withLock { state in
                var bytes = state.pending
                if state.unreportedDrops > 0 {
                    bytes += Array((notice(state.unreportedDrops) + "\n").utf8)
                }
                state.pending = []
                state.unreportedDrops = 0
                if bytes.isEmpty { state.isWriting = false }
                return bytes
            }
            guard !bytes.isEmpty else { return }
            write(bytes)
        }
    }
}

/// Writes all bytes to a descriptor.
///
/// A failed write discards the rest, because logging must not stop a node.
///
/// - Returns: the number of bytes written.
@discardableResult
func writeAll(_ bytes: [UInt8], to descriptor: Int32) -> Int {
    var offset = 0
    while offset < bytes.count {
        let count = bytes.withUnsafeBytes { buffer in
            Glibc.write(
                descriptor,
                buffer.baseAddress?.advanced(by: offset),
                buffer.count - offset
            )
        }
        if count > 0 {
            offset += count
        } else if count < 0, errno == EAGAIN {
            var poll = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
            _ = Glibc.poll(&poll, 1, 1_000)
        } else if count == 0 || errno != EINTR {
            return offset
        }
    }
    return offset
}
