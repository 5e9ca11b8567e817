public import WiberBase

/// The number of clients that a node has in an account with a limit on connections.
///
///     byte  size  field
///     0     4+n   account  length u32, bytes
///     4+n   4     count
public struct ConnectionCount: Sendable, Equatable {
    /// The maximum number of counts in one frame.
    public static let perFrameMax = 1_024

    /// The account of the clients.
    public let account: AccountName
    /// The number of connections, which replaces the sender's earlier one.
    public let count: UInt32

    /// Creates a count.
    public init(_ count: UInt32, in account: AccountName) {
        self.account = account
        self.count = count
    }

    static func encode(_ counts: [ConnectionCount], into bytes: inout [UInt8]) {
        bytes.appendInteger(UInt32(counts.count))
        for entry in counts {
            bytes.appendString(entry.account)
            bytes.appendInteger(entry.count)
        }
    }

    static func decodeAll(_ reader: inout ByteReader) throws(CodecError) -> [ConnectionCount] {
        let length = try reader.integer(UInt32.self)
        guard length <= perFrameMax else { throw .invalid(field: "counts", value: UInt64(length)) }
        var counts: [ConnectionCount] = []
        for _ in 0..<length {
            let account = try AccountName.decode(&reader)
            counts.append(ConnectionCount(try reader.integer(), in: account))
        }
        return counts
    }
}
