import WiberAuth
import WiberBase
import WiberJSON
import WiberShardContext
import WiberSubject
import WiberTransport

/// Takes the `$SYS` requests of clients, and brings them to the nodes that answer (decision 74).
///
/// It has no subscriptions. The client's node addresses a request to the other nodes directly, in
/// the account in which it was published. That account alone decides what the answer may describe.
package final class SystemService {
    package let events: SystemEvents
    package let host: HostQueries

    private let shard: ShardContext
    private let peers: PeerTable
    private unowned let router: NATSRouter
    private let output: SystemOutput
    private let responder: SystemResponder

    /// The requests about one account have a queue of their own, so that tenants cannot delay the rest.
    private var nodeQueue = ReportQueue<SystemRequest>(requestsPerAccountMax: 256)
    private var accountQueue = ReportQueue<SystemRequest>(requestsPerAccountMax: 16)

    init(
        _ lower: FrontendDependencies,
        _ router: NATSRouter,
        _ announcer: InfoAnnouncer,
        _ monitor: NATSMonitor
    ) {
        shard = lower.shard
        peers = lower.transport.peers
        self.router = router
        output = SystemOutput(shard, router)
        host = HostQueries(output)
        events = SystemEvents(shard, monitor.accounts, output, host)
        responder = SystemResponder(
            lower,
            monitor,
            SystemActions(lower, router, announcer, output),
            output,
            events,
            host
        )
    }

    /// Takes a message of a client, and returns `false` if no node answers its subject.
    ///
    /// `importer` is the account whose import has led the message into `space`, if one has.
    func take(
        _ message: NATSPublish,
        in space: AccountSpace,
        from client: NATSClient,
        importer: AccountName? = nil
    ) -> Bool {
        guard let subject = parse(message, in: space.name),
            !router.isImported(message.subject, in: space),
            importer.map({ mayImport(subject, from: space.name, by: $0) }) != false
        else { return false }
        if subject.kind == .user {
            if let address = address(for: message, in: space.name) {
                let user = UserDescription.json(
                    of: client.session,
                    router.sessions.policy,
                    at: shard.time.wall
                )
                output.send(.data(user), to: address)
            }
            return true
        }
        let isHere = subject.serverID ?? shard.serverID == shard.serverID
        let others = peers.indices.filter { index in
            peers[index].openLink != nil
                && subject.serverID.map {
                    $0 == shard.fingerprint(of: peers[index].storeID).description
                } != false
        }
        guard isHere || !others.isEmpty else { return false }
        if subject.kind.isChange {
            let action = "publish \(String(decoding: message.subject, as: UTF8.self))"
            router.sessions.accessLog.audit(client.session, action, outcome: "requested")
        }
        guard message.payload.count <= SystemOptions.bytesMax else {
            fail(message, in: space.name, 400, "The request exceeds 16 KiB. Shorten it.")
            return true
        }
        var request = message
        request.headers = nil
        for index in others { router.send(request, in: space.name, toNode: index, from: client) }
        if isHere { submit(request, subject, in: space.name) }
        return true
    }

    /// Takes a request that another node has addressed to this one.
    func receive(_ message: NATSPublish, in account: AccountName) {
        guard let subject = parse(message, in: account), subject.kind != .user,
            subject.serverID ?? shard.serverID == shard.serverID,
            message.payload.count <= SystemOptions.bytesMax, shard.accounts[account] != nil
        else { return }
        submit(message, subject, in: account)
    }

    /// Answers the waiting requests that are due.
    func resume() {
        guard !nodeQueue.isEmpty || !accountQueue.isEmpty else { return }
        while let request = nodeQueue.takeDue(at: shard.now) {
            let pause = responder.answer(request)
            nodeQueue.pause(for: pause, at: shard.now)
        }
        while let request = accountQueue.takeDue(at: shard.now) {
            let pause = responder.answer(request)
            accountQueue.pause(for: pause, at: shard.now)
        }
        if !nodeQueue.isEmpty || !accountQueue.isEmpty {
            shard.requestSweep(by: shard.now + .milliseconds(20))
        }
    }

    private func parse(_ message: NATSPublish, in account: AccountName) -> SystemSubject? {
        SystemSubject(message.subject, in: account, isSystem: account == shard.accounts.system)
    }

    /// Only the system account can export requests.
    ///
    /// An export that requires the importer's name as a token must not give `PING` all accounts.
    private func mayImport(
        _ subject: SystemSubject,
        from account: AccountName,
        by importer: AccountName
    ) -> Bool {
        account == shard.accounts.system && subject.kind != .user
            && (subject.scope == importer || importer.description != "PING")
    }

    /// Queues a request, which ``resume()`` answers at the end of the turn at the earliest.
    private func submit(_ message: NATSPublish, _ subject: SystemSubject, in account: AccountName) {
        guard message.reply != nil || subject.kind.isChange else { return }
        shard.work.charge(formatted: 256 + message.payload.count)
        var options: SystemOptions
        do { options = try SystemOptions(message.payload) } catch {
            return fail(message, in: account, 400, "The request is not valid JSON: \(error).")
        }
        guard options.selects(NodeDescription(shard)) else { return }
        if let scope = subject.scope { options.confine(to: scope) }
        let request = SystemRequest(
            subject: subject,
            options: options,
            body: subject.kind == .stepDown ? Array(message.payload) : [],
            address: address(for: message, in: account)
        )
        let isQueued =
            subject.scope.map { accountQueue.add(request, of: $0) }
            ?? nodeQueue.add(request, of: account)
        guard isQueued else { return fail(message, in: account, 429, SystemResponder.busyText) }
        shard.markPendingWork()
    }

    private func fail(_ message: NATSPublish, in account: AccountName, _ code: Int, _ text: String)
    {
        guard let address = address(for: message, in: account) else { return }
        output.send(.failure(code: code, text), to: address)
    }

    private func address(for message: NATSPublish, in account: AccountName) -> SystemOutput.Address?
    {
        message.reply.map { SystemOutput.Address(subject: Array($0), account: account) }
    }
}
