import WiberBase

/// The record in `groups` of a group that this node has opened.
///
///     byte  size  field
///     0     16    see ``TwoCopyRecord``; magic "WGR1"
///     16    8     group
///     24    8     number   the record's own index, which reveals a misdirected write
///     32    4+n   name     of the topic, qualified: length u32, bytes; empty for meta
///     …     8     since    the last meta entry that added or removed this replica;
///                          0 for the entry that created the topic
///     …           zeros up to 512
///
/// The second copy is written only after the group's hard state is durable. A group with a second
/// copy but no hard state is therefore damaged, and never new
/// (docs/design/write-ahead-log.md#replica-identity). Both copies are written again when the
/// replica is removed or added back, and when another group takes over the slot
/// (docs/design/metadata.md#checkpoints).
struct GroupRecord: TwoCopyRecord {
    static let magic: UInt32 = 0x3152_4757
    static let recordSize = 512
    static let path = "groups"

    var generation: UInt64 = 1
    var group: GroupID
    var number: UInt64
    var name: String
    var since = LogIndex.zero

    /// Whether `name` is a valid topic name, or empty for the meta group.
    static func isValidName(_ name: String, of group: GroupID) -> Bool {
        group == .meta
            ? name.isEmpty : TopicConfiguration.isValidName(TopicName(qualified: name).name.utf8)
    }

    /// The directory of the group's segments, which changes with each installed snapshot.
    ///
    /// The group ID identifies the directory. The name only helps operators, and is filtered and
    /// truncated to suit every file system.
    func directory(_ epoch: UInt16) -> String {
        let directory =
            group == .meta
            ? "meta" : "topics/\(group)-\(TopicConfiguration.pathComponent(for: name))"
        return epoch == 0 ? directory : directory + "/\(epoch)"
    }

    func encodeFields(into bytes: inout [UInt8]) {
        bytes.appendInteger(group.rawValue)
        bytes.appendInteger(number)
        bytes.appendString(name)
        bytes.appendInteger(since.rawValue)
    }

    static func decodeFields(
        _ reader: inout ByteReader,
        generation: UInt64
    ) throws(CodecError) -> GroupRecord {
        let group = try reader.identifier(GroupID.self)
        let number = try reader.integer(UInt64.self)
        let name = try reader.string(limit: TopicName.lengthMax)
        guard isValidName(name, of: group) else {
            throw .invalid(field: "name", value: UInt64(name.utf8.count))
        }
        return GroupRecord(
            generation: generation,
            group: group,
            number: number,
            name: name,
            since: try reader.identifier()
        )
    }
}
