public import WiberBase
import WiberSubject

/// The rules for a stream's settings, with nats-server's texts where it has the same rule.
extension StreamConfiguration {
    private static let durationMin: Int64 = 100_000_000
    static let subjectsMax = 1_024
    private static let subjectLengthMax = 4_096
    /// The maximum size of all texts together, so that an update fits one entry of the meta log.
    private static let textBytesMax = 96 << 10

    func validateName() throws(APIError) {
        guard !name.utf8.contains(where: #"/\"#.utf8.contains) else { throw .pathInStreamName }
        guard name.utf8.count <= 255 else {
            throw .invalidStream("stream name is too long, maximum allowed is 255")
        }
        guard TopicConfiguration.isValidName(name.utf8) else {
            throw .invalidStream(
                #"stream name is required and can not contain '.', '*', '>', '\', '/'"#
            )
        }
    }

    /// Returns the reason why the settings of a topic from another interface contradict each other.
    public static func conflict(in topic: TopicConfiguration) -> String? {
        var stream = Self(topic)
        // The metadata has its own rules for subjects, so they matter here only for a cycle.
        if topic.isMirror || topic.stream.copying.republish == nil { stream.subjects = [] }
        do {
            // As an update without a change, this skips the rules for durations and replicas.
            try stream.validate(old: stream)
            return nil
        } catch {
            return "Invalid settings for topic \(topic.name): \(error.text)."
        }
    }

    /// Checks settings whose defaults have been applied.
    ///
    /// A topic that was not created through the API may break these rules. An update may therefore
    /// keep the values that it finds in `old`.
    func validate(old: Self?) throws(APIError) {
        guard replicas >= 0 else { throw .negativeReplicas }
        let rules =
            sizeRules + markerRules + featureRules + (hasDurations(of: old) ? [] : durationRules)
            + [
                (replicas > 5 && replicas != old?.replicas, "maximum replicas is 5"),
                (
                    plain.stream.deniesPurge && plain.allowsRollup,
                    "roll-ups require the purge permission"
                ),
                (
                    plain.stream.discardsNewPerSubject && !discardsNew,
                    "discard new per subject requires discard new policy to be set"
                ),
                (
                    plain.stream.discardsNewPerSubject && limits.messagesPerSubject == 0,
                    "discard new per subject requires max msgs per subject > 0"
                ),
                // Go clients could no longer decode any list that contains the stream.
                (limits.messageSize > Int32.max, "max msg size must fit 32 bits"),
                (!placement.preferred.isEmpty, "preferred server not permitted in placement"),
                (
                    firstSequence > TopicConfiguration.Stream.firstSequenceMax,
                    "first sequence is too large"
                ),
            ]
        if let broken = rules.first(where: \.isBroken) { throw .invalidStream(broken.text) }
        if let text = NodeTag.refusal(of: placement.tags) { throw .invalidStream(text) }
        if subjects != old?.subjects { try validateSubjects() }
        try validateFeaturesOfCopy()
        try copying.validate(subjects: subjects)
        guard copying.mirror == nil || firstSequence == 0 else {
            throw APIError(400, 10_143, "stream mirrors can not have first sequence configured")
        }
    }

    /// Refuses the features that need publishes, which a mirror does not take.
    private func validateFeaturesOfCopy() throws(APIError) {
        if plain.stream.allowsSchedules, !copying.sources.isEmpty {
            throw APIError(400, 10_187, "stream source can not also schedule messages")
        }
        // A remote's standby keeps `allow_msg_counter`, which its promotion could not turn on.
        guard let mirror = copying.mirror else { return }
        let features = [
            (plain.stream.isCounter && !mirror.isRemote, 10_173, "calculate counters"),
            (plain.stream.allowsAtomicBatches, 10_198, "use atomic publishing"),
            (plain.stream.allowsFastIngest, 10_209, "use batch publishing"),
            (plain.stream.allowsSchedules, 10_186, "schedule messages"),
        ]
        for (isOn, code, feature) in features where isOn {
            throw APIError(400, .init(code), "stream mirrors can not also \(feature)")
        }
    }

    private var featureRules: [Rule] {
        let (counter, mode) = ("counter stream", "async persist mode is")
        return [
            (
                plain.stream.isCounter && discardsNew && !isSealed,
                "\(counter) cannot use discard new"
            ),
            (
                plain.stream.isCounter && plain.allowsTimeToLive,
                "\(counter) cannot use message TTLs"
            ),
            (
                plain.stream.isCounter && plain.stream.allowsSchedules,
                "\(counter) cannot use message schedules"
            ),
            (
                plain.stream.isCounter && retentionPolicy != .limits,
                "\(counter) can only use limits retention"
            ),
            (
                plain.stream.allowsSchedules && discardsNew && !isSealed,
                "message scheduling cannot use discard new"
            ),
            (
                plain.stream.allowsSchedules && !plain.allowsRollup,
                "message scheduling cannot be set if roll-ups are disabled"
            ),
            (isAsynchronous && isMemory, "\(mode) only supported on file storage"),
            (isAsynchronous && replicas > 1, "\(mode) not supported on replicated streams"),
            (
                isAsynchronous && plain.stream.allowsAtomicBatches,
                "\(mode) not supported with atomic batch publish"
            ),
        ]
    }

    private typealias Rule = (isBroken: Bool, text: String)

    private func hasDurations(of old: Self?) -> Bool {
        limits.age == old?.limits.age && duplicateWindow == old?.duplicateWindow
    }

    private var durationRules: [Rule] {
        let (age, window) = (limits.age, duplicateWindow)
        return [
            (age < 0, "max age can not be negative"),
            (age != 0 && age < Self.durationMin, "max age needs to be >= 100ms"),
            (window < 0, "duplicates window can not be negative"),
            (age != 0 && window > age, "duplicates window can not be larger then max age"),
            (window != 0 && window < Self.durationMin, "duplicates window needs to be >= 100ms"),
        ]
    }

    private var markerRules: [Rule] {
        guard deleteMarkerTimeToLive != 0 else { return [] }
        return [
            (deleteMarkerTimeToLive < 0, "subject delete marker TTL must not be negative"),
            (
                deleteMarkerTimeToLive < 1_000_000_000,
                "subject delete marker TTL must be at least 1 second"
            ),
            (copying.mirror != nil, "subject delete markers forbidden on mirrors"),
            (
                !plain.allowsTimeToLive,
                "subject delete marker cannot be set if message TTLs are disabled"
            ),
            (!plain.allowsRollup, "subject delete marker cannot be set if roll-ups are disabled"),
        ]
    }

    private var sizeRules: [Rule] {
        let metadataBytes = metadata.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }
        // The encoding adds up to 16 bytes to each key and to each subject.
        let total = subjects.reduce(metadataBytes + 16 * metadata.count) { $0 + $1.utf8.count + 16 }
        return [
            (
                description.utf8.count > 4_096,
                "stream description is too long, maximum allowed is 4096"
            ),
            (metadataBytes > 128 << 10, "stream metadata exceeds maximum size of 131072 bytes"),
            (
                subjects.count > Self.subjectsMax,
                "too many subjects, maximum allowed is \(Self.subjectsMax)"
            ),
            (
                total + copying.byteCount > Self.textBytesMax,
                "stream subjects and metadata exceed maximum size of \(Self.textBytesMax) bytes"
            ),
        ]
    }

    private func validateSubjects() throws(APIError) {
        let patterns = subjects.map { SubjectPattern($0) }
        guard patterns.allSatisfy({ $0.isValid && $0.bytes.count <= Self.subjectLengthMax }) else {
            throw .invalidStream("invalid subject")
        }
        for subject in subjects {
            guard let text = ReservedSubjects.refusal(of: subject) else { continue }
            throw .invalidStream(plain.stream.sendsNoAcks ? text : Self.noAckText(subject) ?? text)
        }
        if let (first, second) = Self.firstOverlap(in: patterns) {
            throw .invalidStream(
                "subject \"\(subjects[first])\" overlaps with \"\(subjects[second])\""
            )
        }
    }

    /// Returns the positions of two valid patterns that overlap.
    ///
    /// Tokens are compared as numbers, because there can be half a million pairs.
    private static func firstOverlap(in patterns: [SubjectPattern]) -> (Int, Int)? {
        let (any, rest) = (0, 1)
        var numbers: [ArraySlice<UInt8>: Int] = [
            [UInt8(ascii: "*")]: any, [UInt8(ascii: ">")]: rest,
        ]
        let lists = patterns.map { pattern in
            pattern.bytes.split(separator: UInt8(ascii: ".")).map { token in
                let number = numbers[token] ?? numbers.count
                numbers[token] = number
                return number
            }
        }
        func overlap(_ one: [Int], _ other: [Int]) -> Bool {
            for (left, right) in zip(one, other) {
                if left == rest || right == rest { return true }
                guard left == right || left == any || right == any else { return false }
            }
            return one.count == other.count
        }
        for first in lists.indices {
            for second in lists.indices[(first + 1)...] where overlap(lists[first], lists[second]) {
                return (first, second)
            }
        }
        return nil
    }

    /// Returns the text with which nats-server refuses a reserved subject, if it does.
    private static func noAckText(_ subject: ByteString) -> String? {
        guard subject != ">" else { return "capturing all subjects requires no-ack to be true" }
        let api = [("$JS.>", "jetstream"), ("$SYS.>", "system")]
            .first { SubjectPattern($0.0).overlaps(SubjectPattern(subject)) }
        return api.map { "subjects that overlap with \($0.1) api require no-ack to be true" }
    }
}
