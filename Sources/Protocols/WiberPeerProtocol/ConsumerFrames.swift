public import WiberBase

/// Changes to a topic's volatile consumers, which its leader copies to the other replicas.
public struct ConsumerCopies: Sendable, Equatable {
    /// The topic's group.
    public var group: GroupID
    /// The leader's term.
    public var term: Term
    /// Whether the receiver must discard its copies before it applies the records.
    public var replacesAll: Bool
    /// The encoded records, as in a state entry of the log.
    public var records: [UInt8]

    /// Creates a frame's body.
    public init(group: GroupID, term: Term, replacesAll: Bool, records: [UInt8]) {
        self.group = group
        self.term = term
        self.replacesAll = replacesAll
        self.records = records
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(group.rawValue)
        bytes.appendInteger(term.rawValue)
        bytes.append(replacesAll ? 1 : 0)
        bytes.appendBlob(records)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> ConsumerCopies {
        ConsumerCopies(
            group: try reader.identifier(),
            term: try reader.identifier(),
            replacesAll: try reader.integer(UInt8.self) != 0,
            records: try reader.blob()
        )
    }
}

/// The response to a JetStream request that an admin command on the receiver has made.
public struct GatewayResponse: Sendable, Equatable {
    /// The token in the request's reply subject.
    public var token: UInt64
    /// The response.
    public var json: [UInt8]

    /// Creates a frame's body.
    public init(token: UInt64, json: [UInt8]) {
        self.token = token
        self.json = json
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(token)
        bytes.appendBlob(json)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> GatewayResponse {
        GatewayResponse(token: try reader.integer(), json: try reader.blob())
    }
}
