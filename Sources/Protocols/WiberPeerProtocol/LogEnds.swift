public import WiberBase

/// The last entries of a node's replicas in one account, as far as they are applied
/// (docs/design/copies.md#link-health).
///
///     byte  size  field
///     0     8     digest
///     8     4     count     0 ... replicasMax
///     12    17×n  replicas  group u64, index u64, voterCount u8
public struct LogEnds: Sendable, Equatable {
    /// A voter that has applied its whole log, and whose group is not changing its voters.
    public struct Replica: Sendable, Hashable {
        /// The topic's group.
        public let group: GroupID
        /// The last entry.
        public let index: LogIndex
        /// The number of the group's voters at that entry.
        public let voterCount: UInt8

        /// Creates a replica from its fields.
        public init(group: GroupID, index: LogIndex, voterCount: UInt8) {
            self.group = group
            self.index = index
            self.voterCount = voterCount
        }
    }

    /// The maximum number of replicas.
    public static let replicasMax = 1 << 16

    /// A number that changes with the replicas; 0 if there are none.
    public var digest: UInt64 = 0
    /// The replicas, which a reply leaves out if the request has their digest.
    public var replicas: [Replica] = []

    /// Creates an empty list.
    public init() {}

    /// Adds a replica, unless the list is full.
    public mutating func append(_ replica: Replica) {
        guard replicas.count < Self.replicasMax else { return }
        replicas.append(replica)
        mix(replica.group.rawValue)
        mix(replica.index.rawValue)
    }

    private mutating func mix(_ number: UInt64) {
        var mixer = RandomSource(seed: digest ^ number)
        digest = mixer.next()
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(digest)
        bytes.appendInteger(UInt32(replicas.count))
        for replica in replicas {
            bytes.appendInteger(replica.group.rawValue)
            bytes.appendInteger(replica.index.rawValue)
            bytes.append(replica.voterCount)
        }
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> LogEnds {
        var ends = LogEnds()
        ends.digest = try reader.integer()
        let count = try reader.integer(UInt32.self)
        guard count <= replicasMax else { throw .invalid(field: "replicas", value: UInt64(count)) }
        for _ in 0..<count {
            ends.replicas.append(
                Replica(
                    group: try reader.identifier(),
                    index: try reader.identifier(),
                    voterCount: try reader.integer()
                )
            )
        }
        return ends
    }
}
