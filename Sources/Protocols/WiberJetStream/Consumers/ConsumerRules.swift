import WiberBase
import WiberClientProtocols
import WiberConsumer
import WiberSubject

/// The rules for a consumer's settings, with the codes, texts and order of nats-server.
struct ConsumerRules {
    static let nameLengthMax = 255
    static let descriptionLengthMax = 4_096
    static let metadataLengthMax = 128 << 10
    /// The limit for a deliver subject and a deliver group, which must fit into a `SUB` line.
    static let subjectLengthMax = 4_096
    static let backoffCountMax = 1_024
    /// The highest start sequence, which leaves space for arithmetic.
    static let sequenceMax = UInt64.max / 4

    private let fields: ConsumerFields
    private let settings: ConsumerConfiguration
    private let topic: TopicConfiguration
    private let existing: ConsumerConfiguration?

    /// Checks settings whose defaults have been applied, and throws the first error.
    ///
    /// The topic may have changed since it accepted the `existing` settings, whose values stay valid.
    static func check(
        _ fields: ConsumerFields,
        topic: TopicConfiguration,
        existing: ConsumerConfiguration? = nil
    ) throws(APIError) -> ConsumerConfiguration {
        var settings = fields.configuration
        let rules = ConsumerRules(
            fields: fields,
            settings: settings,
            topic: topic,
            existing: existing
        )
        try rules.checkNames()
        try rules.checkNumbers()
        if settings.ackPolicy == .flowControl { try rules.checkFlowControl() }
        if settings.isPush { try rules.checkPush() } else { try rules.checkPull() }
        try rules.checkStreamLimits()
        try ConsumerFilters.check(settings)
        try rules.checkStart()
        try rules.checkRest()
        try ConsumerMetadata.check(settings.metadata)
        try DeadLetterMetadata.check(settings, topic: topic)
        settings.reorderWindow = try OrderMetadata.window(of: settings)
        try RetryMetadata.check(settings)
        try SchedulingMetadata.check(settings)
        try PriorityRules.check(settings)
        return settings
    }

    private func require(_ holds: Bool, _ code: UInt64, _ text: String) throws(APIError) {
        guard holds else { throw APIError(400, code, text) }
    }

    private func checkNames() throws(APIError) {
        for (name, kind) in [(fields.plain.name, "name"), (fields.durableName, "durable name")]
        where !name.isEmpty {
            try require(
                name.utf8.count <= Self.nameLengthMax,
                10_102,
                "consumer name is too long, maximum allowed is \(Self.nameLengthMax)"
            )
            guard TopicConfiguration.isValidName(name.utf8) else {
                throw APIError(
                    500,
                    10_052,
                    #"consumer \#(kind) can not contain '.', '*', '>', '\', '/'"#
                )
            }
        }
    }

    private func checkNumbers() throws(APIError) {
        try require(
            fields.replicas <= max(1, topic.replicas, Int(clamping: existing?.replicas ?? 0)),
            10_126,
            "consumer config replica count exceeds parent stream"
        )
        try require(fields.replicas >= 0, 10_133, "replicas count cannot be negative")
        try require(
            fields.backoff.allSatisfy { $0 >= 0 },
            10_184,
            "consumer backoff needs to be positive"
        )
        try require(fields.ackWait >= 0, 10_183, "consumer ack wait needs to be positive")
        try require(
            settings.deliveriesMax == 0 || settings.backoff.count <= settings.deliveriesMax,
            10_116,
            "max deliver is required to be > length of backoff values"
        )
        try require(
            settings.backoff.count <= Self.backoffCountMax,
            10_003,
            "consumer has too many backoff values, maximum allowed is \(Self.backoffCountMax)"
        )
        try require(
            settings.description.utf8.count <= Self.descriptionLengthMax,
            10_107,
            "consumer description is too long, maximum allowed is \(Self.descriptionLengthMax)"
        )
    }

    private func checkFlowControl() throws(APIError) {
        let prefix = "flow control ack policy"
        try require(settings.isPush, 10_218, "\(prefix) requires a push based consumer")
        try require(settings.push.hasFlowControl, 10_219, "\(prefix) requires flow control")
        guard fields.heartbeat == ConsumerFields.flowControlHeartbeat else {
            throw .invalidStream("\(prefix) heartbeat needs to be 1s")
        }
        try require(settings.ackPendingMax > 0, 10_220, "\(prefix) requires max ack pending")
        try require(
            settings.ackWait == 0 && settings.backoff.isEmpty,
            10_221,
            "\(prefix) requires unset ack wait"
        )
        try require(settings.deliveriesMax == 0, 10_222, "\(prefix) requires unset max deliver")
    }

    private func checkPush() throws(APIError) {
        let subject = Array(settings.push.subject.utf8)
        let hasWildcard = subject.split(separator: UInt8(ascii: ".")).contains {
            $0 == [UInt8(ascii: "*")] || $0 == [UInt8(ascii: ">")]
        }
        try require(!hasWildcard, 10_079, "consumer deliver subject has wildcards")
        try require(
            subject.count <= Self.subjectLengthMax && subject.withUnsafeBytes(Subject.isValid),
            10_112,
            "invalid push consumer deliver subject"
        )
        let isStored = subject.withUnsafeBytes { subject in
            topic.subjects.contains {
                Array($0.utf8).withUnsafeBytes { Subject.matches($0, subject) }
            }
        }
        try require(
            !isStored || settings.push.subject == existing?.push.subject,
            10_081,
            "consumer deliver subject forms a cycle"
        )
        try require(
            settings.pull.waitingMax == 0,
            10_080,
            "consumer in push mode can not set max waiting"
        )
        try require(
            settings.ackPendingMax == 0 || settings.ackPolicy != .none,
            10_082,
            "consumer requires ack policy for max ack pending"
        )
        try require(
            !(1..<100_000_000).contains(settings.push.heartbeat),
            10_083,
            "consumer idle heartbeat needs to be >= 100ms"
        )
    }

    private func checkPull() throws(APIError) {
        try require(
            settings.ackPolicy != .none || topic.stream.retentionPolicy != .workQueue,
            10_084,
            "consumer in pull mode requires explicit ack policy on workqueue stream"
        )
        try require(
            settings.push.rateMax == 0,
            10_086,
            "consumer in pull mode can not have rate limit set"
        )
        try require(
            settings.push.heartbeat == 0,
            10_088,
            "consumer idle heartbeat requires a push based consumer"
        )
        try require(
            !settings.push.hasFlowControl,
            10_089,
            "consumer flow control requires a push based consumer"
        )
        try require(
            !(1..<1_000_000).contains(settings.pull.expiryMax),
            10_115,
            "consumer max request expires needs to be >= 1ms"
        )
    }

    private func checkStreamLimits() throws(APIError) {
        let ackPendingMax = topic.stream.consumerAckPendingMax
        guard
            ackPendingMax == 0
                || settings.ackPendingMax <= max(ackPendingMax, existing?.ackPendingMax ?? 0)
        else {
            throw .ackPendingLimit(ackPendingMax)
        }
        let threshold = topic.stream.consumerInactiveThreshold
        try require(
            threshold == 0
                || settings.inactiveThreshold <= max(threshold, existing?.inactiveThreshold ?? 0),
            10_153,
            "consumer inactive threshold exceeds system limit of "
                + DurationText.format(nanoseconds: threshold)
        )
    }

    private func checkStart() throws(APIError) {
        let (hasSequence, hasTime) = (settings.startSequence > 0, settings.startTime != nil)
        func refuse(if isBroken: Bool, _ policy: String, _ problem: String) throws(APIError) {
            try require(
                !isBroken,
                10_094,
                "consumer delivery policy is deliver \(policy), but optional \(problem)"
            )
        }
        func refuseStart(_ policy: String) throws(APIError) {
            try refuse(if: hasSequence, policy, "start sequence is also set")
            try refuse(if: hasTime, policy, "start time is also set")
        }
        switch settings.deliverPolicy {
        case .all: try refuseStart("all")
        case .last: try refuseStart("last")
        case .new: try refuseStart("new")
        case .lastPerSubject:
            try refuseStart("last per subject")
            try refuse(
                if: settings.filters.isEmpty,
                "last per subject",
                "filter subject is not set"
            )
        case .byStartSequence:
            try refuse(if: !hasSequence, "by start sequence", "start sequence is not set")
            try refuse(if: hasTime, "by start sequence", "start time is also set")
            try refuse(
                if: settings.startSequence > Self.sequenceMax,
                "by start sequence",
                "start sequence is above \(Self.sequenceMax)"
            )
        case .byStartTime:
            try refuse(if: !hasTime, "by start time", "start time is not set")
            // The repeated word is in nats-server's text.
            try refuse(if: hasSequence, "by start time", "start start sequence is also set")
        }
    }

    private func checkRest() throws(APIError) {
        let sample = settings.sampleFrequency.text
        let percent = sample.last == "%" ? sample.dropLast() : sample[...]
        try require(
            sample.isEmpty || (sample.utf8.count <= 21 && (Int64(percent) ?? -1) >= 0),
            10_095,
            "failed to parse consumer sampling configuration: use a percentage such as 10%"
        )
        try require(
            !settings.push.hasFlowControl || settings.push.heartbeat > 0,
            10_108,
            "consumer with flow control also needs heartbeats"
        )
        try require(
            fields.plain.name.isEmpty || fields.plain.name == settings.name,
            10_132,
            "Consumer Durable and Name have to be equal if both are provided"
        )
        let length = settings.metadata.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }
        try require(
            length <= Self.metadataLengthMax,
            10_135,
            "consumer metadata exceeds maximum size of \(Self.metadataLengthMax >> 10)KB"
        )
        try require(
            settings.push.group.utf8.count <= Self.subjectLengthMax,
            10_003,
            "consumer deliver group is too long, maximum allowed is \(Self.subjectLengthMax)"
        )
    }
}
