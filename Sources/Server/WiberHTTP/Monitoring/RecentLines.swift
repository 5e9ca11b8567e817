import CWiber
import Synchronization
import WiberBase
package import WiberManagementAPI

/// The latest lines of a node's log, for the console.
package final class RecentLines: Sendable {
    private static let countMax = 1_000
    /// Lines are truncated to this many bytes.
    private static let lengthMax = 2_048

    private struct State {
        var lines = RingBuffer<String>()
        /// The number of the last line.
        ///
        /// It starts at the time in microseconds, so that a reader's
        /// position from before a restart lies before all new lines.
        var last = wiber_wall_nanoseconds() / 1_000
    }

    private let state = Mutex(State())

    package init() {}

    package func add(_ line: String) {
        let kept = String(decoding: line.utf8.prefix(Self.lengthMax), as: UTF8.self)
        state.withLock { state in
            if state.lines.count == Self.countMax { state.lines.popFirst() }
            state.lines.append(kept)
            state.last += 1
        }
    }

    /// The lines after the one that the request's parameter `after` names.
    package func page(for call: APICall<NoBody>) throws(APIFailure) -> LogPage {
        guard let after = UInt64(call.query("after") ?? "0") else {
            throw APIFailure(.badNumber, "Invalid `after`: expected the `next` of the last reply.")
        }
        let (lines, last) = state.withLock { state in
            let new = after > state.last ? .max : state.last - after
            let start = state.lines.count - Int(min(UInt64(state.lines.count), new))
            return ((start..<state.lines.count).map { state.lines[$0] }, state.last)
        }
        return LogPage(lines: lines, next: last)
    }
}
