import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext
import WiberSubject

extension AccountTable {
    /// Returns the topic of another account that an external origin names, if it is imported.
    ///
    /// The account needs what it would need on nats-server: a service through which it can create
    /// the origin's consumer, and a stream on which that consumer could deliver (decision 72).
    func topic(
        for origin: TopicConfiguration.Origin,
        importedBy account: AccountName,
        _ work: WorkMeter
    ) -> TopicName? {
        let links = links(of: account)
        guard !links.isEmpty else { return nil }
        work.charge(steps: 8 * links.count)
        let filters = origin.rules.map(\.source)
        let create = "\(origin.apiPrefix).CONSUMER.CREATE.\(origin.name)"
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
                    let name = mapped.withUnsafeBytes({ Self.stream(createdOn: $0, filters) }),
                    links.contains(where: {
                        $0.rule.kind == .stream && $0.source == link.destination
                    })
                else { continue }
                return TopicName(name, in: link.destination)
            }
        }
        return nil
    }

    /// Returns the stream on which a request creates a consumer that can have these filters.
    private static func stream(
        createdOn subject: UnsafeRawBufferPointer,
        _ filters: [ByteString]
    ) -> ByteString? {
        guard let parsed = JetStreamSubject(subject), parsed.endpoint == .consumerCreate,
            parsed.rest.isEmpty || filters == [ByteString(bytes: parsed.rest)]
        else { return nil }
        return ByteString(bytes: parsed.stream)
    }
}
