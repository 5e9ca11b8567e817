import WiberBase
import WiberClientProtocols
import WiberConsumer
import WiberJetStreamService
import WiberReplica
package import WiberShardContext
import WiberSubject

/// Sends the requests of mirrors and sources to JetStream domains, as core messages (decision 80).
///
/// They reach a leaf connection on any node, like those of a client. The reply subjects are
/// `$JSC.R.<relay>.<token>.<index>`, whose prefix nats-server's mirrors use too.
package final class DomainRelay: MessageHandler {
    private let shard: ShardContext
    private let groups: GroupTable
    private let jetStream: JetStreamService
    private let router: NATSRouter
    private let outlet: NATSOutlet

    /// The start of all reply subjects.
    package static let replyStart = "$JSC.R."

    /// The size of the responses at which a request ends early, in bytes.
    private static let responseBytesMax = 4 << 20

    /// The maximum size of the responses to all requests in progress, in bytes.
    private static let bytesMax = 64 << 20

    private final class Pending {
        let account: AccountName
        let patience: Instant.Span

        /// The subject of the requests; `nil` if they go to this cluster's own domain.
        var subject: [UInt8]?
        var deadline: Instant
        var unanswered: Set<Int>
        var responses: [UInt8] = []

        init(_ request: DomainRequest, at now: Instant) {
            account = request.account
            patience = .seconds(UInt64(clamping: request.patience))
            deadline = now + patience
            unanswered = Set(request.payloads.indices)
        }
    }

    private var pending: [UInt64: Pending] = [:]
    private var budget: SharedBudget

    /// The start of the reply subjects in each account that has sent a request.
    private var prefixes: [AccountName: [UInt8]] = [:]

    init(_ lower: FrontendDependencies, _ router: NATSRouter, _ outlet: NATSOutlet) {
        shard = lower.shard
        groups = lower.replicas.groups
        jetStream = lower.jetStream
        self.router = router
        self.outlet = outlet
        budget = SharedBudget(limit: Self.bytesMax, shard.tenancy)
    }

    /// Sends the requests, and ends the command `token` once they are answered or overdue.
    package func send(_ request: DomainRequest, _ token: UInt64) {
        let subject = Array("$JS.\(request.domain).API.\(request.endpoint).\(request.stream)".utf8)
        let (account, entry) = (request.account, Pending(request, at: shard.now))
        let isOwn = request.domain == shard.configuration.jetStream.domain
        if !isOwn { entry.subject = subject }
        pending[token] = entry
        // A topic that copied from itself would never stop growing.
        let origin = isOwn ? groups.slot(named: request.stream.utf8, in: account) : nil
        guard isReachable(entry), origin.map({ groups[$0].id }) != request.copy else {
            return finish(token, isRefused: true)
        }
        let (prefix, space) = (replyPrefix(in: account), router.hub.spaces[account])
        for (index, payload) in request.payloads.enumerated() where pending[token] != nil {
            let reply = prefix + "\(token).\(index)".utf8
            (subject + reply + payload).withUnsafeBytes { bytes in
                let replyEnd = subject.count + reply.count
                var message = NATSPublish(
                    subject: .init(rebasing: bytes[..<subject.count]),
                    payload: .init(rebasing: bytes[replyEnd...])
                )
                message.reply = .init(rebasing: bytes[subject.count..<replyEnd])
                if isOwn {
                    _ = jetStream.router.route(
                        message,
                        in: account,
                        with: nil,
                        inbox: { nil },
                        isPrivate: { _ in false }
                    )
                } else {
                    router.dispatch(message, from: .node(in: space))
                }
            }
        }
    }

    /// Ends the requests that are overdue, or whose leaf connection has closed.
    func sweep() {
        for token in pending.keys.sorted() {
            guard let entry = pending[token] else { continue }
            if !isReachable(entry) {
                finish(token, isRefused: true)
            } else if entry.deadline <= shard.now {
                finish(token)
            }
        }
    }

    // MARK: MessageHandler

    func receive(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        in space: AccountSpace,
        from sender: NATSClient?
    ) -> Bool {
        let numbers = target.split(separator: UInt8(ascii: ".")).suffix(2).compactMap {
            UInt64(String(decoding: $0.prefix(24), as: UTF8.self))
        }
        guard numbers.count == 2, let entry = pending[numbers[0]], entry.account == space.name,
            let index = entry.unanswered.remove(Int(clamping: numbers[1]))
        else { return false }
        // A response without a body is the status "no responders".
        guard !message.payload.isEmpty, budget.admits(message.payload.count, in: entry.account)
        else {
            finish(numbers[0], isRefused: message.payload.isEmpty)
            return true
        }
        let size = entry.responses.count
        DomainRequest.append(response: message.payload, index: index, to: &entry.responses)
        budget.charge(entry.responses.count - size, to: entry.account)
        shard.work.charge(bytes: message.payload.count)
        entry.deadline = shard.now + entry.patience
        if entry.unanswered.isEmpty || entry.responses.count >= Self.responseBytesMax {
            finish(numbers[0])
        }
        return true
    }

    func reach(of subject: [UInt8], in space: AccountSpace) -> Reach { .open }

    // MARK: Helpers

    private func isReachable(_ entry: Pending) -> Bool {
        entry.subject.map { outlet.reach(of: $0, .anyone, in: entry.account) != .none } ?? true
    }

    /// Subscribes to the replies in an account, when the first request is sent there.
    private func replyPrefix(in account: AccountName) -> [UInt8] {
        if let prefix = prefixes[account] { return prefix }
        let prefix = Array("\(Self.replyStart)\(String(shard.random.next(), radix: 36)).".utf8)
        prefixes[account] = prefix
        let interest = Interest(subject: prefix + ">".utf8, queue: nil, account: account)
        _ = router.hub.add(.handler(self), interest)
        router.flushChanges()
        return prefix
    }

    private func finish(_ token: UInt64, isRefused: Bool = false) {
        guard let entry = pending.removeValue(forKey: token) else { return }
        budget.charge(-entry.responses.count, to: entry.account)
        let outcome: AdminOutcome =
            isRefused ? .refused("No server answers for the domain.") : .message(entry.responses)
        shard.emit(.adminDone(token, outcome))
    }
}
