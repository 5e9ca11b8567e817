import WiberBase

/// A topic of the scenario `index`, whose subject index is many times as large as its budget.
enum IndexedTopic: String, CaseIterable {
    /// An event store, which has no limit per subject.
    case events
    /// A bucket whose limit per subject never changes.
    case values
    /// A bucket whose limit per subject changes.
    case versions

    /// The number of ordinary keys in each group.
    var keysPerGroup: Int { self == .versions ? 40 : 150 }

    /// The limit per subject with which the topic is created.
    func firstLimit(seed: UInt64) -> UInt64? {
        switch self {
        case .events: nil
        case .values: 1 + seed % 2
        case .versions: 5
        }
    }

    func configuration(_ settings: Settings, replicas: Int) -> TopicConfiguration {
        var topic = TopicConfiguration(name: rawValue, replicas: replicas)
        topic.retention.maxPerSubject = firstLimit(seed: settings.seed)
        // Without these two settings, only the requests of clients make the event store indexed.
        topic.allowsRollup = !isPlain(seed: settings.seed)
        topic.stream.allowsDirectGet = topic.allowsRollup
        topic.compression = settings.seed.isMultiple(of: 4) ? .zstd : .none
        // Without a window for message IDs, a restart skips most entries.
        topic.dedupWindow = 0
        return topic
    }

    /// Whether the topic allows neither rollups nor direct gets.
    func isPlain(seed: UInt64) -> Bool { self == .events && seed.isMultiple(of: 5) }
}

/// The last two tokens of a subject of an ``IndexedTopic``, where `nil` is a wildcard.
struct KeyPattern: Equatable {
    static let groups = 4
    /// The key that gets more messages than the memory lists for one subject.
    static let crowded = KeyPattern(group: 0, number: 999)
    /// Each key from this number on has a single message, which may be erased.
    static let firstSecret = 1_000

    var group: Int?
    var number: Int?

    var isLiteral: Bool { group != nil && number != nil }

    /// The end of a secret key, which prefix compression cannot shorten; `nil` for other keys.
    var secret: String? { number.flatMap { $0 >= Self.firstSecret ? "-secret-\($0)-" : nil } }

    func subject(in topic: IndexedTopic) -> String {
        let tokens = [group, number].map { $0?.description ?? "*" }
        return "\(topic.rawValue).\(tokens[0]).\(tokens[1])\(secret ?? "")"
    }

    func matches(_ key: KeyPattern) -> Bool {
        (number == nil || number == key.number) && (group == nil || group == key.group)
    }
}
