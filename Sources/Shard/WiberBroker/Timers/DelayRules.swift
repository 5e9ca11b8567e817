import WiberBase
import WiberPeerProtocol
import WiberSubject

/// Checks a delayed publish against the topic that will get it
/// (docs/design/publishing.md#the-delay-queue).
///
/// No limit refuses the message when it is due, so all of them apply now.
struct DelayRules {
    /// A hundred years, in nanoseconds.
    private static let delayMax: UInt64 = 100 * 31_557_600 * 1_000_000_000
    /// The longest header block in bytes, which leaves space for `Wiber-Delay-Id`.
    private static let headersMax = NATSHeaders.lengthMax - 64
    private static let removed = Header.all(with: .removedInDelay)

    let target: TopicConfiguration
    /// The messages of the target and of its queue together.
    let usage: (messages: UInt64, bytes: UInt64)
    /// The messages of the queue alone.
    let waiting: (messages: UInt64, bytes: UInt64)

    /// Returns the ID that `Wiber-Replaces` names, which is zero if it is not a number.
    static func replaced(by body: MessageBody) -> Sequence? {
        NATSHeaders.text(of: .replaces, in: body.headers).map { Sequence(UInt64($0) ?? 0) }
    }

    /// Returns the message that waits in the queue.
    func rewrite(
        _ body: MessageBody,
        _ options: PublishOptions,
        subject: [UInt8],
        now: Timestamp
    ) throws(PublishRefusal) -> Rewrite {
        try check(body, options)
        let due = try Self.due(body, now: now)
        var rewrite = Rewrite(subject: Array(DelayQueue.waitingPrefix.utf8) + subject, timer: due)
        rewrite.headers = NATSHeaders.rewritten(
            body.headers,
            dropping: { $0.isHeader(among: Self.removed) },
            adding: [(.due, Array(due.rfc3339.utf8))]
        )
        guard rewrite.headers?.count ?? 0 <= Self.headersMax,
            rewrite.subject?.count ?? 0 <= SubjectTransform.lengthMax
        else { throw PublishRefusal(.tooLarge) }
        guard subject.withUnsafeBytes(Subject.isValid) else {
            throw Self.refusal("its subject is invalid")
        }
        return rewrite
    }

    /// Gives a replacement the `Nats-Msg-Id` of the old message; its own only detects retries.
    ///
    /// The old `sequence` stays in a header until the release, for a standby
    /// (docs/design/standby.md#reconciliation).
    static func keepID(
        of old: MessageBody,
        at sequence: Sequence,
        in rewrite: inout Rewrite
    ) throws(PublishRefusal) {
        let id = NATSHeaders.bytes(of: .id, in: old.headers)
        var fields = id.map { [(Header.id, $0)] } ?? []
        fields.append((.replaces, Array("\(sequence)".utf8)))
        let headers = (rewrite.headers ?? []).withUnsafeBytes { headers in
            NATSHeaders.rewritten(
                headers,
                dropping: { $0.isHeader(.id) },
                adding: fields
            )
        }
        guard headers.count <= Self.headersMax else { throw PublishRefusal(.tooLarge) }
        rewrite.headers = headers
    }

    private func check(_ body: MessageBody, _ options: PublishOptions) throws(PublishRefusal) {
        let rules = PublishRules(target)
        if let refusal = rules.refusal { throw PublishRefusal(refusal) }
        guard !rules.isTooLarge(body) else { throw PublishRefusal(.overSizeLimit) }
        if let name = options.value(of: .expectedTopic, in: body.headers),
            !name.elementsEqual(target.name.utf8)
        {
            throw PublishRefusal(.wrongTopic)
        }
        if let header = options.firstHeader(with: .refusedInDelay) {
            throw Self.refusal("remove its header \(header)")
        }
        _ = try rules.conditions(options, in: body.headers)
        _ = try rules.timeToLive(options, in: body.headers)
        guard !target.stream.isCounter else { throw Self.refusal("the topic has counters") }
        guard !target.stream.discardsNewPerSubject else {
            throw Self.refusal("the topic has discard_new_per_subject, so it could refuse it later")
        }
        guard target.deleteAfterIdle == nil else {
            throw Self.refusal("the topic has delete_after_idle, so it could be gone by then")
        }
        if Self.replaced(by: body) == nil { try checkQuota(length: body.encodedLength) }
    }

    /// Refuses another message of `length` bytes, unless it fits the target's limits.
    private func checkQuota(length: Int) throws(PublishRefusal) {
        // Retention makes space among the target's own messages, but never deletes a waiting one.
        guard usage.messages < target.quota.messages ?? .max,
            waiting.messages < target.retention.maxMessages ?? .max
        else { throw PublishRefusal(.quotaOfMessages) }
        try checkGrowth(by: target.stream.size(messages: 1, bodies: UInt64(length)))
    }

    /// Refuses more waiting bytes, unless they fit the target's limits.
    func checkGrowth(by bytes: UInt64) throws(PublishRefusal) {
        guard usage.bytes &+ bytes <= target.quota.bytes ?? .max,
            waiting.bytes &+ bytes <= target.retention.maxBytes ?? .max
        else { throw PublishRefusal(.quotaOfBytes) }
    }

    /// Returns the time at which a publish with `Wiber-Delay` is due.
    static func due(_ body: MessageBody, now: Timestamp) throws(PublishRefusal) -> Timestamp {
        guard let time = due(after: NATSHeaders.text(of: .delay, in: body.headers) ?? "", now: now)
        else {
            throw refusal(
                "\(Header.delay) must be a duration such as 90s, 1h30m or 3d, or an RFC 3339 time,"
                    + " at most 100 years ahead"
            )
        }
        return time
    }

    /// Returns the time that a value of `Wiber-Delay` stands for, or `nil` if it is invalid.
    static func due(after text: String, now: Timestamp) -> Timestamp? {
        let time = text == "0" ? now : Timestamp(clampingRFC3339: text)
        let delay =
            time.map { $0.rawValue - min($0, now).rawValue }
            ?? (text.utf8.count <= 64 ? DurationText.parse(text.utf8)?.nanoseconds : nil)
        guard let delay, delay <= delayMax else { return nil }
        return time ?? Timestamp(now.rawValue &+ delay)
    }

    static func refusal(_ text: String) -> PublishRefusal { PublishRefusal(.headerRefused, text) }
}
