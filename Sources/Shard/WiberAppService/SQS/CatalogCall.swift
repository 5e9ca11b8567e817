import WiberAppProtocol
import WiberBase
import WiberFrontend
import WiberJetStream
import WiberReplica
import WiberSQS
import WiberShardContext

/// Finds, lists, purges and deletes queues.
struct CatalogCall {
    private static let pageMax: UInt64 = 1_000
    /// The time for the purge of a large queue, which ends before an SDK's own timeout.
    private static let purgeTime = Instant.Span.seconds(50)

    let call: SQSCall

    private var parameters: Record { call.request.parameters }

    func getURL() throws(Problem) {
        let text = parameters.bytes("QueueName") ?? []
        guard let name = QueueName(text) else { throw QueueName.missing(text[...]) }
        guard call.mayUse(name) else { throw name.missing }
        call.whenCurrent { () throws(Problem) in
            guard call.topic(of: name)?.configuration.intended.isJobQueue == true else {
                throw name.missing
            }
            call.respond(["QueueUrl": .text(call.site.url(of: name))])
        }
    }

    func list() throws(Problem) {
        let prefix = parameters.bytes("QueueNamePrefix") ?? []
        try respond(withPage: "QueueUrls") { name, _ in name.name.utf8.starts(with: prefix) }
    }

    func listSources() throws(Problem) {
        let name = try call.request.queue()
        if !call.mayUse(name) { try call.require(name.subject(.streamInfo)) }
        call.withQueue(name, isCurrent: true) { _ throws(Problem) in
            try respond(withPage: "queueUrls") { $1.stream.queue?.deadQueue == name.topic }
        }
    }

    /// Answers with the URLs of the user's queues that `isListed` selects, in the order of names.
    private func respond(
        withPage member: ByteString,
        where isListed: @escaping (QueueName, TopicConfiguration) -> Bool
    ) throws(Problem) {
        let count = Int(try parameters.number("MaxResults", in: 1...Self.pageMax) ?? Self.pageMax)
        let token = parameters.bytes("NextToken").flatMap { $0.isEmpty ? nil : $0 }
        let last = token.flatMap(Base64.decode).flatMap { QueueName($0) }
        guard token == nil || last != nil else {
            throw .invalid("Invalid NextToken: use that of the previous response.")
        }
        call.whenCurrent {
            let names = queues(where: isListed).filter { last?.name ?? "" < $0.name }
            let page = Array(names.lazy.filter(call.mayUse).prefix(count + 1))
            let site = call.site
            let urls = page.prefix(count).map { Datum.text(site.url(of: $0)) }
            let isRequired = call.request.operation == .listDeadLetterSourceQueues
            call.respond([
                member: urls.isEmpty && !isRequired ? nil : .list(urls),
                "NextToken": page.count > count
                    ? .bytes(Base64.encode(page[count - 1].name.utf8)) : nil,
            ])
        }
    }

    private func queues(where isListed: (QueueName, TopicConfiguration) -> Bool) -> [QueueName] {
        let groups = call.exchange.context.groups
        call.shard.work.charge(steps: 32 * groups.count)
        let names = groups.indices.compactMap { slot -> QueueName? in
            guard slot != .meta, !groups[slot].isVacant,
                groups[slot].account == call.exchange.client.account,
                case let topic = groups[slot].configuration.intended, topic.isJobQueue,
                let name = QueueName(topic: topic.name), isListed(name, topic)
            else { return nil }
            return name
        }
        return names.sorted { $0.name < $1.name }
    }

    func purge() throws(Problem) {
        let name = try call.request.queue()
        let payload = QueuePurgeRequest.table.encode(
            QueuePurgeRequest(removesRunning: true, freesIDs: true)
        )
        try call.require(name.subject(.queuePurge))
        call.withQueue(name, isCurrent: true) { _ throws(Problem) in
            call.exchange.setDeadline(in: Self.purgeTime) {
                call.exchange.fail(.unavailable("The purge has not ended yet. Repeat the request."))
            }
            call.ask(.queuePurge, payload, about: name) { outcome throws(Problem) in
                if case .failure(let error) = outcome { throw Problem(error) }
                call.respond()
            }
        }
    }

    func delete() throws(Problem) {
        let name = try call.request.queue()
        try call.require(name.subject(.streamDelete))
        call.withQueue(name, isCurrent: true) { _ throws(Problem) in
            call.ask(.streamDelete, about: name) { outcome throws(Problem) in
                // An earlier copy of the request may have deleted the queue.
                if case .failure(let error) = outcome, error.code != APIError.streamNotFound.code {
                    throw Problem(error)
                }
                call.respond()
            }
        }
    }
}
