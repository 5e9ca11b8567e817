public import WiberBase
import WiberJSON

/// The event that a node has begun to lead a stream, and thereby its consumers.
public struct ElectionAdvisory: Sendable {
    private let stream: ByteString
    private let leader: String
    private let replicas: [StreamInfo.Replica]

    /// Creates the event; `replicas` are those on the other nodes.
    public init(stream: ByteString, leader: String, replicas: [StreamInfo.Replica]) {
        self.stream = stream
        self.leader = leader
        self.replicas = replicas
    }

    /// Returns the subject of the advisory about a consumer, or with `nil` about the stream.
    public func subject(consumer: ByteString?) -> String {
        guard let consumer else { return "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.\(stream)" }
        return "$JS.EVENT.ADVISORY.CONSUMER.LEADER_ELECTED.\(stream).\(consumer)"
    }

    /// Returns the advisory about a consumer, or with `nil` about the stream.
    ///
    /// Only the copy for the system account names the stream's `account`. `domain` may be empty.
    public func json(
        consumer: ByteString?,
        account: AccountName?,
        domain: String,
        id: String,
        time: Timestamp
    ) -> [UInt8] {
        let kind = consumer == nil ? "stream" : "consumer"
        let type = "advisory.v1.\(kind)_leader_elected"
        return Advisory.json(type: type, id: id, time: time, domain: domain) { json in
            if let account { json.field("account", account.description) }
            json.field("stream", stream)
            if let consumer { json.field("consumer", consumer) }
            json.field("leader", leader)
            json.array("replicas", replicas) { json, replica in
                json.object { replica.write(into: &$0) }
            }
        }
    }
}
