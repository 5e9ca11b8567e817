import WiberBase
package import WiberPeerProtocol
import WiberShardContext
import WiberTransport

/// Lets admin commands use the JetStream API, although they have no subscription for the response.
///
/// Such a request has the reply subject `_R_.<node>.<token>`, which no client may use. The response
/// goes straight to that node, and ends the command.
package final class APIGateway {
    private let shard: ShardContext
    private let peers: PeerTable
    private let links: PeerTransport

    private static let prefix = Array("_R_.".utf8)
    private static let timeout = Instant.Span.seconds(5)
    private static let requestsMax = 256

    /// The commands that wait for a response, by the token in their reply subject.
    private var requests: [UInt64: (command: UInt64, deadline: Instant)] = [:]
    /// The commands that ``JobWaitRelay`` will answer, by the token in their reply subject.
    private var handedOver: [UInt64: UInt64] = [:]
    /// Gets the responses to the tokens that belong to no command.
    var onOtherResponse: (_ token: UInt64, _ json: [UInt8]) -> Void = { _, _ in }

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
    }

    /// Returns the reply subject for an admin command, or ends the command if too many wait.
    func begin(_ command: UInt64) -> [UInt8]? {
        guard requests.count < Self.requestsMax else {
            let text = "Too many JetStream requests are in progress. Try again in a moment."
            shard.finishCommand(command, .failed(.overloaded, text))
            return nil
        }
        let token = shard.token()
        requests[token] = (command, shard.now + Self.timeout)
        return reply(for: token)
    }

    /// Frees the command with this reply subject from its deadline and its place, if there is one.
    func handOver(_ reply: [UInt8]) {
        guard let (node, token) = Self.address(in: reply), NodeID(node) == shard.selfID else {
            return
        }
        if let request = requests.removeValue(forKey: token) { handedOver[token] = request.command }
    }

    /// Returns the reply subject whose responses go straight to this node.
    func reply(for token: UInt64) -> [UInt8] {
        Self.prefix + "\(shard.selfID).\(token)".utf8
    }

    /// Returns whether a response to `reply` would count as that to a node's own request.
    package static func isReply(_ reply: UnsafeRawBufferPointer) -> Bool {
        address(in: reply) != nil
    }

    private static func address(
        in reply: some Collection<UInt8>
    ) -> (node: UInt64, token: UInt64)? {
        guard reply.starts(with: prefix) else { return nil }
        let numbers = reply.dropFirst(prefix.count).split(separator: UInt8(ascii: "."))
            .compactMap { UInt64(String(decoding: $0, as: UTF8.self)) }
        guard numbers.count == 2 else { return nil }  // It is the reply of an imported service.
        return (numbers[0], numbers[1])
    }

    /// Passes a response to the node of its admin command, if `reply` names one.
    func takeResponse(_ json: [UInt8], to reply: [UInt8]) -> Bool {
        guard let (node, token) = Self.address(in: reply) else { return false }
        let response = GatewayResponse(token: token, json: json)
        if NodeID(node) == shard.selfID {
            receive(response)
        } else if let peerIndex = peers.index(of: NodeID(node)) {
            links.send(.gatewayResponse(response), to: peerIndex)
        }
        return true
    }

    /// Ends the admin command that waits for this response.
    package func receive(_ response: GatewayResponse) {
        let token = response.token
        guard
            let command = requests.removeValue(forKey: token)?.command
                ?? handedOver.removeValue(forKey: token)
        else { return onOtherResponse(token, response.json) }
        shard.finishCommand(command, .message(response.json))
    }

    /// Ends the commands whose response is overdue.
    func sweep() {
        let text =
            "The topic's leader did not answer in time, so the request may or may not take effect."
            + " Check `wiber cluster status`, then try again."
        for token in requests.keys.sorted() {
            guard let request = requests[token], request.deadline <= shard.now else { continue }
            requests[token] = nil
            shard.finishCommand(request.command, .failed(.unknown, text))
        }
    }
}
