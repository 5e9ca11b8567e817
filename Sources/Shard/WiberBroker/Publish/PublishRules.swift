package import WiberBase
import WiberPeerProtocol
import WiberSubject
package import WiberTopic

/// The settings of a topic that admission needs, which are read once for each run.
struct PublishRules {
    /// The reason why the topic stores no publishes at all, if any.
    let refusal: PublishOutcome?
    let dedup: DedupRule
    /// `nil` unless the topic is a queue that gives its jobs UUIDs.
    let uuids: JobUUID.Source?
    /// Whether every publish depends on the subject index.
    let needsIndex: Bool
    /// The part of its subject that every publish needs in memory, if any.
    let subjectNeed: SubjectNeed?
    /// Whether any publish may be stored in another form.
    let rewrites: Bool
    let isDelayQueue: Bool
    let republishes: Bool
    let keepsOnlyWanted: Bool
    private let sizeMax: UInt64
    private let allowsRollup: Bool
    private let allowsTimeToLive: Bool
    private let timeToLiveDefault: UInt64?

    init(_ topic: borrowing TopicConfiguration) {
        let isCopy = topic.isMirror || topic.hasStoredSettings
        refusal =
            isCopy
            ? .mirror : topic.isRestoring ? .restoring : topic.stream.isSealed ? .sealed : nil
        dedup = DedupRule(topic)
        uuids = JobUUID.Source(topic)
        isDelayQueue = topic.stream.isDelayQueue
        rewrites =
            topic.stream.copying.transform != nil || topic.stream.deleteMarkerTimeToLive > 0
            || topic.stream.isCounter || isDelayQueue || topic.stream.queue != nil
        republishes = topic.stream.copying.republish != nil
        // A publish fits a full topic if it replaces a message, and only the index knows that.
        let replaces = topic.stream.discardsNewPerSubject || !topic.quota.isUnlimited
        needsIndex =
            replaces && topic.retention.maxPerSubject != nil || republishes
            || topic.stream.isCounter
        subjectNeed = topic.retention.maxPerSubject != nil ? .rows : needsIndex ? .newest : nil
        keepsOnlyWanted = topic.stream.retentionPolicy == .interest
        sizeMax = UInt64(topic.stream.messageSizeMax)
        allowsRollup = topic.allowsRollup
        allowsTimeToLive = topic.allowsTimeToLive
        timeToLiveDefault = topic.timeToLiveDefault
    }

    /// Whether a message exceeds `max_msg_size`.
    func isTooLarge(_ body: MessageBody) -> Bool {
        guard sizeMax > 0, UInt64(body.payload.count + (body.headers?.count ?? 0)) > sizeMax else {
            return false
        }
        guard dedup.jobs != nil, let headers = body.headers else { return true }
        return UInt64(body.payload.count + JobSize.countedLength(ofHeaders: headers)) > sizeMax
    }

    /// Returns the conditions that the headers of a publish set.
    func conditions(
        _ options: PublishOptions,
        in headers: UnsafeRawBufferPointer?
    ) throws(PublishRefusal) -> PublishConditions {
        var conditions = PublishConditions()
        conditions.lastSequence = options.value(of: .lastSequence, in: headers).map(Self.sequence)
        conditions.lastSubjectSequence = options.value(of: .lastSubjectSequence, in: headers)
            .map(Self.sequence)
        if let subject = options.value(of: .lastSubject, in: headers) {
            guard conditions.lastSubjectSequence != nil, Subject.isValid(subject) else {
                throw PublishRefusal(.subjectInvalid)
            }
            conditions.subject = Array(subject)
        }
        conditions.lastID = options.value(of: .lastID, in: headers).map { Array($0) }
        if let text = options.value(of: .rollup, in: headers) {
            guard allowsRollup else { throw PublishRefusal(.rollupRefused) }
            conditions.rollup = options.rollup(in: headers)
            guard conditions.rollup != nil else {
                throw PublishRefusal(.rollupInvalid, quoting: text)
            }
        }
        return conditions
    }

    /// Returns a message's TTL in nanoseconds, or `nil` if it has none.
    @inline(__always)
    func timeToLive(
        _ options: PublishOptions,
        in headers: UnsafeRawBufferPointer?
    ) throws(PublishRefusal) -> UInt64? {
        guard options.has(.timeToLive) else { return timeToLiveDefault }
        guard let value = options.value(of: .timeToLive, in: headers).flatMap(NATSTimeToLive.init)
        else { throw PublishRefusal(.timeToLiveInvalid) }
        guard allowsTimeToLive else { throw PublishRefusal(.timeToLiveRefused) }
        return value.stored
    }

    /// Parses an expected sequence.
    ///
    /// An invalid number becomes `UInt64.max`, which never matches.
    private static func sequence(_ text: UnsafeRawBufferPointer) -> UInt64 {
        UInt64(String(decoding: text, as: UTF8.self)) ?? .max
    }
}

extension PublishOptions {
    /// The scope of the `Nats-Rollup` header, or `nil` if it is absent or invalid.
    func rollup(in headers: UnsafeRawBufferPointer?) -> PublishConditions.Rollup? {
        guard let text = value(of: .rollup, in: headers), text.count == 3 else { return nil }
        switch String(decoding: text, as: UTF8.self).lowercased() {
        case "sub": return .subject
        case "all": return .all
        case _: return nil
        }
    }

    /// Whether a header makes the publish depend on the earlier messages of a subject.
    func needsIndex(_ headers: UnsafeRawBufferPointer?) -> Bool {
        has(.lastSubjectSequence) || has(.schedule) || has(.scheduler)
            || rollup(in: headers) == .subject
    }
}

extension MessageBody {
    /// The scope of the message's `Nats-Rollup` header, or `nil` if it is absent or invalid.
    package var rollup: PublishConditions.Rollup? { PublishOptions(headers).rollup(in: headers) }
}
