public import WiberBase

/// A topic's configuration in a command.
///
///     field                           encoding
///     name, description, subjects     strings; the list follows its 32-bit count
///     replicas                        32 bits
///     maxAge, maxBytes, maxMessages   64 bits each
///     dedupKey, dedupWindow           8 bits, 64 bits
///     deleteAfterIdle, maxPerSubject  64 bits each
///     flags                           8 bits, see the constants below
///     restoredFrom                    128 bits, only with its flag
///     receiver                        64 bits, only while restoring; 0 for none
///     ownSubject                      a string, only with its flag
///     timeToLiveDefault, keepFrom     64 bits each
///     placement, quota                see `encode(_:_:into:)`
///     replicaGoal                     8 bits, only with its flag; 0 is the cluster's default
///     account, stream, local limits   see `decodeSettings(of:isNested:_:)`
///
/// An optional 64-bit field is all ones when it is `nil`.
extension MetaCommand {
    private static let rollupFlag: UInt8 = 1
    private static let restoredFromFlag: UInt8 = 2
    private static let ownSubjectFlag: UInt8 = 4
    private static let isRestoringFlag: UInt8 = 8
    private static let timeToLiveFlag: UInt8 = 16
    private static let zstdFlag: UInt8 = 32
    /// No release sets this flag, so it is refused.
    private static let unusedFlag: UInt8 = 64
    private static let replicaGoalFlag: UInt8 = 128

    /// Encodes a topic's configuration without a version, as nodes send it to the meta leader.
    public static func encode(_ topic: TopicConfiguration) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendString(topic.name)
        bytes.appendString(topic.description)
        bytes.appendInteger(UInt32(topic.subjects.count))
        for subject in topic.subjects { bytes.appendString(subject) }
        bytes.appendInteger(UInt32(clamping: topic.replicas))
        for limit in [
            topic.retention.maxAge, topic.retention.maxBytes, topic.retention.maxMessages,
        ] {
            bytes.appendInteger(limit ?? .max)
        }
        bytes.append(topic.dedupKey.rawValue)
        bytes.appendInteger(topic.dedupWindow)
        bytes.appendInteger(topic.deleteAfterIdle ?? .max)
        bytes.appendInteger(topic.retention.maxPerSubject ?? .max)
        var flags: UInt8 = topic.allowsRollup ? Self.rollupFlag : 0
        if topic.restoredFrom != nil { flags |= Self.restoredFromFlag }
        if topic.ownSubject != nil { flags |= Self.ownSubjectFlag }
        if topic.isRestoring { flags |= Self.isRestoringFlag }
        if topic.allowsTimeToLive { flags |= Self.timeToLiveFlag }
        if topic.compression == .zstd { flags |= Self.zstdFlag }
        if topic.replicaGoal != .current { flags |= Self.replicaGoalFlag }
        bytes.append(flags)
        topic.restoredFrom?.encode(into: &bytes)
        if topic.restoredFrom != nil, case .restoring(let receiver) = topic.phase {
            bytes.appendInteger((receiver ?? .zero).rawValue)
        }
        if let own = topic.ownSubject { bytes.appendString(own) }
        bytes.appendInteger(topic.timeToLiveDefault ?? .max)
        bytes.appendInteger(topic.keepFrom ?? .max)
        encode(topic.placement, topic.quota, into: &bytes)
        switch topic.replicaGoal {
        case .current: break
        case .clusterDefault: bytes.append(0)
        case .count(let count): bytes.append(UInt8(clamping: count))
        }
        encodeSettings(of: topic, into: &bytes)
        return bytes
    }

    /// Decodes a topic's configuration that has no version.
    ///
    /// - Throws: ``CodecError`` if a field is truncated or invalid.
    public static func decodeTopic(_ bytes: [UInt8]) throws(CodecError) -> TopicConfiguration {
        var result: Result<TopicConfiguration, CodecError> = .failure(.truncated(offset: 0))
        bytes.withUnsafeBytes { raw in
            var reader = ByteReader(raw)
            do throws(CodecError) {
                result = .success(try decodeTopic(&reader))
            } catch {
                result = .failure(error)
            }
        }
        return try result.get()
    }

    /// Encodes a topic's configuration after a version byte, for backups that later releases read.
    public static func encodeVersioned(_ topic: TopicConfiguration) -> [UInt8] {
        [version] + encode(topic)
    }

    /// Decodes the output of ``encodeVersioned(_:)``.
    ///
    /// - Throws: ``CodecError`` for an unknown version or an invalid field.
    public static func decodeVersioned(
        _ reader: inout ByteReader
    ) throws(CodecError) -> TopicConfiguration {
        try checkVersion(&reader)
        return try decodeTopic(&reader)
    }

    /// Decodes a configuration, which cannot be that of a standby if it `isNested` in one.
    static func decodeTopic(
        _ reader: inout ByteReader,
        isNested: Bool = false
    ) throws(CodecError) -> TopicConfiguration {
        var topic = TopicConfiguration(name: try reader.byteString(limit: 255), replicas: 1)
        guard TopicConfiguration.isValidName(Array(topic.name.utf8)) else {
            throw .invalid(field: "name", value: UInt64(topic.name.utf8.count))
        }
        topic.description = try reader.byteString()
        topic.subjects = []
        for _ in 0..<(try count(&reader)) {
            topic.subjects.append(try reader.byteString(limit: 4_096))
        }
        topic.replicas = Int(try reader.integer(UInt32.self))
        topic.retention.maxAge = try limit(&reader)
        topic.retention.maxBytes = try limit(&reader)
        topic.retention.maxMessages = try limit(&reader)
        let key = try reader.integer(UInt8.self)
        guard let dedupKey = TopicConfiguration.DedupKey(rawValue: key) else {
            throw .invalid(field: "dedup", value: UInt64(key))
        }
        topic.dedupKey = dedupKey
        topic.dedupWindow = try reader.integer()
        topic.deleteAfterIdle = try limit(&reader)
        topic.retention.maxPerSubject = try limit(&reader)
        let flags = try reader.integer(UInt8.self)
        guard flags & unusedFlag == 0 else { throw .invalid(field: "flags", value: UInt64(flags)) }
        topic.allowsRollup = flags & rollupFlag != 0
        topic.allowsTimeToLive = flags & timeToLiveFlag != 0
        topic.compression = flags & zstdFlag != 0 ? .zstd : .none

        try decodeRestore(&topic, flags, &reader)
        topic.timeToLiveDefault = try limit(&reader)
        topic.keepFrom = try limit(&reader)
        try decodePlacement(&topic, &reader)
        if flags & replicaGoalFlag != 0 {
            let count = Int(try reader.integer(UInt8.self))
            topic.replicaGoal = count == 0 ? .clusterDefault : .count(count)
        }
        try decodeSettings(of: &topic, isNested: isNested, &reader)
        return topic
    }

    private static func decodeRestore(
        _ topic: inout TopicConfiguration,
        _ flags: UInt8,
        _ reader: inout ByteReader
    ) throws(CodecError) {
        if flags & restoredFromFlag != 0 { topic.restoredFrom = try UniqueID.decode(&reader) }
        if topic.restoredFrom != nil, flags & isRestoringFlag != 0 {
            let node = try reader.identifier(NodeID.self)
            topic.phase = .restoring(receiver: node == .zero ? nil : node)
        }
        if flags & ownSubjectFlag != 0 { topic.ownSubject = try reader.byteString(limit: 255) }
    }

    static func limit(_ reader: inout ByteReader) throws(CodecError) -> UInt64? {
        let value = try reader.integer(UInt64.self)
        return value == .max ? nil : value
    }
}
