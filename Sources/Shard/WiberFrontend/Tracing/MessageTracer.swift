import WiberBase
import WiberClientProtocols
import WiberJSON
import WiberJetStream
import WiberShardContext
import WiberSubject
import WiberTransport

/// Starts the traces of messages with the header `Nats-Trace-Dest`, and writes their events.
///
/// Only a client's publish starts a trace. Another node continues it if the routed message has a
/// hop, so the headers of a stored message never cause an event.
final class MessageTracer {
    private let shard: ShardContext
    private let peers: PeerTable

    /// The largest header block that an event repeats, in bytes.
    private static let headerBytesMax = 16 << 10

    /// Each account has its own count, which would otherwise show the traces of the others.
    private var eventCounts: [AccountName: UInt64] = [:]

    init(_ lower: FrontendDependencies) {
        shard = lower.shard
        peers = lower.transport.peers
    }

    /// Returns the subject for a message's events, or `nil` if it names no valid one.
    static func destination(of message: NATSPublish) -> UnsafeRawBufferPointer? {
        guard let headers = message.headers,
            let subject = NATSHeaders.value(of: .traceDestination, in: headers),
            subject.count <= NATSLimits.controlLineMax, Subject.isLiteral(subject)
        else { return nil }
        return subject
    }

    /// Starts the trace of a client's publish, unless its destination is not valid.
    func begin(_ message: NATSPublish, from client: NATSClient) -> MessageTrace? {
        guard Self.destination(of: message) != nil else { return nil }
        return MessageTrace(message, from: .init(client), hop: "", at: shard.clock.estimate)
    }

    /// Continues a trace that another node has started.
    func begin(
        _ message: NATSPublish,
        hop: UnsafeRawBufferPointer,
        from peerIndex: PeerIndex
    ) -> MessageTrace {
        shard.work.charge(bytes: 4 * (message.headers?.count ?? 0))
        let hop = String(decoding: hop, as: UTF8.self)
        return MessageTrace(
            message,
            from: .init(peers[peerIndex]),
            hop: hop,
            at: shard.clock.estimate
        )
    }

    /// Returns this node's event for a trace that has ended.
    func event(of trace: MessageTrace, in account: AccountName) -> [UInt8] {
        eventCounts[account, default: 0] &+= 1
        let message = trace.message
        var json = JSONWriter()
        json.object { json in
            json.object("server") { writeServer(sequence: eventCounts[account] ?? 0, into: &$0) }
            json.object("request") { json in
                json.object("header") { Self.writeHeaders(of: trace, into: &$0) }
                json.field("msgsize", UInt64(message.payload.count + (message.headers?.count ?? 0)))
            }
            if trace.hopCount > 0 { json.field("hops", trace.hopCount) }
            json.array("events", trace.allSteps(in: account)) { $0.rawValue($1) }
        }
        shard.work.charge(formatted: json.bytes.count)
        return json.bytes
    }

    private func writeServer(sequence: UInt64, into json: inout JSONWriter) {
        let jetStream = shard.configuration.jetStream
        json.field("name", shard.configuration.serverName)
        json.field("host", peers.first { $0.id == shard.selfID }?.address.forClients.host ?? "")
        json.field("id", shard.serverID)
        json.field("cluster", shard.configuration.cluster)
        if !jetStream.domain.isEmpty { json.field("domain", jetStream.domain) }
        json.field("ver", ServerInfo.protocolVersion)
        json.field("jetstream", jetStream.isEnabled)
        json.field("flags", UInt64(jetStream.isEnabled ? 1 : 0))
        json.field("seq", sequence)
        json.field("time", shard.clock.estimate.apiText)
    }

    /// Writes the message's headers, and the one by which a client links the events of all nodes.
    private static func writeHeaders(of trace: MessageTrace, into json: inout JSONWriter) {
        if let headers = trace.message.headers, headers.count <= headerBytesMax {
            for (name, all) in NATSHeaders.fields(in: headers) {
                let values = all.filter { !$0.isEmpty }
                guard !values.isEmpty, !name.elementsEqual(Header.traceHop.utf8) else { continue }
                json.array(String(decoding: name, as: UTF8.self), values) { json, value in
                    json.string(String(decoding: value, as: UTF8.self))
                }
            }
        }
        if !trace.hop.isEmpty {
            json.array(Header.traceHop.description, [trace.hop]) { $0.string($1) }
        }
    }
}

extension NATSRouter {
    /// Sends this node's event for a trace that has ended.
    func publish(_ trace: MessageTrace, in space: AccountSpace) {
        guard let destination = MessageTracer.destination(of: trace.message) else { return }
        tracer.event(of: trace, in: space.name).withUnsafeBytes {
            _ = routeOwn(NATSPublish(subject: destination, payload: $0), in: space)
        }
    }
}
