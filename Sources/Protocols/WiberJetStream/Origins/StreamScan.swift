public import WiberBase
import WiberJSON

/// Reads a stream in order, with rounds of `STREAM.MSG.GET` requests that are sent together.
///
/// The caller sends the requests. It must believe the results only if a later description of the
/// stream ``StreamDescription/continues(_:)`` the one before them.
public struct StreamScan: Sendable {
    /// The size of the messages that one round should return, in bytes.
    public static let roundBytes = 1 << 20
    private static let windowMax = 512

    /// The sequence before which all messages have been returned.
    public private(set) var next: UInt64
    private let filter: ByteString
    /// The number of requests in a round.
    private var window = 4
    /// The average distance between the sequences of two messages.
    private var stride: UInt64 = 1
    private var survey = SequenceSurvey(0..<0)
    /// The start of the survey, and the number of its messages that have been returned.
    private var surveyed: (start: UInt64, count: UInt64) = (0, 0)
    private var lanes: [Range<UInt64>] = []
    /// The messages of the survey that have not been returned yet.
    private var found: [RemoteMessage] = []
    /// The sequence of the first message from ``next`` on, as this round has shown.
    private var firstAhead: UInt64 = 0
    private var end: UInt64 = 0
    private var sizeMax = 1

    /// Creates a scan of the messages from `start` on that match `filter`.
    public init(from start: UInt64, filter: ByteString = ">") {
        next = start
        self.filter = filter
    }

    /// The memory for the messages that wait for an earlier one, in bytes.
    public private(set) var heldBytes = 0

    /// Returns the request for the first message from a sequence on that matches `filter`.
    public static func query(from start: UInt64, filter: ByteString = ">") -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("seq", start)
            json.field("next_by_subj", filter)
        }
        return json.bytes
    }

    /// Continues at a sequence, after the messages before it were read in another way.
    public mutating func skip(to sequence: UInt64) {
        (next, survey, found, heldBytes) = (sequence, SequenceSurvey(0..<0), [], 0)
    }

    /// Returns the requests of the next round.
    ///
    /// - Precondition: ``next`` is before `end`, which is the end of the stream.
    public mutating func beginRound(before end: UInt64) -> [[UInt8]] {
        if survey.lanes(1).isEmpty {
            let span = min(stride, (end - next) / UInt64(window) + 1) * UInt64(window)
            (survey, surveyed) = (SequenceSurvey(next..<min(next + span, end)), (next, 0))
        }
        (lanes, firstAhead, self.end, sizeMax) = (survey.lanes(window), 0, end, 1)
        return lanes.map { Self.query(from: $0.lowerBound, filter: filter) }
    }

    /// Records the response to the request with this index; `nil` says that there is no message.
    public mutating func record(_ message: RemoteMessage?, at index: Int) {
        guard lanes.indices.contains(index) else { return }
        if index == 0 { firstAhead = min(message?.sequence ?? end, end) }
        guard let message else { return }
        sizeMax = max(sizeMax, message.size)
        guard survey.record(message.sequence, firstIn: lanes[index]) else { return }
        found.append(message)
        heldBytes += message.size
    }

    /// Ends the round, and returns the next messages in order.
    ///
    /// A round `isSlow` if it has taken more than a second, or some responses are missing.
    public mutating func endRound(isSlow: Bool) -> [RemoteMessage] {
        next = survey.knownEnd
        let known = found.filter { $0.sequence < next }.sorted { $0.sequence < $1.sequence }
        found.removeAll { [next] in $0.sequence < next }
        heldBytes = found.reduce(0) { $0 + $1.size }
        surveyed.count += UInt64(known.count)
        if firstAhead >= survey.end { skip(to: firstAhead) }
        if survey.lanes(1).isEmpty {
            stride = max(1, (next - surveyed.start) / max(1, surveyed.count))
        }
        let wanted = isSlow ? window / 2 : 2 * window
        (window, lanes) = (max(1, min(wanted, Self.roundBytes / sizeMax, Self.windowMax)), [])
        return known
    }
}
