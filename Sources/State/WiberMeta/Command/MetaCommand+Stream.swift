import WiberBase

/// The encoding of a topic's account, local limits and JetStream settings, without the defaults.
///
///     byte  size  field
///     0     4     count   of the settings that follow
///     …     1     tag
///     …     4     length  of the value, in bytes
///     …     n     value   nothing for a flag, 64 bits for a number, two strings for metadata
extension MetaCommand {
    typealias Stream = TopicConfiguration.Stream

    private static var flags: [(tag: UInt8, path: WritableKeyPath<Stream, Bool>)] {
        [
            (1, \.isMemory), (2, \.discardsNew), (3, \.discardsNewPerSubject), (4, \.sendsNoAcks),
            (5, \.isSealed), (6, \.deniesDelete), (7, \.deniesPurge), (8, \.storesSubjects),
            (9, \.allowsDirectGet), (10, \.allowsAtomicBatches), (11, \.allowsFastIngest),
            (12, \.isCounter), (13, \.allowsSchedules), (14, \.isAsynchronous),
            (15, \.isDelayQueue), (16, \.hasDelayQueue),
        ]
    }

    private static var numbers: [(tag: UInt8, path: WritableKeyPath<Stream, UInt64>)] {
        [
            (64, \.messageSizeMax), (65, \.firstSequence), (66, \.overhead), (67, \.consumersMax),
            (68, \.consumerInactiveThreshold), (69, \.consumerAckPendingMax),
            (70, \.deleteMarkerTimeToLive), (73, \.raisedMaxBytes), (74, \.statedMaxBytes),
        ]
    }

    private static var localLimits:
        [(tag: UInt8, path: WritableKeyPath<TopicConfiguration, UInt64?>)]
    {
        [(71, \.localRetention.maxAge), (72, \.localRetention.maxBytes)]
    }

    /// The tag of one key and its value, which repeats for each key.
    private static let metadataTag: UInt8 = 128
    /// The tag of the retention policy, whose value is one byte.
    private static let retentionTag: UInt8 = 129
    /// The tag of the settings in `TopicConfiguration.Copying`.
    private static let copyingTag: UInt8 = 130
    /// The tag of one inherited subject, which repeats for each.
    private static let inheritedTag: UInt8 = 131
    /// The tag of the account's name, which is left out for the global account.
    private static let accountTag: UInt8 = 132
    /// The tag of the modes of external origins, which follows the origins.
    private static let originModesTag: UInt8 = 133
    /// The tag of a phase that has stored settings.
    private static let phaseTag: UInt8 = 134
    /// The tag of the borrowed archive: its end, and then the folders as strings.
    private static let borrowedTag: UInt8 = 135
    /// The tags of the flag of a parked topic, a fork, and a saved topic's name and count.
    private static let parkedTag: UInt8 = 136
    private static let forkTag: UInt8 = 137
    private static let savedTag: UInt8 = 138
    /// The tag of one of the three topics of a job queue, in a backup of commit c7260db3.
    private static let formerQueueTag: UInt8 = 139
    /// The tag of a job queue, whose value `encoded(_:)` describes.
    private static let queueTag: UInt8 = 140
    private static let overheadMax: UInt64 = 1 << 10

    static func encodeSettings(of topic: TopicConfiguration, into bytes: inout [UInt8]) {
        let stream = topic.stream
        var settings: [(tag: UInt8, value: [UInt8])] = []
        for (tag, path) in flags where stream[keyPath: path] { settings.append((tag, [])) }
        for (tag, path) in numbers where stream[keyPath: path] != 0 {
            var value: [UInt8] = []
            value.appendInteger(stream[keyPath: path])
            settings.append((tag, value))
        }
        for (tag, path) in localLimits {
            guard let limit = topic[keyPath: path] else { continue }
            var value: [UInt8] = []
            value.appendInteger(limit)
            settings.append((tag, value))
        }
        if stream.retentionPolicy != .limits {
            settings.append((retentionTag, [stream.retentionPolicy.rawValue]))
        }
        if stream.copying != TopicConfiguration.Copying() {
            settings.append((copyingTag, stream.copying.encoded))
        }
        if stream.copying.origins.contains(where: \.isRemote) {
            settings.append((originModesTag, stream.copying.encodedModes))
        }
        for (key, text) in stream.metadata.sorted(by: { $0.key < $1.key }) {
            var value: [UInt8] = []
            value.appendString(key)
            value.appendString(text)
            settings.append((metadataTag, value))
        }
        settings += stream.inheritedSubjects.map { (inheritedTag, Array($0.utf8)) }
        if !topic.account.isGlobal { settings.append((accountTag, Array(topic.account.utf8))) }
        if let value = encode(topic.phase) { settings.append((phaseTag, value)) }
        if !topic.borrowed.folders.isEmpty {
            var value: [UInt8] = []
            value.appendInteger(topic.borrowed.end.rawValue)
            for folder in topic.borrowed.folders { value.appendString(folder) }
            settings.append((borrowedTag, value))
        }
        settings += failoverSettings(of: topic)
        if let queue = stream.queue { settings.append((queueTag, encoded(queue))) }
        bytes.appendInteger(UInt32(settings.count))
        for (tag, value) in settings {
            bytes.append(tag)
            bytes.appendInteger(UInt32(value.count))
            bytes += value
        }
    }

    /// Decodes the settings, and refuses an unknown one, which this release could not enforce.
    static func decodeSettings(
        of topic: inout TopicConfiguration,
        isNested: Bool,
        _ reader: inout ByteReader
    ) throws(CodecError) {
        var stream = Stream()
        var phase: ByteReader?
        for _ in 0..<(try reader.integer(UInt32.self)) {
            let tag = try reader.integer(UInt8.self)
            var value = ByteReader(try reader.slice(Int(try reader.integer(UInt32.self))))
            if tag == metadataTag {
                let key = try value.byteString(limit: value.remaining)
                stream.metadata[key] = try value.byteString(limit: value.remaining)
            } else if tag == retentionTag {
                let number = try value.integer(UInt8.self)
                guard let policy = TopicConfiguration.RetentionPolicy(rawValue: number) else {
                    throw .invalid(field: "retention", value: UInt64(number))
                }
                stream.retentionPolicy = policy
            } else if tag == queueTag {
                stream.queue = try queue(&value)
            } else if tag == formerQueueTag {
                try decodeFormerQueue(of: &stream, &value)
            } else if tag == copyingTag {
                stream.copying = try TopicConfiguration.Copying(&value)
            } else if tag == originModesTag {
                try stream.copying.decodeModes(&value)
            } else if tag == accountTag {
                guard let name = AccountName(bytes: try value.slice(value.remaining)) else {
                    throw .invalid(field: "account", value: 0)
                }
                topic.account = name
            } else if tag == phaseTag, !isNested {
                phase = ByteReader(try value.slice(value.remaining))
            } else if tag == borrowedTag {
                topic.borrowed.end = try value.identifier()
                while value.remaining > 0 {
                    topic.borrowed.folders.append(try value.string(limit: 1_024))
                }
            } else if tag == inheritedTag {
                let subject = try value.slice(value.remaining)
                stream.inheritedSubjects.append(ByteString(bytes: subject))
            } else if let flag = flags.first(where: { $0.tag == tag }) {
                stream[keyPath: flag.path] = true
            } else if let number = numbers.first(where: { $0.tag == tag }) {
                stream[keyPath: number.path] = try value.integer()
            } else if let limit = localLimits.first(where: { $0.tag == tag }) {
                topic[keyPath: limit.path] = try value.integer(UInt64.self)
            } else {
                try decodeFailoverSetting(tag, of: &topic, &value)
            }
            guard value.remaining == 0 else {
                throw .invalid(field: "length", value: UInt64(value.remaining))
            }
        }
        guard stream.firstSequence <= Stream.firstSequenceMax else {
            throw .invalid(field: "first sequence", value: stream.firstSequence)
        }
        guard stream.overhead <= overheadMax else {
            throw .invalid(field: "overhead", value: stream.overhead)
        }
        topic.stream = stream
        // The record of a saved topic follows the phase.
        guard var phase else { return }
        guard !topic.isRestoring else { throw .invalid(field: "phase", value: 0) }
        topic.phase = try decodePhase(&phase, wasSaved: topic.saved != nil)
    }

    /// Makes an ordinary topic of a former queue's part, whose flags precede its tag.
    private static func decodeFormerQueue(
        of stream: inout Stream,
        _ reader: inout ByteReader
    ) throws(CodecError) {
        let parts: [UInt8: ByteString] = [1: "delayed", 2: "jobs", 3: "dead"]
        let number = try reader.integer(UInt8.self)
        guard let part = parts[number] else {
            throw .invalid(field: "queue part", value: UInt64(number))
        }
        _ = try queue(&reader)
        stream.metadata[JobQueue.formerPartKey] = part
        stream.isDelayQueue = false
        stream.hasDelayQueue = false
    }

    /// Encodes a queue's settings, without the last groups of fields if those have their defaults.
    ///
    ///     byte  size  field
    ///     0     1     the key's token
    ///     1     8     dead_max_age
    ///     9     8     expire_after, which is a group
    ///     17    1     flags: 1 for UUIDs, 2 for the scope `queue`, 4 if poll_wait is set,
    ///                 8 for fifo, 16 for dedup_content, 32 for the throughput limit `key`,
    ///                 64 if history is set, which needs feature level 2
    ///     18    8     delay
    ///     26    8     poll_wait
    ///     34    4     history, only with its flag
    ///     …           dead_queue as a string, which starts a group
    ///                 the number of dead_sources as a byte, or 255 for all, and their names
    private static func encoded(_ queue: JobQueue) -> [UInt8] {
        var value = [queue.keyToken]
        value.appendInteger(queue.deadMaxAge)
        var flags: UInt8 = queue.usesUUIDs ? 1 : 0
        if queue.dedupScope == .queue { flags |= 2 }
        if queue.pollWait != nil { flags |= 4 }
        if queue.isFIFO { flags |= 8 }
        if queue.deduplicatesContent { flags |= 16 }
        if queue.throughputLimit == .key { flags |= 32 }
        if queue.history > 0 { flags |= 64 }
        let hasLinks = queue.deadQueue != nil || queue.deadSources != nil
        let hasLastGroup = flags != 0 || queue.delay > 0 || hasLinks
        if hasLastGroup || queue.expireAfter > 0 { value.appendInteger(queue.expireAfter) }
        guard hasLastGroup else { return value }
        value.append(flags)
        value.appendInteger(queue.delay)
        value.appendInteger(queue.pollWait ?? 0)
        if queue.history > 0 { value.appendInteger(queue.history) }
        guard hasLinks else { return value }
        value.appendString(queue.deadQueue ?? "")
        value.append(UInt8(clamping: queue.deadSources?.count ?? 255))
        for name in queue.deadSources ?? [] { value.appendString(name) }
        return value
    }

    private static func queue(_ reader: inout ByteReader) throws(CodecError) -> JobQueue {
        var queue = JobQueue(keyToken: try reader.integer())
        queue.deadMaxAge = try reader.integer()
        guard queue.deadMaxAge <= Int64.max else {
            throw .invalid(field: "age of dead jobs", value: queue.deadMaxAge)
        }
        if reader.remaining > 0 { queue.expireAfter = try reader.integer() }
        guard queue.expireAfter <= Int64.max else {
            throw .invalid(field: "expiry of jobs", value: queue.expireAfter)
        }
        guard reader.remaining > 0 else { return queue }
        let flags = try reader.integer(UInt8.self)
        guard flags < 128 else { throw .invalid(field: "flags of a queue", value: UInt64(flags)) }
        queue.usesUUIDs = flags & 1 != 0
        queue.dedupScope = flags & 2 != 0 ? .queue : .key
        queue.isFIFO = flags & 8 != 0
        queue.deduplicatesContent = flags & 16 != 0
        queue.throughputLimit = flags & 32 != 0 ? .key : .queue
        queue.delay = try reader.integer()
        guard queue.delay <= JobQueue.delayMax else {
            throw .invalid(field: "delay of jobs", value: queue.delay)
        }
        let wait = try reader.integer(UInt64.self)
        guard wait <= JobQueue.pollWaitMax else { throw .invalid(field: "wait", value: wait) }
        queue.pollWait = flags & 4 != 0 ? wait : nil
        if flags & 64 != 0 {
            queue.history = try reader.integer()
            guard (1...JobQueue.historyMax).contains(queue.history) else {
                throw .invalid(field: "history", value: UInt64(queue.history))
            }
        }
        if reader.remaining > 0 { try readLinks(of: &queue, &reader) }
        return queue
    }

    private static func readLinks(
        of queue: inout JobQueue,
        _ reader: inout ByteReader
    ) throws(CodecError) {
        let target = try reader.byteString(limit: 255)
        queue.deadQueue = target.isEmpty ? nil : target
        let count = try reader.integer(UInt8.self)
        guard count <= JobQueue.deadSourcesMax || count == 255 else {
            throw .invalid(field: "number of dead_sources", value: UInt64(count))
        }
        if count < 255 {
            queue.deadSources = try (0..<count).map { _ throws(CodecError) in
                try reader.byteString(limit: 255)
            }
        }
        let names = [queue.deadQueue].compactMap(\.self) + (queue.deadSources ?? [])
        guard names.allSatisfy({ TopicConfiguration.isValidName($0.utf8) }) else {
            throw .invalid(field: "name of a linked queue", value: 0)
        }
    }

    private static func failoverSettings(
        of topic: TopicConfiguration
    ) -> [(tag: UInt8, value: [UInt8])] {
        var settings: [(tag: UInt8, value: [UInt8])] = topic.startsParked ? [(parkedTag, [])] : []
        if let fork = topic.fork {
            var value: [UInt8] = []
            fork.encode(into: &value)
            settings.append((forkTag, value))
        }
        if let saved = topic.saved {
            var value: [UInt8] = []
            value.appendString(saved.name)
            value.appendInteger(saved.count)
            settings.append((savedTag, value))
        }
        return settings
    }

    private static func decodeFailoverSetting(
        _ tag: UInt8,
        of topic: inout TopicConfiguration,
        _ value: inout ByteReader
    ) throws(CodecError) {
        switch tag {
        case parkedTag: topic.startsParked = true
        case forkTag: topic.fork = try TopicConfiguration.Fork(&value)
        case savedTag:
            topic.saved = TopicConfiguration.Saved(name: try value.byteString(limit: 255))
            topic.saved?.count = try value.integer()
        default: throw .invalid(field: "setting", value: UInt64(tag))
        }
    }
}
