public import WiberBase

/// The deliveries of one channel that its node has received
/// (docs/design/jobs.md#answers-and-leases).
///
/// A large job can be overtaken, so the numbers may have gaps for a while.
public struct ChannelReport: Equatable, Sendable {
    /// The most ranges in a report.
    public static let rangesMax = 1_024

    /// The channel.
    public let channel: ChannelID
    /// The received numbers, in ascending order, with those that the leader has skipped.
    public fileprivate(set) var ranges: [ClosedRange<UInt64>] = []

    /// Creates the report of a channel without deliveries.
    public init(_ channel: ChannelID) { self.channel = channel }

    /// Returns whether the node has received the delivery with this number.
    public func contains(_ number: UInt64) -> Bool { ranges.contains { $0.contains(number) } }

    /// Adds a delivery, or returns `false` if there are too many gaps.
    public mutating func add(_ position: ChannelPosition) -> Bool {
        var new = position.previous + 1...position.number
        if let last = ranges.last, last.upperBound == position.previous {
            ranges[ranges.count - 1] = last.lowerBound...position.number
            return true
        }
        func touches(_ other: ClosedRange<UInt64>) -> Bool {
            other.upperBound >= position.previous && other.lowerBound - 1 <= position.number
        }
        guard ranges.count < Self.rangesMax || ranges.contains(where: touches) else { return false }
        for other in ranges where touches(other) {
            new = min(new.lowerBound, other.lowerBound)...max(new.upperBound, other.upperBound)
        }
        ranges.removeAll(where: touches)
        ranges.insert(new, at: ranges.firstIndex { $0.lowerBound > new.upperBound } ?? ranges.count)
        return true
    }
}

/// The jobs that a node returns, because it has not passed them on.
///
///     one     1, sequence u64, `ChannelPosition`
///     allBut  2, channel u64, the first and the last number of each range as u64
public enum UndeliveredJobs: Equatable, Sendable {
    /// The job with this sequence, whose worker has left or whose channel is closed.
    case one(Sequence, ChannelPosition)
    /// All jobs of a closed channel that are not in the report.
    case allBut(ChannelReport)

    /// Decodes the payload of a node's request.
    public init(encoded: UnsafeRawBufferPointer) throws(CodecError) {
        var reader = ByteReader(encoded)
        guard try reader.integer(UInt8.self) == 2 else {
            self = .one(try ConsumerRecord.sequence(&reader), try ChannelPosition(from: &reader))
            return
        }
        var report = ChannelReport(ChannelID(rawValue: try reader.integer()))
        while reader.remaining > 0 {
            let first = try reader.integer(UInt64.self)
            let last = try reader.integer(UInt64.self)
            guard first <= last, report.ranges.count < ChannelReport.rangesMax else {
                throw .invalid(field: "range", value: first)
            }
            report.ranges.append(first...last)
        }
        self = .allBut(report)
    }

    /// The payload of a node's request.
    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        switch self {
        case .one(let sequence, let position):
            bytes.append(1)
            bytes.appendInteger(sequence.rawValue)
            position.encode(into: &bytes)
        case .allBut(let report):
            bytes.append(2)
            bytes.appendInteger(report.channel.rawValue)
            for range in report.ranges {
                bytes.appendInteger(range.lowerBound)
                bytes.appendInteger(range.upperBound)
            }
        }
        return bytes
    }
}
