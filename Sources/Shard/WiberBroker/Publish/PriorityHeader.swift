import WiberBase
import WiberConsumer
import WiberPeerProtocol

/// The header `Wiber-Priority` of a publish.
enum PriorityHeader {
    /// Refuses a value that consumers would take for `normal` without the publisher's knowledge.
    static func check(in headers: UnsafeRawBufferPointer?) throws(PublishRefusal) {
        guard let headers, let value = NATSHeaders.value(of: .priority, in: headers),
            MessagePriority(name: value) == nil
        else { return }
        let text =
            "Invalid \(Header.priority): use high, normal or low. The message was not stored."
        throw PublishRefusal(.headerRefused, text)
    }

    /// Refuses the priority of a new job if its queue's consumer is known to ignore it.
    static func checkJob(
        _ body: MessageBody,
        consumers: @autoclosure () -> ConsumerState?
    ) throws(PublishRefusal) {
        // No client would learn of the refusal of a republished message.
        guard body.hops == 0, let headers = body.headers,
            let value = NATSHeaders.value(of: .priority, in: headers),
            let priority = MessagePriority(name: value), priority != .normal,
            let workers = consumers()?[JobQueue.consumerName],
            workers.definition.configuration.metadata[Scheduling.prioritiesKey] != "true"
        else { return }
        let text =
            "Invalid job: its queue ignores priorities. Remove the priority, or enable them with"
            + " `wiber queue edit --message-priorities`."
        throw PublishRefusal(.headerRefused, text)
    }
}
