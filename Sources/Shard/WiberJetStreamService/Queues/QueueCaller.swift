package import WiberAuth
package import WiberBase
import WiberJetStream

/// The user for whom the ``QueueEditor`` creates or changes one queue.
package struct QueueCaller {
    let account: AccountName
    let permissions: Permissions?
    /// The requests about the queue that the user may not send.
    private let forbidden: [Endpoint]
    /// Sends the writes as the user's connection, in place of the node.
    package var sender: Requester.Sender?
    /// Whether an edit that can delete data is refused, because the user has not confirmed it.
    var keepsData: Bool = false

    /// `mayRequest` can forbid further subjects, as those beyond an import.
    package init(
        _ queue: TopicName,
        with permissions: Permissions?,
        mayRequest: ([UInt8]) -> Bool = { _ in true }
    ) {
        account = queue.account
        self.permissions = permissions
        forbidden = [.streamCreate, .streamUpdate, .streamInfo, .consumerCreate, .consumerInfo]
            .filter { (endpoint: Endpoint) in
                let subject: [UInt8] = endpoint.subject(ofQueue: queue.name.utf8)
                return !mayRequest(subject)
                    || subject.withUnsafeBytes { permissions?.mayPublish(to: $0) == false }
            }
    }

    /// Whether the user may learn the queue's settings.
    var mayRead: Bool { may(.streamInfo) && may(.consumerInfo) }

    func may(_ endpoint: Endpoint) -> Bool { !forbidden.contains(endpoint) }
}
