import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberNATSProtocol
import WiberShardContext

/// Sends any input of two leaves, a hub and a client to a node.
///
/// An input is a list of steps, separated by `;`, as for ``AccountProbe``. A step's first byte
/// selects the sender: a leaf after its handshake, a leaf before it, the hub, or the client.
///
/// 1. Nothing traps, and no turn exceeds its limit.
///
/// 2. The node's output is well-formed, so no input can inject an operation into it.
///
/// 3. No subject that is private to a cluster reaches another server.
enum LeafProbe {
    private static let stepsMax = 32

    static func check(_ bytes: UnsafeRawBufferPointer) {
        _ = isWellFormed(bytes)
        var settings = LeafSettings()
        settings.port = LeafSettings.defaultPort
        settings.remotes = [.init(urls: [.init(HostPort(host: "hub", port: 1))])]
        guard let node = try? FuzzedNode(leaves: settings) else {
            return invariant(false, "an empty disk opens")
        }
        var outputs: [ConnectionID: [UInt8]] = [:]
        node.output = { outputs[$0, default: []] += $1 }
        for _ in 0..<100 where node.hubConnection == nil { node.run(turns: 1) }
        guard let hub = node.hubConnection else { return invariant(false, "the node dials") }
        let (leaf, stranger) = (ConnectionID(rawValue: 2), ConnectionID(rawValue: 4))
        let client = ConnectionID(rawValue: 6)
        for connection in [leaf, stranger] { node.open(connection, port: .leaf) }
        node.open(client)
        node.send(Array("CONNECT {\"name\":\"a\",\"headers\":true}\r\nLS+ >\r\n".utf8), on: leaf)
        node.send(Array("CONNECT {\"headers\":true}\r\nSUB > 0\r\n".utf8), on: client)
        node.run(turns: 2)
        for step in bytes.split(separator: UInt8(ascii: ";")).prefix(stepsMax) {
            let sender = [leaf, stranger, hub, client][Int(step[step.startIndex] % 4)]
            node.send(AccountProbe.operation(Array(step.dropFirst())), on: sender)
            node.run(turns: 6, pause: .milliseconds(10))
        }
        for server in [leaf, stranger, hub] {
            let isValid = (outputs[server] ?? []).withUnsafeBytes { isWellFormed($0, isOwn: true) }
            invariant(isValid, "the input of another server is well-formed")
        }
        (outputs[client] ?? []).withUnsafeBytes(checkClientInput)
    }

    /// Scans all operations, and returns whether they are complete and valid.
    private static func isWellFormed(_ bytes: UnsafeRawBufferPointer, isOwn: Bool = false) -> Bool {
        var rest = bytes
        while case .operation(let operation, let length) = LeafScanner.next(
            in: rest,
            payloadMax: 4 << 20
        ) {
            invariant(length > 0 && length <= rest.count, "a step goes forward, within the bytes")
            rest = UnsafeRawBufferPointer(rebasing: rest[length...])
            var subject: UnsafeRawBufferPointer?
            if case .interest(let pattern, _, _) = operation { subject = pattern }
            if case .message(let message) = operation {
                subject = message.target ?? message.publish.subject
            }
            invariant(
                !isOwn || subject.map(NATSReserved.isPrivate) != true,
                "no private subject leaves"
            )
        }
        return rest.isEmpty
    }

    private static func checkClientInput(_ bytes: UnsafeRawBufferPointer) {
        var offset = 0
        while case .operation(_, let length) = NATSServerScanner.next(
            in: .init(rebasing: bytes[offset...])
        ) {
            offset += length
        }
        invariant(offset == bytes.count, "the client's input is well-formed")
    }
}
