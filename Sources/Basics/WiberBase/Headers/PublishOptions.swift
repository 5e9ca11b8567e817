/// The places of the headers that affect how a message is stored, found in one pass over its block.
///
/// As in ``NATSHeaders/value(of:in:)``, names are case-sensitive, and the first value counts.
public struct PublishOptions: Sendable {
    /// A header that a node acts on, numbered for its bit and its place.
    public enum Option: Int, CaseIterable, Sendable {
        case id
        case expectedTopic
        case lastSequence
        case lastSubjectSequence
        case lastSubject
        case lastID
        case rollup
        case timeToLive
        case eventTime
        case after
        case lamport
        case traceOnly
        case traceDestination
        case batch
        case source
        /// This option and the following ones count for ``PublishOptions/usesFeature``.
        case counter
        case schedule
        case scheduler
        case scheduleNext
        case replaces
        case replaceID
        case workflow
        case delay

        @inlinable var bit: UInt32 { 1 &<< UInt32(truncatingIfNeeded: rawValue) }

        /// The row in the table of headers.
        @inline(__always)
        package var header: Header {
            switch self {
            case .id: .id
            case .expectedTopic: .expectedTopic
            case .lastSequence: .expectedSequence
            case .lastSubjectSequence: .expectedSubjectSequence
            case .lastSubject: .expectedSubject
            case .lastID: .expectedID
            case .rollup: .rollup
            case .timeToLive: .timeToLive
            case .eventTime: .eventTime
            case .after: .after
            case .lamport: .lamport
            case .traceOnly: .traceOnly
            case .traceDestination: .traceDestination
            case .batch: .batchID
            case .source: .source
            case .counter: .increment
            case .schedule: .schedule
            case .scheduler: .scheduler
            case .scheduleNext: .scheduleNext
            case .replaces: .replaces
            case .replaceID: .replaceID
            case .workflow: .workflow
            case .delay: .delay
            }
        }

        /// Identifies the header of a line.
        fileprivate init?(line: UnsafeRawBufferPointer) {
            for number in 0...Option.delay.rawValue {
                guard let option = Option(rawValue: number), line.isHeader(option.header) else {
                    continue
                }
                self = option
                return
            }
            return nil
        }
    }

    /// The offset and the length of each header's value, 16 bits each, up to ``Option/lamport``.
    private var places = InlineArray<11, UInt32>(repeating: 0)
    /// The headers that occur, and those whose value is not empty, one bit each.
    @usableFromInline var present: (all: UInt32, filled: UInt32) = (0, 0)
    /// Whether the name of some header starts with `Wiber-`.
    public private(set) var hasWiberHeader = false
    /// Whether the message claims that MQTT sessions get a stored copy of it.
    public private(set) var hasStoredTag = false
    /// Whether the message only traces its route and must not be delivered, as with `nats trace`.
    public private(set) var isTraceOnly = false

    /// Finds the headers in a block, if there is one.
    @inline(__always)
    public init(_ headers: UnsafeRawBufferPointer?) {
        if let headers { read(headers) }
    }

    /// Whether a header has a value.
    @inlinable
    public func has(_ option: Option) -> Bool { present.filled & option.bit != 0 }

    /// Returns the first header that has a value, and to which `rule` applies.
    package func firstHeader(with rule: Header.Rules) -> Header? {
        var rest = present.filled
        while let option = Option(rawValue: rest.trailingZeroBitCount) {
            if option.header.rules.contains(rule) { return option.header }
            rest &= ~option.bit
        }
        return nil
    }

    /// Whether no header but the ID and the expected topic occurs.
    @inlinable
    public var isPlain: Bool { present.all & ~(Option.id.bit | Option.expectedTopic.bit) == 0 }

    /// Whether a node acts on no header but the ID.
    public var hasOnlyID: Bool { present.all & ~Option.id.bit == 0 && !hasWiberHeader }

    /// Whether a header sets the event time or a logical clock.
    public var hasTimeHeader: Bool { has(.eventTime) || has(.after) || has(.lamport) }

    /// Whether the message is an increment, is delayed, concerns a schedule or depends on jobs.
    @inlinable
    public var usesFeature: Bool { present.filled >= Option.counter.bit }

    /// The trimmed value of a header up to ``Option/lamport``, or `nil` if it is missing or empty.
    ///
    /// `headers` must be the block of this value, and at most ``NATSHeaders/lengthMax`` bytes long.
    public func value(
        of option: Option,
        in headers: UnsafeRawBufferPointer?
    ) -> UnsafeRawBufferPointer? {
        has(option) ? valueOrEmpty(of: option, in: headers) : nil
    }

    /// The same as ``value(of:in:)``, but an empty value is returned too.
    public func valueOrEmpty(
        of option: Option,
        in headers: UnsafeRawBufferPointer?
    ) -> UnsafeRawBufferPointer? {
        guard present.all & option.bit != 0, let headers else { return nil }
        let (start, count) = (
            Int(places[option.rawValue] >> 16), Int(places[option.rawValue] & 0xffff)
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
            if line.isHeader(.wiberNames) {
                // A node adds these headers, which say nothing about the publisher.
                if line.isHeader(.jobID) || line.isHeader(.requestHash) { continue }
                hasWiberHeader = true
            }
            if line[0] == UInt8(ascii: "M"), line.isHeader(.mqttStored) { hasStoredTag = true }
            guard let option = Option(line: line), present.all & option.bit == 0 else { continue }
            let value = NATSHeaders.trimmed(
                headers,
                (start + option.header.name.utf8CodeUnitCount + 1)..<end
            )
            present.all |= option.bit
            if !value.isEmpty { present.filled |= option.bit }
            if option.rawValue < places.count, end <= NATSHeaders.lengthMax {
                places[option.rawValue] = UInt32(value.lowerBound) << 16 | UInt32(value.count)
            } else if option == .traceOnly, value.count <= 4 {
                let text = String(decoding: headers[value], as: UTF8.self).lowercased()
                isTraceOn = ["1", "true", "on"].contains(text)
            }
        }
        isTraceOnly = isTraceOn && has(.traceDestination)
    }
}
