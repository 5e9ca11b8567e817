import WiberBase
package import WiberClientProtocols
import WiberPeerProtocol
import WiberSubject
import WiberTopic

/// The conditions and options that the `Nats-` headers of a publish specify.
package struct PublishHeaders {
    /// The reason why a publish is not stored.
    struct Refusal: Error {
        let outcome: PublishOutcome
        /// The header value that the error quotes.
        let detail: String

        init(_ outcome: PublishOutcome, detail: String = "") {
            self.outcome = outcome
            self.detail = detail
        }
    }

    private(set) var conditions = PublishConditions()
    /// Whether the `Nats-TTL` header is present.
    private var hasTimeToLive = false
    /// The value of `Nats-TTL`, or `nil` if it is absent or invalid.
    private var timeToLive: NATSTimeToLive?

    /// Creates the options of a publish without headers.
    init() {}

    /// Parses a header block.
    init(_ headers: UnsafeRawBufferPointer, allowsRollup: Bool) throws(Refusal) {
        conditions.lastSequence = Self.number(
            NATSHeaders.value(of: "Nats-Expected-Last-Sequence", in: headers)
        )
        conditions.lastSubjectSequence = Self.number(
            NATSHeaders.value(of: "Nats-Expected-Last-Subject-Sequence", in: headers)
        )
        conditions.subject = try Self.subject(headers, conditions)
        conditions.lastID = NATSHeaders.value(of: "Nats-Expected-Last-Msg-Id", in: headers)
            .map { Array($0) }
        conditions.rollup = try Self.rollup(headers, isAllowed: allowsRollup)
        if let text = NATSHeaders.value(of: "Nats-TTL", in: headers) {
            hasTimeToLive = true
            timeToLive = NATSTimeToLive(text)
        }
    }

    /// Returns the message's TTL in nanoseconds, or `nil` if it has none.
    ///
    /// The arguments are the topic's settings for the `Nats-TTL` header and for messages without it.
    func resolvedTimeToLive(isAllowed: Bool, default fallback: UInt64?) throws(Refusal) -> UInt64? {
        guard hasTimeToLive else { return fallback }
        guard let timeToLive else { throw Refusal(.timeToLiveInvalid) }
        guard isAllowed else { throw Refusal(.timeToLiveRefused) }
        switch timeToLive {
        case .never: return nil
        case .nanoseconds(let length): return length
        }
    }

    /// Returns the error for a JetStream header that Wiber does not support, or `nil` if there is
    /// none.
    ///
    /// If such a publish were stored as a plain message, the client would assume that the header
    /// had taken effect.
    package static func unsupported(
        _ headers: UnsafeRawBufferPointer
    ) -> (code: LineErrorCode, text: String)? {
        if NATSHeaders.value(of: "Nats-Batch-Id", in: headers) != nil {
            return (
                .batch,
                "atomic publish is disabled: Wiber does not support the Nats-Batch-Id header."
            )
        }
        if NATSHeaders.value(of: "Nats-Stream-Source", in: headers) != nil {
            return (
                .copy,
                "message stream source header is not allowed: remove Nats-Stream-Source."
            )
        }
        if NATSHeaders.value(of: "Nats-Incr", in: headers) != nil {
            return (
                .counter,
                "message counters is disabled: Wiber does not support the Nats-Incr header."
            )
        }
        guard NATSHeaders.value(of: "Nats-Schedule", in: headers) != nil else { return nil }
        return (
            .schedule,
            "message schedules is disabled: Wiber does not support the Nats-Schedule header."
        )
    }

    /// Returns whether a header makes the publish depend on the earlier messages of a subject.
    static func needsIndex(_ headers: UnsafeRawBufferPointer) -> Bool {
        NATSHeaders.value(of: "Nats-Expected-Last-Subject-Sequence", in: headers) != nil
            || (try? rollup(headers)) == .subject
    }

    /// Returns the scope of the `Nats-Rollup` header, or `nil` if it is absent.
    static func rollup(
        _ headers: UnsafeRawBufferPointer,
        isAllowed: Bool = true
    ) throws(Refusal) -> PublishConditions.Rollup? {
        guard let rollup = NATSHeaders.value(of: "Nats-Rollup", in: headers) else { return nil }
        guard isAllowed else { throw Refusal(.rollupRefused) }
        switch String(decoding: rollup, as: UTF8.self).lowercased() {
        case "sub": return .subject
        case "all": return .all
        case _: throw Refusal(.rollupInvalid, detail: detail(rollup))
        }
    }

    /// Shortens a value for an error message, and leaves out its control characters.
    static func detail(_ value: some Collection<UInt8>) -> String {
        // An invalid byte becomes a replacement character of three bytes.
        let start = value.prefix(ForwardRun.detailLengthMax / 3)
        return String(decoding: start.filter { $0 >= 0x20 }, as: UTF8.self)
    }

    /// Returns the subject whose last sequence is checked, or `nil` for the message's own subject.
    private static func subject(
        _ headers: UnsafeRawBufferPointer,
        _ conditions: PublishConditions
    ) throws(Refusal) -> [UInt8]? {
        let key: StaticString = "Nats-Expected-Last-Subject-Sequence-Subject"
        guard let subject = NATSHeaders.value(of: key, in: headers) else { return nil }
        guard conditions.lastSubjectSequence != nil, Subject.isValid(subject)
        else { throw Refusal(.subjectInvalid) }
        return Array(subject)
    }

    /// Parses an expected sequence.
    ///
    /// An invalid number becomes `UInt64.max`, which never matches.
    private static func number(_ value: UnsafeRawBufferPointer?) -> UInt64? {
        value.map { UInt64(String(decoding: $0, as: UTF8.self)) ?? .max }
    }
}
