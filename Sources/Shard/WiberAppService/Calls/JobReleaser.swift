import WiberAuth
import WiberBase
import WiberConsumer
import WiberFrontend
import WiberJetStream
import WiberJetStreamService
import WiberReplica
import WiberShardContext

/// Hands the jobs of one pull back to their queue if they cannot reach the client
/// (docs/design/jobs.md#answers-and-leases).
///
/// Its methods call no other component, so they can run in the middle of routing.
final class JobReleaser {
    private let client: RoutedClient
    private let context: AppContext
    /// The permissions at the start of the pull, which the user may have lost since.
    private let permissions: Permissions?
    /// Whether the jobs stay reserved, because a repeated pull may already have their receipts.
    private let keepsJobs: Bool
    /// The jobs that wait for the rest of their batch.
    private var collected: [Receipt] = []

    init(_ exchange: Exchange, keepsJobs: Bool) {
        client = exchange.client
        context = exchange.context
        permissions = exchange.client.permissions
        self.keepsJobs = keepsJobs
    }

    /// Whether the response so far consists of jobs.
    var hasCollected: Bool { !collected.isEmpty }

    /// Notes a delivery that the response will have.
    func collect(_ delivery: JetStreamReply, _ receipt: Receipt) {
        if isJob(delivery, receipt) { collected.append(receipt) }
    }

    func didRespond() { collected = [] }

    func releaseCollected() {
        for receipt in collected { release(receipt) }
        collected = []
    }

    /// Releases the job in a reply, and ignores any other reply.
    func release(_ reply: JetStreamReply) {
        guard let receipt = reply.ackSubject.flatMap({ Receipt(subject: $0) }),
            isJob(reply, receipt)
        else { return }
        release(receipt)
    }

    private func isJob(_ delivery: JetStreamReply, _ receipt: Receipt) -> Bool {
        guard let slot = slot(of: receipt) else { return delivery.value(of: .jobID) != nil }
        return context.groups.withSettings(slot) { $0.isJobQueue }
    }

    private func slot(of receipt: Receipt) -> GroupSlot? {
        receipt.topic.withUnsafeBytes { context.topics.slot(named: $0, in: client.account) }
    }

    private func release(_ receipt: Receipt) {
        // An exporter can reply with any receipt, so the user's permissions must cover it.
        guard !keepsJobs,
            receipt.subject.withUnsafeBytes({ permissions?.mayPublish(to: $0) != false })
        else { return }
        context.steps.add(for: client.account) { [self] in
            receipt.subject.withUnsafeBytes { subject in
                JobAnswer.release(delay: 0).payload.withUnsafeBytes { payload in
                    send(NATSPublish(subject: subject, payload: payload), for: receipt)
                }
            }
        }
    }

    private func send(_ message: NATSPublish, for receipt: Receipt) {
        guard slot(of: receipt) != nil else {
            // Only a client can use an import. If this fails, the job waits for its lease to end.
            if !client.isClosing { _ = try? client.request(message) }
            return
        }
        context.requests.route(own: message, in: client.account)
    }
}
