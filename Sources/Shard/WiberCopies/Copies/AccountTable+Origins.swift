import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext
import WiberSubject

extension ShardContext {
    /// Returns the topic in this cluster that an origin names; `nil` if it is in another one.
    func localName(of origin: TopicConfiguration.Origin, in account: AccountName) -> TopicName? {
        guard origin.isRemote else { return TopicName(origin.name, in: account) }
        let domain = configuration.jetStream.domain
        return accounts.topic(for: origin, importedBy: account, domain: domain, work)
    }
}

extension AccountTable {
    /// Returns the topic of another account that an external origin names, if it is imported.
    ///
    /// The account needs what it would need on nats-server: a service through which it can create
    /// the origin's consumer, and a stream on which that consumer could deliver
    /// (docs/design/accounts.md#imports).
    fileprivate func topic(
        for origin: TopicConfiguration.Origin,
        importedBy account: AccountName,
        domain: String,
        _ work: WorkMeter
    ) -> TopicName? {
        let links = links(of: account)
        guard !links.isEmpty else { return nil }
        work.charge(steps: 8 * links.count)
        let filters = origin.rules.map(\.source)
        let create = "\(origin.apiPrefix).\(Endpoint.consumerCreate.path(origin.name))"
        var requests = [create, "\(create).copy"]
        if filters.count == 1, !filters[0].isEmpty {
            requests.append("\(create).copy.\(filters[0])")
        }
        for link in links where link.rule.kind == .service {
            for request in requests {
                guard
                    let mapped = Array(request.utf8).withUnsafeBytes({
                        link.transform.apply(to: $0)
                    }),
                    mapped.withUnsafeBytes(link.covers(request:)),
                    let name = mapped.withUnsafeBytes({
                        Self.stream(createdOn: $0, in: domain, filters)
                    }),
                    links.contains(where: {
                        $0.rule.kind == .stream && $0.source == link.destination
                    })
                else { continue }
                return TopicName(name, in: link.destination)
            }
        }
        return nil
    }

    /// Returns the stream of `domain` on which a request creates a consumer with these filters.
    private static func stream(
        createdOn subject: UnsafeRawBufferPointer,
        in domain: String,
        _ filters: [ByteString]
    ) -> ByteString? {
        guard let parsed = JetStreamSubject(subject), parsed.endpoint == .consumerCreate,
            parsed.domain.isEmpty || parsed.domain.elementsEqual(domain.utf8),
            parsed.rest.isEmpty || filters == [ByteString(bytes: parsed.rest)]
        else { return nil }
        return ByteString(bytes: parsed.stream)
    }
}
