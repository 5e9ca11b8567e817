public import WiberBase

/// The settings of a queue as people write them, in commands, files, requests and metadata.
extension JobQueue {
    /// A setting that ``JobQueue`` stores, apart from the key.
    public enum Setting: String, CaseIterable, Sendable {
        /// The setting for ``JobQueue/usesUUIDs``.
        case ids
        /// The setting for ``JobQueue/dedupScope``.
        case dedupScope = "dedup_scope"
        /// The setting for ``JobQueue/deadMaxAge``.
        case deadMaxAge = "dead_max_age"
        /// The setting for ``JobQueue/expireAfter``.
        case expireAfter = "expire_after"
        /// The setting for ``JobQueue/delay``.
        case delay
        /// The setting for ``JobQueue/pollWait``.
        case pollWait = "poll_wait"
        /// The setting for ``JobQueue/deadQueue``.
        case deadQueue = "dead_queue"
        /// The setting for ``JobQueue/deadSources``.
        case deadSources = "dead_sources"
        /// The setting for ``JobQueue/history``.
        case history
        /// The setting for ``JobQueue/isFIFO``.
        case fifo
        /// The setting for ``JobQueue/deduplicatesContent``.
        case dedupContent = "dedup_content"
        /// The setting for ``JobQueue/throughputLimit``.
        case throughputLimit = "throughput_limit"

        /// The settings that an existing queue can change, of which the last three need `fifo`.
        public static let editable: [Self] = [
            .deadMaxAge, .expireAfter, .delay, .pollWait, .deadQueue, .deadSources, .history,
            .dedupScope, .dedupContent, .throughputLimit,
        ]

        /// The valid values, as a phrase that follows "use".
        public var syntax: String {
            switch self {
            case .ids: "publisher or uuid"
            case .dedupScope, .throughputLimit: "key or queue"
            case .fifo, .dedupContent: "true or false"
            case .deadMaxAge, .expireAfter: "a duration from 1s on, or none"
            case .delay: "a duration such as 30s, from 1ms to 100 years, or none"
            case .pollWait: "a duration such as 20s, in whole milliseconds up to 2m, or none"
            case .history: "a number of jobs from 0 to \(historyMax)"
            case .deadQueue: "the name of a queue, or none"
            case .deadSources: "all, none, or up to \(deadSourcesMax) names of queues with commas"
            }
        }
    }

    /// Returns the value of a setting.
    public func text(of setting: Setting) -> String {
        func text(_ span: UInt64) -> String {
            span == 0 ? "none" : TopicSetting.duration(nanoseconds: span)
        }
        return switch setting {
        case .ids: usesUUIDs ? "uuid" : "publisher"
        case .dedupScope: dedupScope.rawValue
        case .deadMaxAge: text(deadMaxAge)
        case .expireAfter: text(expireAfter)
        case .delay: text(delay)
        case .pollWait: pollWait == 0 ? "0s" : text(pollWait ?? 0)
        case .deadQueue: deadQueue?.text ?? "none"
        case .deadSources:
            deadSources == [] ? "none" : deadSources?.map(\.text).joined(separator: ",") ?? "all"
        case .history: "\(history)"
        case .fifo: "\(isFIFO)"
        case .dedupContent: "\(deduplicatesContent)"
        case .throughputLimit: throughputLimit.rawValue
        }
    }

    /// Returns whether a request or a digest leaves a setting out, because version 0.4 lacks it.
    public func omits(_ setting: Setting) -> Bool { setting == .history && history == 0 }

    /// Changes a setting, unless the text is invalid, and returns whether it is valid.
    public mutating func set(_ setting: Setting, to text: String) -> Bool {
        let second: UInt64 = 1_000_000_000
        switch setting {
        case .ids:
            guard text == "uuid" || text == "publisher" else { return false }
            usesUUIDs = text == "uuid"
        case .dedupScope:
            guard let scope = DedupScope(rawValue: text) else { return false }
            dedupScope = scope
        case .deadMaxAge:
            guard let span = Self.span(text, in: second...UInt64(Int64.max)) else { return false }
            deadMaxAge = span
        case .expireAfter:
            guard let span = Self.span(text, in: second...UInt64(Int64.max)) else { return false }
            expireAfter = span
        case .delay:
            guard let span = Self.milliseconds(text, atMost: Self.delayMax) else { return false }
            delay = span
        case .pollWait:
            guard let span = Self.milliseconds(text, atMost: Self.pollWaitMax) else { return false }
            pollWait = text == "none" ? nil : span
        case .deadQueue:
            guard TopicConfiguration.isValidName(text.utf8) else { return false }
            deadQueue = text == "none" ? nil : ByteString(text)
        case .deadSources:
            let names = text.split { $0 == "," || $0 == " " }.map { ByteString(String($0)) }
            guard (1...Self.deadSourcesMax).contains(names.count),
                names.allSatisfy({ TopicConfiguration.isValidName($0.utf8) })
            else { return false }
            deadSources = text == "all" ? nil : text == "none" ? [] : names
        case .history:
            guard let count = text == "none" ? 0 : UInt32(text), count <= Self.historyMax else {
                return false
            }
            history = count
        case .fifo:
            guard let flag = Bool(text) else { return false }
            isFIFO = flag
        case .dedupContent:
            guard let flag = Bool(text) else { return false }
            deduplicatesContent = flag
        case .throughputLimit:
            guard let limit = ThroughputLimit(rawValue: text) else { return false }
            throughputLimit = limit
        }
        return true
    }

    /// Parses a duration in nanoseconds, for which `none` is 0.
    private static func span(_ text: String, in range: ClosedRange<UInt64>) -> UInt64? {
        guard text != "none" else { return 0 }
        return (DurationText.parse(text.utf8)?.nanoseconds).flatMap { range ~= $0 ? $0 : nil }
    }

    /// Parses a duration that the management API, which counts milliseconds, reports unchanged.
    private static func milliseconds(_ text: String, atMost limit: UInt64) -> UInt64? {
        span(text, in: 0...limit).flatMap { $0.isMultiple(of: 1_000_000) ? $0 : nil }
    }
}
