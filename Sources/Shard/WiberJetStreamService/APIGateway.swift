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

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
    }

    /// Returns the reply subject for an admin command, or ends the command if too many wait.
    func begin(_ command: UInt64) -> [UInt8]? {
        guard requests.count < Self.requestsMax else {
            let text = "Too many JetStream requests are in progress. Try again in a moment."
            shard.finishCommand(command, .busy(text))
            return nil
        }
        let token = shard.token()
        requests[token] = (command, shard.now + Self.timeout)
        return Self.prefix + "\(shard.selfID).\(token)".utf8
    }

    /// Passes a response to the node of its admin command, if `reply` names one.
    func takeResponse(_ json: [UInt8], to reply: [UInt8]) -> Bool {
        guard reply.starts(with: Self.prefix) else { return false }
        let numbers = reply.dropFirst(Self.prefix.count).split(separator: UInt8(ascii: "."))
            .compactMap { UInt64(String(decoding: $0, as: UTF8.self)) }
        guard numbers.count == 2 else { return false }  // It is the reply of an imported service.
        let response = GatewayResponse(token: numbers[1], json: json)
        if NodeID(numbers[0]) == shard.selfID {
            receive(response)
        } else if let peerIndex = peers.index(of: NodeID(numbers[0])) {
            links.send(.gatewayResponse(response), to: peerIndex)
        }
        return true
    }

    /// Ends the admin command that waits for this response.
    package func receive(_ response: GatewayResponse) {
        guard let request = requests.removeValue(forKey: response.token) else { return }
        shard.finishCommand(request.command, .message(response.json))
    }

    /// Ends the commands whose response is overdue.
    func sweep() {
        let text =
            "The topic's leader did not answer in time, so the request may or may not take effect."
            + " Check `wiber cluster status`, then try again."
        for token in requests.keys.sorted() {
            guard let request = requests[token], request.deadline <= shard.now else { continue }
            requests[token] = nil
            shard.finishCommand(request.command, .late(text))
        }
    }
}
