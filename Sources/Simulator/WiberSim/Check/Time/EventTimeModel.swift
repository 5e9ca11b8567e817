import WiberBase

/// Finds the late messages of a log by brute force, without a buffer (docs/time.md).
struct EventTimeModel {
    /// A committed message.
    ///
    /// Times are in nanoseconds since 1970.
    struct Row {
        var timestamp: UInt64
        var eventTime: UInt64?
    }

    /// A message with an event time that is not late.
    private struct Accepted {
        var timestamp: UInt64
        var eventTime: UInt64
        /// Whether its event time was above the watermark, so that it had to wait.
        var waited: Bool
        /// Whether a quiet second has followed it.
        var isFlushed = false
    }

    private static let second: UInt64 = 1_000_000_000

    /// The sequence at which the reader began.
    let start: UInt64
    private let window: UInt64
    private var accepted: [Accepted] = []
    /// Whether each message from `start` on is late.
    private var verdicts: [Bool] = []

    init(start: UInt64, window: UInt64) {
        self.start = start
        self.window = window
    }

    /// Whether a message is late.
    ///
    /// - Precondition: `log` begins at sequence 1 and has `sequence`, which is at least ``start``.
    mutating func isLate(_ sequence: UInt64, in log: [Row]) -> Bool {
        while verdicts.count <= sequence - start {
            verdicts.append(judge(log[Int(start) - 1 + verdicts.count]))
        }
        return verdicts[Int(sequence - start)]
    }

    private mutating func judge(_ row: Row) -> Bool {
        if let last = accepted.last(where: \.waited), row.timestamp >= last.timestamp + Self.second
        {
            for position in accepted.indices { accepted[position].isFlushed = true }
        }
        guard let time = row.eventTime else { return false }
        let marks = accepted.map {
            $0.isFlushed ? $0.eventTime : min($0.eventTime, $0.timestamp) - window
        }
        let watermark = marks.max() ?? 0
        guard time >= watermark, time <= row.timestamp + Self.second else { return true }
        accepted.append(
            Accepted(timestamp: row.timestamp, eventTime: time, waited: time > watermark)
        )
        return false
    }
}
