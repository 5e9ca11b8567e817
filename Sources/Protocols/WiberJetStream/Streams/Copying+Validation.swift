public import WiberBase
import WiberSubject

/// The rules for transforms, republishing, mirrors and sources, with nats-server's errors.
extension TopicConfiguration.Copying {
    /// The error codes of the checks that mirrors and sources share.
    private struct Codes {
        let noun: String
        let name, filterAndTransforms, source, destination, consumer: UInt64
        let overlap: APIError

        static let mirror = Codes(
            noun: "mirror",
            name: 10_142,
            filterAndTransforms: 10_150,
            source: 10_151,
            destination: 10_154,
            consumer: 10_213,
            overlap: APIError(400, 10_152, "mirror subject filters can not overlap")
        )
        static let source = Codes(
            noun: "source",
            name: 10_141,
            filterAndTransforms: 10_144,
            source: 10_145,
            destination: 10_146,
            consumer: 10_215,
            overlap: APIError(400, 10_147, "source filters can not overlap")
        )
    }

    /// The approximate size of the settings in the meta log, in bytes.
    var byteCount: Int {
        let rules = origins.flatMap(\.rules) + [transform, republish?.transform].compactMap { $0 }
        let consumers = origins.compactMap(\.consumer).flatMap { [$0.name, $0.deliverSubject] }
        let prefixes = origins.map(\.deliverPrefix).filter { !$0.isEmpty }
        let names = origins.map(\.fullName) + consumers + prefixes
        return names.reduce(0) { $0 + $1.utf8.count + 32 }
            + rules.reduce(0) { $0 + $1.source.utf8.count + $1.destination.utf8.count + 8 }
    }

    /// Checks the settings of a topic that captures `subjects`, without looking at other topics.
    public func validate(subjects: [ByteString]) throws(APIError) {
        if let mirror {
            guard subjects.isEmpty else {
                throw APIError(400, 10_034, "stream mirrors can not contain subjects")
            }
            guard sources.isEmpty else {
                throw APIError(400, 10_031, "stream mirrors can not also contain other sources")
            }
            try Self.validate(mirror, .mirror)
        } else if isMirrorDirect {
            throw .invalidStream("stream has no mirror but does have mirror direct")
        }
        guard sources.count <= Self.sourcesMax else {
            throw .invalidStream("too many sources, maximum allowed is \(Self.sourcesMax)")
        }
        for source in sources { try Self.validate(source, .source) }
        guard Set(sources.map(\.key)).count == sources.count else {
            throw APIError(400, 10_140, "duplicate source configuration detected")
        }
        let consumers = sources.compactMap { source in
            source.consumer.map { [source.name, $0.name] }
        }
        guard Set(consumers).count == consumers.count else {
            throw APIError(400, 10_216, "duplicate stream source consumer detected")
        }
        if let transform { _ = try Self.check(transform, "stream", codes: (10_155, 10_156)) }
        if let rule = republish?.transform { try Self.validate(republish: rule, subjects) }
    }

    /// Checks the size limit of a copy against that of its origin.
    public func validate(sizeMax: UInt64, origin: TopicConfiguration) throws(APIError) {
        guard sizeMax > 0, sizeMax < origin.stream.messageSizeMax else { return }
        throw mirror == nil
            ? APIError(400, 10_046, "stream source must have max message size >= target")
            : APIError(400, 10_030, "stream mirror must have max message size >= source")
    }

    private static func validate(
        _ origin: TopicConfiguration.Origin,
        _ codes: Codes
    ) throws(APIError) {
        guard TopicConfiguration.isValidName(origin.name.utf8) else {
            let adjective = codes.noun == "mirror" ? "mirrored" : "sourced"
            throw APIError(400, codes.name, "\(adjective) stream name is invalid")
        }
        guard origin.filter.isEmpty || origin.transforms.isEmpty else {
            let text = "with multiple subject transforms cannot also have a single subject filter"
            throw APIError(400, codes.filterAndTransforms, "\(codes.noun) \(text)")
        }
        guard origin.transforms.count <= transformsMax else {
            throw .invalidStream("too many subject transforms, maximum allowed is \(transformsMax)")
        }
        guard origin.startSequence <= TopicConfiguration.Stream.firstSequenceMax else {
            throw .invalidStream("opt_start_seq is too large")
        }
        guard !origin.isRemote || origin.apiPrefix.utf8.withUnsafeBytes(Subject.isLiteral) else {
            throw .invalidStream("external.api must be a subject without wildcards")
        }
        try validateConsumer(of: origin, codes)
        // nats-server accepts a prefix that ends with a dot.
        let deliver = Array(origin.deliverStart.utf8) + "S".utf8
        guard origin.deliverPrefix.utf8.count <= 255, deliver.withUnsafeBytes(Subject.isLiteral)
        else {
            let text = "stream external delivery prefix must be a valid subject without wildcards"
            throw APIError(400, 10_024, text)
        }
        var checked: [SubjectTransform] = []
        for rule in origin.transforms.isEmpty ? origin.rules : origin.transforms {
            let transform = try check(rule, codes.noun, codes: (codes.source, codes.destination))
            guard !checked.contains(where: { $0.overlaps(transform.source) }) else {
                throw codes.overlap
            }
            checked.append(transform)
        }
    }

    private static func validateConsumer(
        of origin: TopicConfiguration.Origin,
        _ codes: Codes
    ) throws(APIError) {
        guard let consumer = origin.consumer else { return }
        let subject = Array(consumer.deliverSubject.utf8)
        // The consumer has the filter and the start.
        guard TopicConfiguration.isValidName(consumer.name.utf8),
            consumer.name.utf8.count <= ConsumerRules.nameLengthMax,
            subject.count <= ConsumerRules.subjectLengthMax,
            subject.withUnsafeBytes(Subject.isLiteral),
            origin.filter.isEmpty, origin.startSequence == 0, origin.startTime == .zero
        else {
            throw APIError(400, codes.consumer, "stream \(codes.noun) consumer config is invalid")
        }
        guard !origin.isRemote else { throw .unsupported("a consumer for an external origin") }
    }

    private static func validate(
        republish rule: TopicConfiguration.Transform,
        _ subjects: [ByteString]
    ) throws(APIError) {
        let prefix = "stream configuration for republish"
        guard let transform = try? SubjectTransform(rule) else {
            let (source, destination) = (
                rule.source.text.prefix(256), rule.destination.text.prefix(256)
            )
            throw .invalidStream(
                "\(prefix) with transform from '\(source)' to '\(destination)' not valid"
            )
        }
        guard !rule.destination.isEmpty else { return }
        let results = SubjectPattern(bytes: transform.results)
        guard !subjects.contains(where: { SubjectPattern($0).overlaps(results) }) else {
            throw .invalidStream("\(prefix) destination forms a cycle")
        }
    }

    private static func check(
        _ rule: TopicConfiguration.Transform,
        _ noun: String,
        codes: (source: UInt64, destination: UInt64)
    ) throws(APIError) -> SubjectTransform {
        do {
            return try SubjectTransform(rule)
        } catch {
            switch error {
            case .source(let text):
                throw APIError(400, codes.source, "\(noun) transform source: \(text)")
            case .destination(let text):
                throw APIError(400, codes.destination, "\(noun) transform: \(text)")
            }
        }
    }
}
