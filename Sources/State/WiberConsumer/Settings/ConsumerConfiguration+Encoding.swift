import WiberBase

/// The settings in the log: a list of fields, each a tag byte and a blob.
///
/// A field with its default value is left out, and a list repeats its tag. A number's tag is its
/// position in its table plus the table's base, so new settings go to the end of a table.
extension ConsumerConfiguration {
    private enum Tag {
        static let numbers: UInt8 = 0
        static let texts: UInt8 = 64
        static let flags: UInt8 = 96
        static let policies: UInt8 = 128
        static let startTime: UInt8 = 129
        static let pauseUntil: UInt8 = 130
        static let backoff: UInt8 = 131
        static let filter: UInt8 = 132
        static let metadata: UInt8 = 133
        static let priorityPolicy: UInt8 = 134
        static let priorityGroup: UInt8 = 135
    }

    private static var numbers: [WritableKeyPath<Self, UInt64>] {
        [
            \.startSequence, \.ackWait, \.deliveriesMax, \.ackPendingMax, \.pull.waitingMax,
            \.pull.batchMax, \.pull.expiryMax, \.pull.bytesMax, \.push.heartbeat, \.push.rateMax,
            \.inactiveThreshold, \.replicas, \.reorderWindow, \.priority.timeout,
        ]
    }

    private static var texts: [WritableKeyPath<Self, ByteString>] {
        [\.name, \.description, \.filterSubject, \.sampleFrequency, \.push.subject, \.push.group]
    }

    private static var flags: [WritableKeyPath<Self, Bool>] {
        [\.isDurable, \.sendsHeadersOnly, \.push.hasFlowControl, \.usesMemoryStorage]
    }

    var encoded: [UInt8] {
        var bytes: [UInt8] = []
        func add(_ tag: UInt8, _ value: [UInt8]) {
            bytes.append(tag)
            bytes.appendBlob(value)
        }
        func add(_ tag: UInt8, _ number: UInt64) {
            add(tag, withUnsafeBytes(of: number.littleEndian) { Array($0) })
        }
        for (offset, path) in Self.numbers.enumerated() where self[keyPath: path] != 0 {
            add(Tag.numbers + UInt8(offset), self[keyPath: path])
        }
        for (offset, path) in Self.texts.enumerated() where !self[keyPath: path].isEmpty {
            add(Tag.texts + UInt8(offset), Array(self[keyPath: path].utf8))
        }
        for (offset, path) in Self.flags.enumerated() where self[keyPath: path] {
            add(Tag.flags + UInt8(offset), [])
        }
        add(Tag.policies, [deliverPolicy.rawValue, ackPolicy.rawValue, replayPolicy.rawValue])
        if let startTime { add(Tag.startTime, startTime.rawValue) }
        if let pauseUntil { add(Tag.pauseUntil, pauseUntil.rawValue) }
        for delay in backoff { add(Tag.backoff, delay) }
        for filter in filterSubjects { add(Tag.filter, Array(filter.utf8)) }
        if priority.policy != .none { add(Tag.priorityPolicy, [priority.policy.rawValue]) }
        for group in priority.groups { add(Tag.priorityGroup, Array(group.utf8)) }
        for (key, value) in metadata.sorted(by: { $0.key < $1.key }) {
            var pair: [UInt8] = []
            pair.appendString(key)
            add(Tag.metadata, pair + value.utf8)
        }
        return bytes
    }

    init(encoded: UnsafeRawBufferPointer) throws(CodecError) {
        self.init()
        let (numbers, texts, flags) = (Self.numbers, Self.texts, Self.flags)
        var reader = ByteReader(encoded)
        while reader.remaining > 0 {
            let tag = try reader.integer(UInt8.self)
            var value = ByteReader(try reader.slice(Int(try reader.integer(UInt32.self))))
            if numbers.indices.contains(Int(tag) - Int(Tag.numbers)) {
                self[keyPath: numbers[Int(tag - Tag.numbers)]] = try value.integer()
            } else if texts.indices.contains(Int(tag) - Int(Tag.texts)) {
                self[keyPath: texts[Int(tag - Tag.texts)]] = try Self.rest(&value)
            } else if flags.indices.contains(Int(tag) - Int(Tag.flags)) {
                self[keyPath: flags[Int(tag - Tag.flags)]] = true
            } else {
                try decodeOther(tag, &value)
            }
        }
    }

    private mutating func decodeOther(_ tag: UInt8, _ value: inout ByteReader) throws(CodecError) {
        switch tag {
        case Tag.policies:
            deliverPolicy = try Self.policy(&value)
            ackPolicy = try Self.policy(&value)
            replayPolicy = try Self.policy(&value)
        case Tag.startTime: startTime = try value.identifier(Timestamp.self)
        case Tag.pauseUntil: pauseUntil = try value.identifier(Timestamp.self)
        case Tag.backoff: backoff.append(try value.integer())
        case Tag.filter: filterSubjects.append(try Self.rest(&value))
        case Tag.priorityPolicy: priority.policy = try Self.policy(&value)
        case Tag.priorityGroup: priority.groups.append(try Self.rest(&value))
        case Tag.metadata:
            let key = try value.byteString(limit: value.remaining)
            metadata[key] = try Self.rest(&value)
        default: throw .invalid(field: "consumer setting", value: UInt64(tag))
        }
    }

    private static func rest(_ value: inout ByteReader) throws(CodecError) -> ByteString {
        ByteString(bytes: try value.slice(value.remaining))
    }

    private static func policy<Policy: RawRepresentable<UInt8>>(
        _ value: inout ByteReader
    ) throws(CodecError) -> Policy {
        let number = try value.integer(UInt8.self)
        guard let policy = Policy(rawValue: number) else {
            throw .invalid(field: "policy", value: UInt64(number))
        }
        return policy
    }
}
