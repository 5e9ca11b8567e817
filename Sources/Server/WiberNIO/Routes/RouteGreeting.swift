import NIOCore
import WiberAuth
import WiberBase
import WiberPeerProtocol
import WiberShardContext

/// The message that each side sends first on a connection between nodes that use routes.
///
/// The dialing node sends its greeting, and the other node replies with its own. Integers are
/// little-endian, and each text is a length (u32) and bytes.
///
///     byte  size  field
///     0     15    "WIBER-ROUTE 1\r\n"
///     15    4     length  of the rest: 0 ... lengthMax
///     19    4+n   refusal        if it is not empty, the message ends here
///     …     1     flags          1 isLink, 2 hasJetStream, 4 isHostCertain, 8 isEmpty,
///                                16 hasTemporaryStore, 32 hasSilentRoute
///     …     8     process
///     …     32    store, cluster
///     …     4+n   clusterName, name, peer address and client address, the last two as host:port
///     …     4     client port, HTTP port
///     …     1     the number of contacts, each with a name and host:port
///     …     4+n   user, password
struct RouteGreeting: Equatable, Sendable {
    /// A node that the sender knows.
    struct Contact: Equatable, Sendable {
        var name: String
        var address: HostPort
    }

    /// The reason why a connection has no usable greeting.
    enum Failure: Error, Equatable {
        /// The other side is a nats-server.
        case natsServer
        case unreadable
        case refused(String)
    }

    static let contactsMax = 64
    private static let lengthMax = 32 << 10
    private static let magic = Array("WIBER-ROUTE 1\r\n".utf8)

    var node: DiscoveredNode
    /// A random number that identifies the sender's process.
    var process: UInt64
    var clusterName = ""
    var hasJetStream = false
    /// Whether the node's host was configured, and is not just one of its machine's addresses.
    var isHostCertain = false
    /// Whether the connection becomes a peer link, and does not close after the reply.
    var isLink = false
    /// Whether one of the sender's routes has not replied, and so may lead to a node with data.
    var hasSilentRoute = false
    var contacts: [Contact] = []
    var credentials: RouteSettings.Credentials?

    var name: String { node.address.name }
    /// The sender's peer port, as it has declared it.
    var address: HostPort { HostPort(host: node.address.host, port: node.address.rpcPort ?? 0) }

    var encoded: ByteBuffer {
        var bytes: [UInt8] = []
        bytes.appendString("")
        let flags = [
            isLink, hasJetStream, isHostCertain, node.isEmpty, node.hasTemporaryStore,
            hasSilentRoute,
        ]
        bytes.append(flags.reversed().reduce(0) { $0 << 1 | ($1 ? 1 : 0) })
        bytes.appendInteger(process)
        for id in [node.store, node.cluster] { id.encode(into: &bytes) }
        for text in [clusterName, name, "\(address)", "\(node.address.forClients)"] {
            bytes.appendString(text)
        }
        for port in [node.address.port, node.address.httpPort] {
            bytes.appendInteger(UInt16(clamping: port))
        }
        bytes.append(UInt8(min(contacts.count, Self.contactsMax)))
        for contact in contacts.prefix(Self.contactsMax) {
            bytes.appendString(contact.name)
            bytes.appendString("\(contact.address)")
        }
        bytes.appendString(credentials?.user ?? "")
        bytes.appendString(credentials?.password.revealed ?? "")
        return Self.framed(bytes)
    }

    /// The reply to a greeting that is not accepted.
    static func refusal(_ text: String) -> ByteBuffer {
        var bytes: [UInt8] = []
        bytes.appendString(text)
        return framed(bytes)
    }

    private static func framed(_ body: [UInt8]) -> ByteBuffer {
        var bytes = magic
        bytes.appendBlob(body)
        return ByteBuffer(bytes: bytes)
    }

    /// Decodes all bytes that a connection has received; `nil` if more are needed.
    static func decode(_ bytes: [UInt8]) throws(Failure) -> RouteGreeting? {
        let start = magic.count + 4
        guard bytes.count >= start else { return nil }
        if bytes.starts(with: "INFO ".utf8) || bytes.starts(with: "CONNECT ".utf8) {
            throw .natsServer
        }
        let length = bytes[magic.count..<start].reversed().reduce(0) { $0 << 8 | Int($1) }
        guard bytes.starts(with: magic), length <= lengthMax, bytes.count <= start + length else {
            throw .unreadable
        }
        guard bytes.count == start + length else { return nil }
        let result = bytes.withUnsafeBytes { bytes -> Result<RouteGreeting, Failure> in
            var reader = ByteReader(bytes, at: start)
            do {
                return .success(try decode(&reader))
            } catch {
                return .failure(error as? Failure ?? .unreadable)
            }
        }
        return try result.get()
    }

    private static func decode(_ reader: inout ByteReader) throws -> RouteGreeting {
        let refusal = try reader.string(limit: 4 << 10)
        guard refusal.isEmpty else { throw Failure.refused(refusal) }
        let flags = try reader.integer(UInt8.self)
        let process = try reader.integer(UInt64.self)
        let (store, cluster) = (try UniqueID.decode(&reader), try UniqueID.decode(&reader))
        let clusterName = try reader.string(limit: 1_024)
        let sender = try contact(&reader)
        let client = try Self.address(&reader)
        var address = NodeAddress(
            name: sender.name,
            host: sender.address.host,
            port: Int(try reader.integer(UInt16.self)),
            rpcPort: sender.address.port,
            httpPort: Int(try reader.integer(UInt16.self)),
            listen: sender.address.host
        )
        address.advertised.client = client
        var greeting = RouteGreeting(node: .init(address: address, store: store), process: process)
        (greeting.node.cluster, greeting.clusterName) = (cluster, clusterName)
        (greeting.isLink, greeting.hasJetStream) = (flags & 1 != 0, flags & 2 != 0)
        (greeting.isHostCertain, greeting.node.isEmpty) = (flags & 4 != 0, flags & 8 != 0)
        (greeting.node.hasTemporaryStore, greeting.hasSilentRoute) = (
            flags & 16 != 0, flags & 32 != 0
        )
        for _ in 0..<(try reader.integer(UInt8.self)) {
            greeting.contacts.append(try contact(&reader))
        }
        let user = try reader.string(limit: 1_024)
        let password = Secret(try reader.byteString(limit: 1_024))
        if !user.isEmpty { greeting.credentials = .init(user: user, password: password) }
        return greeting
    }

    private static func contact(_ reader: inout ByteReader) throws -> Contact {
        let name = try reader.string(limit: 63)
        guard TopicConfiguration.isPlainName(Array(name.utf8)) else { throw Failure.unreadable }
        return Contact(name: name, address: try address(&reader))
    }

    private static func address(_ reader: inout ByteReader) throws -> HostPort {
        let text = try reader.string(limit: HostName.lengthMax + "[]:65535".utf8.count)
        guard let address = HostPort(text, defaultPort: 0) else { throw Failure.unreadable }
        return address
    }
}
