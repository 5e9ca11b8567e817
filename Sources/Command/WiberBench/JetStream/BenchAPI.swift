import WiberBase
import WiberJetStream
import WiberManagementAPI
import WiberNATSProtocol
import WiberNodeClient

/// A connection for requests to the JetStream API of any NATS server.
///
/// It builds its JSON by hand, so that both servers get the same bytes.
final class BenchAPI {
    /// The fields of all responses that the benchmarks read.
    struct Response: Document {
        struct Failure: Document { let description: String? }
        struct State: Document { let messages: Int }

        let error: Failure?
        let state: State?
    }

    let session: NATSSession
    /// The reply subject of requests, whose subscription has the ID 1.
    let inbox: String

    init(_ servers: Servers, name: String) throws {
        inbox = Inbox.new(for: servers)
        session = try NATSSession(servers, name: name)
        session.connection.timeout = 30
        try session.send(Array("SUB \(inbox) 1\r\n".utf8))
    }

    /// A random name for a stream or a consumer.
    static func newName() -> String { "bench-" + Inbox.token(length: 8) }

    /// Sends a request such as `STREAM.INFO.S`, and waits for its reply.
    ///
    /// `other` receives the messages of other subscriptions that arrive in the meantime.
    ///
    /// - Throws: ``ClientError``, also if the reply is an error.
    @discardableResult
    func call(
        _ request: String,
        _ json: String = "",
        other: (NATSDelivery) throws -> Void = { _ in }
    ) throws -> Response {
        let reply = try ask(Endpoint.apiRoot + request, json, other: other)
        let response = try Response(json: String(decoding: reply, as: UTF8.self))
        guard let error = response.error else { return response }
        let reason = error.description ?? "no reason given"
        throw ClientError.failed(.badState, "The request \(request) failed: \(reason).")
    }

    /// Sends a request to any subject, and returns the payload of its reply.
    func ask(
        _ subject: String,
        _ payload: String,
        other: (NATSDelivery) throws -> Void = { _ in }
    ) throws -> [UInt8] {
        let request = "PUB \(subject) \(inbox) \(payload.utf8.count)\r\n\(payload)\r\n"
        try session.send(Array(request.utf8))
        var reply: [UInt8]?
        try session.receive(
            until: { reply != nil },
            each: { message in
                guard message.sid.first == UInt8(ascii: "1") else { return try other(message) }
                guard message.status == nil else {
                    throw ClientError.failed(
                        .badState,
                        "Nothing answers \(subject). Check that JetStream is enabled."
                    )
                }
                reply = Array(message.payload)
            }
        )
        return reply ?? []
    }

    /// Creates a stream that captures the subjects below its name.
    func createStream(_ name: String, replicas: Int) throws {
        let json = #"{"name":"\#(name)","subjects":["\#(name).>"],"num_replicas":\#(replicas)}"#
        try call(Endpoint.streamCreate.path(name), json)
    }

    /// Creates a consumer, whose `settings` are JSON members without the braces.
    func createConsumer(
        _ name: String,
        of stream: String,
        _ settings: String,
        other: (NATSDelivery) throws -> Void = { _ in }
    ) throws {
        let json = #"{"stream_name":"\#(stream)","config":{"name":"\#(name)",\#(settings)}}"#
        try call(Endpoint.consumerCreate.path(stream, name), json, other: other)
    }
}
