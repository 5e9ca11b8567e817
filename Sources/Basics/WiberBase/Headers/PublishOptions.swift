/// The places of the headers that affect how a message is stored, found in one pass over its block.
///
/// As in ``NATSHeaders/value(of:in:)``, names are case-sensitive, and the first value counts.
public struct PublishOptions: Sendable {
    /// A header that a node acts on.
    public enum Header: Int, CaseIterable, Sendable {
        /// `Nats-Msg-Id`.
        case id
        /// `Nats-Expected-Stream`.
        case expectedTopic
        /// `Nats-Expected-Last-Sequence`.
        case lastSequence
        /// `Nats-Expected-Last-Subject-Sequence`.
        case lastSubjectSequence
        /// `Nats-Expected-Last-Subject-Sequence-Subject`.
        case lastSubject
        /// `Nats-Expected-Last-Msg-Id`.
        case lastID
        /// `Nats-Rollup`.
        case rollup
        /// `Nats-TTL`.
        case timeToLive
        /// `Wiber-Event-Time`.
        case eventTime
        /// `Wiber-After`.
        case after
        /// `Wiber-Lamport`.
        case lamport
        /// `Nats-Trace-Only`.
        case traceOnly
        /// `Nats-Trace-Dest`.
        case traceDestination
        /// `Nats-Batch-Id`.
        case batch
        /// `Nats-Stream-Source`.
        case source
        /// `Nats-Incr`; this header and the following ones count for ``PublishOptions/usesFeature``.
        case counter
        /// `Nats-Schedule`.
        case schedule
        /// `Nats-Scheduler`.
        case scheduler
        /// `Nats-Schedule-Next`.
        case scheduleNext
        /// `Wiber-Replaces`.
        case replaces
        /// `Wiber-Delay`.
        case delay

        @inlinable var bit: UInt32 { 1 &<< UInt32(truncatingIfNeeded: rawValue) }

        /// The header's name.
        public var name: StaticString {
            switch self {
            case .id: "Nats-Msg-Id"
            case .expectedTopic: "Nats-Expected-Stream"
            case .lastSequence: "Nats-Expected-Last-Sequence"
            case .lastSubjectSequence: "Nats-Expected-Last-Subject-Sequence"
            case .lastSubject: "Nats-Expected-Last-Subject-Sequence-Subject"
            case .lastID: "Nats-Expected-Last-Msg-Id"
            case .rollup: "Nats-Rollup"
            case .timeToLive: "Nats-TTL"
            case .eventTime: "Wiber-Event-Time"
            case .after: "Wiber-After"
            case .lamport: "Wiber-Lamport"
            case .traceOnly: "Nats-Trace-Only"
            case .traceDestination: "Nats-Trace-Dest"
            case .batch: "Nats-Batch-Id"
            case .source: "Nats-Stream-Source"
            case .counter: "Nats-Incr"
            case .schedule: "Nats-Schedule"
            case .scheduler: "Nats-Scheduler"
            case .scheduleNext: "Nats-Schedule-Next"
            case .replaces: "Wiber-Replaces"
            case .delay: "Wiber-Delay"
            }
        }

        /// Identifies the header of a line.
        fileprivate init?(line: UnsafeRawBufferPointer) {
            for number in 0...Header.delay.rawValue {
                guard let header = Header(rawValue: number), case let name = header.name,
                    case let count = name.utf8CodeUnitCount, line.count > count,
                    line[count] == UInt8(ascii: ":"),
                    line.starts(withName: name)
                else { continue }
                self = header
                return
            }
            return nil
        }
    }

    /// The offset and the length of each header's value, 16 bits each, up to ``Header/lamport``.
    private var places = InlineArray<11, UInt32>(repeating: 0)
    /// The headers that occur, and those whose value is not empty, one bit each.
    @usableFromInline var present: (all: UInt32, filled: UInt32) = (0, 0)
    /// Whether the name of some header starts with `Wiber-`.
    public private(set) var hasWiberHeader = false
    /// Whether the message only traces its route and must not be delivered, as with `nats trace`.
    public private(set) var isTraceOnly = false

    /// Finds the headers in a block, if there is one.
    @inline(__always)
    public init(_ headers: UnsafeRawBufferPointer?) {
        if let headers { read(headers) }
    }

    /// Whether a header has a value.
    @inlinable
    public func has(_ header: Header) -> Bool { present.filled & header.bit != 0 }

    /// Whether no header but the ID and the expected topic occurs.
    @inlinable
    public var isPlain: Bool { present.all & ~(Header.id.bit | Header.expectedTopic.bit) == 0 }

    /// Whether a node acts on no header but the ID.
    public var hasOnlyID: Bool { present.all & ~Header.id.bit == 0 && !hasWiberHeader }

    /// Whether a header sets the event time or a logical clock.
    public var hasTimeHeader: Bool { has(.eventTime) || has(.after) || has(.lamport) }

    /// Whether the message is an increment, is delayed, or sets or cancels a schedule.
    @inlinable
    public var usesFeature: Bool { present.filled >= Header.counter.bit }

    /// The trimmed value of a header up to ``Header/lamport``, or `nil` if it is missing or empty.
    ///
    /// `headers` must be the block of this value, and at most ``NATSHeaders/lengthMax`` bytes long.
    public func value(
        of header: Header,
        in headers: UnsafeRawBufferPointer?
    ) -> UnsafeRawBufferPointer? {
        has(header) ? valueOrEmpty(of: header, in: headers) : nil
    }

    /// The same as ``value(of:in:)``, but an empty value is returned too.
    public func valueOrEmpty(
        of header: Header,
        in headers: UnsafeRawBufferPointer?
    ) -> UnsafeRawBufferPointer? {
        guard present.all & header.bit != 0, let headers else { return nil }
        let (start, count) = (
            Int(places[header.rawValue] >> 16), Int(places[header.rawValue] & 0xffff)
        )
        return UnsafeRawBufferPointer(rebasing: headers.dropFirst(start).prefix(count))
    }

    private mutating func read(_ headers: UnsafeRawBufferPointer) {
        var (start, isTraceOn) = (0, false)
        // The empty line that ends the block is too short for a header.
        while headers.count - start > 5,
            let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: headers, from: start)
        {
            let line = UnsafeRawBufferPointer(rebasing: headers[start..<end])
            defer { start = end + 1 }
            guard line.count > 5, line[4] == UInt8(ascii: "-") || line[5] == UInt8(ascii: "-")
            else { continue }
            if line.starts(withName: "Wiber-") {
                // Every job gets this header, which says nothing about its publisher.
                if line.starts(withName: "Wiber-Job-Id:") { continue }
                hasWiberHeader = true
            }
            guard let header = Header(line: line), present.all & header.bit == 0 else { continue }
            let value = NATSHeaders.trimmed(
                headers,
                (start + header.name.utf8CodeUnitCount + 1)..<end
            )
            present.all |= header.bit
            if !value.isEmpty { present.filled |= header.bit }
            if header.rawValue < places.count, end <= NATSHeaders.lengthMax {
                places[header.rawValue] = UInt32(value.lowerBound) << 16 | UInt32(value.count)
            } else if header == .traceOnly, value.count <= 4 {
                let text = String(decoding: headers[value], as: UTF8.self).lowercased()
                isTraceOn = ["1", "true", "on"].contains(text)
            }
        }
        isTraceOnly = isTraceOn && has(.traceDestination)
    }
}
