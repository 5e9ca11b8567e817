import WiberBase
import WiberFrontend
import WiberJetStream
import WiberSubject

/// Announces the ack and flow control subjects of the consumers that deliver across a connection.
///
/// These subjects name no cluster. Announcing all of `$JS.ACK.>` would also attract the
/// acknowledgements for the other side's consumers. So a consumer is announced just before its
/// first delivery crosses, and is withdrawn after it has been idle for one or two periods.
struct ConsumerReplies {
    /// The length of a period.
    static let period = Instant.Span.seconds(3_600)
    /// The number of subjects at which a period ends early.
    private static let countMax = 8_192

    /// The subscriptions that were used in this period and in the last one, by their subject.
    private var current: [[UInt8]: SubscriptionID] = [:]
    private var previous: [[UInt8]: SubscriptionID] = [:]
    /// The last subject without its wildcard, because deliveries come in long series.
    private var last: [UInt8] = []

    /// Returns the pattern for all reply subjects of the same kind and consumer.
    static func pattern(for subject: UnsafeRawBufferPointer, _ parsed: JetStreamSubject) -> [UInt8]
    {
        Array(subject.dropLast(parsed.rest.count)) + ">".utf8
    }

    /// Announces a subject that a message asks its receiver to publish to, if it is a consumer's.
    mutating func announce(
        _ subject: UnsafeRawBufferPointer,
        in account: AccountName,
        _ routing: SubjectRouting
    ) {
        guard JetStreamSubject.isJetStream(subject), last.isEmpty || !subject.starts(with: last),
            subject.count <= NATSPublish.subjectMax,
            let parsed = JetStreamSubject(subject), parsed.endpoint.isReplySubject,
            !parsed.rest.isEmpty, Subject.isLiteral(subject)
        else { return }
        let pattern = Self.pattern(for: subject, parsed)
        if current.count >= Self.countMax { endPeriod(routing) }
        last = pattern.dropLast()
        guard current[pattern] == nil else { return }
        current[pattern] =
            previous.removeValue(forKey: pattern) ?? routing.announce(pattern, in: account)
    }

    mutating func endPeriod(_ routing: SubjectRouting) {
        routing.withdraw(Array(previous.values))
        (previous, current, last) = (current, [:], [])
    }
}
