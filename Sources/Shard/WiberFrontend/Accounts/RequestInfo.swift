import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberJSON
import WiberJetStream
import WiberShardContext

/// The header `Nats-Request-Info`, which tells a service who sent a request from another account.
enum RequestInfo {
    /// Returns the headers for a request that crosses a link, without any value that a client set.
    ///
    /// A service may rely on the header, so the name is removed in every spelling.
    static func headers(
        replacing headers: UnsafeRawBufferPointer?,
        _ link: AccountLink,
        from sender: NATSClient?,
        _ shard: ShardContext
    ) -> [UInt8]? {
        var json = JSONWriter()
        json.object { json in
            let account = sender?.space.name ?? link.importer
            json.field("acc", account.description)
            if account != link.importer { json.field("svc", link.importer.description) }
            guard let sender else { return }
            if let time = sender.ping.roundTrip { json.field("rtt", time.nanoseconds) }
            // Only the requester's own account can agree to show its clients.
            if link.rule.sharesClient, account == link.importer {
                write(sender, shard, into: &json)
            }
        }
        shard.work.charge(bytes: 8 * (json.bytes.count + (headers?.count ?? 0)))
        return NATSHeaders.replacing(spellingsOf: .requestInfo, in: headers, with: json.bytes)
    }

    private static func write(
        _ client: NATSClient,
        _ shard: ShardContext,
        into json: inout JSONWriter
    ) {
        let age = shard.now.since(client.since).nanoseconds
        json.field("start", Timestamp(shard.time.wall.rawValue &- age).apiText)
        let address = client.address.utf8
        let host = address.prefix(
            upTo: address.lastIndex(of: UInt8(ascii: ":")) ?? address.endIndex
        )
        json.field("host", String(decoding: host.filter { !"[]".utf8.contains($0) }, as: UTF8.self))
        json.field("id", client.connection.rawValue)
        if let user = client.session.identity?.user { json.field("user", user.name) }
        let (options, port) = (client.options, client.session.port)
        for (key, value) in [
            ("name", options.name), ("lang", options.language), ("ver", options.version),
        ] where !value.isEmpty && !port.isMQTT {
            json.key(key)
            json.string(value)
        }
        json.field("server", shard.configuration.serverName)
        json.field("kind", "Client")
        json.field("client_type", "\(port.clientType ?? "nats")")
    }
}
