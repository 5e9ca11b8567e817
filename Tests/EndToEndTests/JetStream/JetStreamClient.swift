import Foundation
import Testing

/// A raw JetStream client for the stream `S` on the subjects `s.>`.
///
/// Settings are JSON members without the braces. The consumer is `C` unless a call names another.
struct JetStreamClient {
    typealias Message = NATSConnection.Message

    let connection: NATSConnection

    init(port: Int) throws {
        connection = try NATSConnection(port: port)
    }

    init(_ node: Node) throws {
        try self.init(port: node.port)
    }

    /// Sends an API request, such as `STREAM.INFO.S`, and decodes the reply.
    ///
    /// - Throws: ``APIFailure`` if the reply is an error.
    func call<Reply: Decodable>(_ request: String, _ json: String = "") throws -> Reply {
        try decode(connection.next(connection.ask("$JS.API.\(request)", json)), request)
    }

    /// Sends an API request whose reply matters only if it is an error.
    func perform(_ request: String, _ json: String = "") throws {
        struct Ignored: Decodable {}
        let _: Ignored = try call(request, json)
    }

    // MARK: Streams

    func createStream(_ settings: String = "") throws {
        try perform("STREAM.CREATE.S", object(#""name":"S","subjects":["s.>"]"#, settings))
    }

    func stream() throws -> StreamReport { try call("STREAM.INFO.S") }

    /// Purges the messages that match `filter`, and returns their number.
    func purge(_ filter: String = "") throws -> Int {
        struct Reply: Decodable { let purged: Int }
        let json = filter.isEmpty ? "" : #"{"filter":"\#(filter)"}"#
        return try (call("STREAM.PURGE.S", json) as Reply).purged
    }

    /// Stores one message on `s.<name>` for each name, with the name as its payload.
    func publish(_ names: String...) throws {
        for name in names { _ = try publish(name, headers: []) }
    }

    func publish(_ name: String, headers: [String]) throws -> PublishReport {
        try decode(connection.next(connection.ask("s.\(name)", name, headers: headers)), name)
    }

    // MARK: Consumers

    /// Creates or updates a durable consumer with explicit acknowledgements.
    @discardableResult
    func createConsumer(_ settings: String = "", name: String = "C") throws -> ConsumerReport {
        let config = object(#""durable_name":"\#(name)","ack_policy":"explicit""#, settings)
        return try call("CONSUMER.CREATE.S.\(name)", #"{"stream_name":"S","config":\#(config)}"#)
    }

    func consumer(_ name: String = "C") throws -> ConsumerReport {
        try call("CONSUMER.INFO.S.\(name)")
    }

    /// Sends a pull request, and returns the ID of the subscription that receives its results.
    func beginPull(_ request: String, from name: String = "C") throws -> Int {
        try connection.ask("$JS.API.CONSUMER.MSG.NEXT.S.\(name)", object(request))
    }

    /// Pulls with `no_wait`, and returns the messages and the status that ends a short batch.
    func pull(_ batch: Int, from name: String = "C") throws -> [Message] {
        try collect(batch, beginPull(#""batch":\#(batch),"no_wait":true"#, from: name))
    }

    /// Pulls until the batch is full or the request expires.
    func pull(_ batch: Int, waiting limit: Duration, from name: String = "C") throws -> [Message] {
        let request = #""batch":\#(batch),"expires":\#(Int(limit.seconds * 1e9))"#
        return try collect(batch, beginPull(request, from: name))
    }

    /// Sends an acknowledgement, and waits for its confirmation.
    func acknowledge(_ message: Message, _ kind: String = "+ACK") throws {
        let subject = try #require(message.reply, "\(message.summary) is no delivery")
        let confirmation = try connection.next(connection.ask(subject, kind))
        try #require(confirmation.status == nil && confirmation.payload.isEmpty)
    }

    /// Lets at least `duration` pass on the server, through a pull that expires.
    func letPass(_ duration: Duration) throws {
        try createConsumer(#""filter_subject":"s.never""#, name: "TIMER")
        try #require(try pull(1, waiting: duration, from: "TIMER").summaries == [Self.expired])
    }

    /// The status of a pull request that has expired.
    static let expired = "408 Request Timeout"
    /// The status of a `no_wait` request that has found nothing more.
    static let empty = "404 No Messages"

    private func collect(_ batch: Int, _ subscription: Int) throws -> [Message] {
        var messages: [Message] = []
        while messages.count < batch, messages.last?.status == nil {
            messages.append(try connection.next(subscription, within: .seconds(30)))
        }
        return messages
    }

    private func decode<Reply: Decodable>(_ message: Message, _ request: String) throws -> Reply {
        if let status = message.status { throw UnexpectedReply(request: request, reply: status) }
        let data = Data(message.payload.utf8)
        if let failure = try JSON.decode(Envelope.self, from: data).error { throw failure }
        return try JSON.decode(Reply.self, from: data)
    }

    private struct Envelope: Decodable { let error: APIFailure? }

    private func object(_ members: String...) -> String {
        "{" + members.filter { !$0.isEmpty }.joined(separator: ",") + "}"
    }
}

extension Cluster {
    /// Waits until a running node leads the stream `S`, and returns that node.
    func streamLeader() throws -> Node {
        try leader { try $0.stream().cluster }
    }

    /// Waits until a running node leads the consumer `C`, and returns that node.
    func consumerLeader() throws -> Node {
        try leader { try $0.consumer().cluster }
    }

    /// Creates the stream `S` with three replicas, and waits for its leader.
    func createReplicatedStream() throws {
        try JetStreamClient(nodes[0]).createStream(#""num_replicas":3"#)
        _ = try streamLeader()
    }

    private func leader(_ group: (JetStreamClient) throws -> GroupReport?) throws -> Node {
        try obtain("a leader", within: .seconds(40)) {
            let running = nodes.filter(\.isRunning)
            guard let first = running.first else { return nil }
            // A single server's consumer info names no leader.
            let name =
                try group(JetStreamClient(first))?.leader ?? (nodes.count == 1 ? first.id : "")
            return running.first { $0.id == name }
        }
    }
}
