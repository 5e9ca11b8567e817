/// A parsed subject below `$JS.`, which borrows the subject's bytes.
///
/// Parsing allocates nothing, because every acknowledgement passes through it.
public struct JetStreamSubject {
    /// The endpoint that the subject addresses.
    public let endpoint: Endpoint
    /// The domain in `$JS.<domain>.API.`; empty if the subject has none.
    public private(set) var domain = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The stream's name; empty if the endpoint has none.
    public private(set) var stream = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The consumer's name; empty if the subject has none.
    public private(set) var consumer = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The tokens after the consumer: a filter, or the numbers of an ack or flow control subject.
    public private(set) var rest = UnsafeRawBufferPointer(start: nil, count: 0)
    /// All tokens after the stream, which a direct get uses as a subject.
    public private(set) var afterStream = UnsafeRawBufferPointer(start: nil, count: 0)

    private static let dot = UInt8(ascii: ".")

    /// The endpoints below `$JS.API.`, with the most frequent ones first.
    private static let apiRows: [(endpoint: Endpoint, prefix: [UInt8])] =
        ([.pull, .directGet] + Endpoint.allCases.filter { !$0.isDataPath && $0 != .directGet })
        .map { ($0, Array($0.row.prefix.utf8)) }

    /// Returns whether a subject starts with `$JS.`.
    public static func isJetStream(_ subject: UnsafeRawBufferPointer) -> Bool {
        subject.count > 4 && subject[0] == UInt8(ascii: "$") && subject[1] == UInt8(ascii: "J")
            && subject[2] == UInt8(ascii: "S") && subject[3] == dot
    }

    /// Parses a subject, or returns `nil` if it addresses no endpoint.
    public init?(_ subject: UnsafeRawBufferPointer) {
        guard Self.isJetStream(subject) else { return nil }
        var tokens = UnsafeRawBufferPointer(rebasing: subject[4...])
        let first = Self.take(&tokens)
        if first.isWord("ACK") {
            endpoint = .acknowledge
            // The form with 11 or more tokens has a domain and an account before the stream.
            if tokens.count(where: { $0 == Self.dot }) >= 8 {
                _ = (Self.take(&tokens), Self.take(&tokens))
            }
        } else if first.isWord("FC") {
            endpoint = .flowControl
        } else if first.isWord("SNAPSHOT"), !tokens.starts(with: "API.".utf8) {
            let second = Self.take(&tokens)
            guard second.isWord("ACK") || second.isWord("RESTORE") else { return nil }
            endpoint = second.isWord("ACK") ? .snapshotAck : .restoreChunk
        } else {
            if !first.isWord("API") {
                guard Self.take(&tokens).isWord("API") else { return nil }
                domain = first
            }
            guard let found = Self.takeEndpoint(&tokens) else { return nil }
            endpoint = found
        }
        stream = Self.take(&tokens)
        afterStream = tokens
        consumer = Self.take(&tokens)
        rest = tokens
        guard hasValidArguments else { return nil }
    }

    /// The subject without a domain or an account, as permissions name it.
    public var canonical: [UInt8] {
        var bytes = Array(endpoint.root.utf8) + endpoint.row.prefix.utf8
        for part in [stream, consumer, rest] where !part.isEmpty {
            bytes.append(Self.dot)
            bytes += part
        }
        return bytes
    }

    private var hasValidArguments: Bool {
        guard endpoint != .acknowledge else { return !stream.isEmpty && !rest.isEmpty }
        switch endpoint.row.arguments {
        case .none: return stream.isEmpty && consumer.isEmpty && rest.isEmpty
        case .stream: return !stream.isEmpty && consumer.isEmpty && rest.isEmpty
        case .consumer: return !stream.isEmpty && !consumer.isEmpty && rest.isEmpty
        case .streamAndMore: return !stream.isEmpty
        }
    }

    private static func takeEndpoint(_ tokens: inout UnsafeRawBufferPointer) -> Endpoint? {
        for (endpoint, prefix) in apiRows where tokens.starts(with: prefix) {
            guard tokens.count == prefix.count || tokens[prefix.count] == dot else { continue }
            tokens = UnsafeRawBufferPointer(rebasing: tokens.dropFirst(prefix.count + 1))
            return endpoint
        }
        return nil
    }

    /// Removes and returns the first token, which is empty if there is none.
    @inline(__always)
    private static func take(_ tokens: inout UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        guard let start = tokens.baseAddress else { return tokens }
        let count = tokens.count
        var end = 0
        while end < count, tokens[end] != dot { end &+= 1 }
        let next = min(end &+ 1, count)
        tokens = UnsafeRawBufferPointer(start: start + next, count: count &- next)
        return UnsafeRawBufferPointer(start: start, count: end)
    }
}
