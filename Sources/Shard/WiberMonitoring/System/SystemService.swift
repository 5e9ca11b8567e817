import WiberAuth
package import WiberBase
package import WiberFrontend
import WiberJSON
import WiberShardContext
import WiberTransport

/// Takes the `$SYS` requests of clients, and brings them to the nodes that answer
/// (docs/design/accounts.md#system-requests).
///
/// It has no subscriptions. The client's node addresses a request to the other nodes directly, in
/// the account in which it was published. That account alone decides what the answer may describe.
package final class SystemService: SystemAPI {
    package let events: SystemEvents
    package let host: HostQueries

    private let shard: ShardContext
    private let peers: PeerTable
    private let sessions: SessionTable
    private let routing: SubjectRouting
    private let inspector: RouterInspector
    private let monitor: NATSMonitor
    private let output: SystemOutput
    private let responder: SystemResponder

    /// The requests about one account have a queue of their own, so that tenants cannot delay the rest.
    private var nodeQueue = ReportQueue<SystemRequest>(requestsPerAccountMax: 256)
    private var accountQueue = ReportQueue<SystemRequest>(requestsPerAccountMax: 16)

    init(
        _ lower: FrontendDependencies,
        _ frontend: Frontend,
        _ monitor: NATSMonitor
    ) {
        shard = lower.shard
        peers = lower.transport.peers
        (sessions, routing, inspector) = (frontend.sessions, frontend.routing, frontend.inspector)
        self.monitor = monitor
        output = SystemOutput(shard, frontend)
        host = HostQueries(output)
        events = SystemEvents(shard, monitor.accounts, output, host)
        responder = SystemResponder(
            lower,
            monitor,
            SystemActions(lower, frontend, output),
            output,
            events,
            host
        )
    }

    package func connected(_ session: Session) { events.connected(monitor.report(session)) }

    package func willClose(_ session: Session, _ reason: CloseReason?) -> () -> Void {
        let report = monitor.rememberClosed(session, reason)
        let wasAnnounced = inspector.client(session).hasConnected
        return { [events] in events.closed(report, wasAnnounced: wasAnnounced) }
    }

    package func sweep() { events.sweep() }

    package func take(
        _ message: NATSPublish,
        in account: AccountName,
        from session: Session,
        importer: AccountName?
    ) -> Bool {
        guard let subject = parse(message, in: account),
            !routing.isImported(message.subject, in: account),
            importer.map({ mayImport(subject, from: account, by: $0) }) != false
        else { return false }
        // A removal is permanent, and a leaf node's request may mean a server of its own cluster.
        if subject.kind == .removeNode, importer != nil || session.port.isLeaf { return false }
        if subject.kind == .user {
            if let address = address(for: message, in: account) {
                let user = UserDescription.json(
                    of: session,
                    sessions.policy,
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
            sessions.accessLog.audit(session, action, outcome: "requested")
        }
        guard message.payload.count <= SystemOptions.bytesMax else {
            fail(message, in: account, 400, "The request exceeds 16 KiB. Shorten it.")
            return true
        }
        var request = message
        request.headers = nil
        for index in others { routing.forward(request, in: account, to: index, from: session) }
        if isHere { submit(request, subject, in: account) }
        return true
    }

    package func receive(_ message: NATSPublish, in account: AccountName) {
        guard let subject = parse(message, in: account), subject.kind != .user,
            subject.serverID ?? shard.serverID == shard.serverID,
            message.payload.count <= SystemOptions.bytesMax, shard.accounts[account] != nil
        else { return }
        submit(message, subject, in: account)
    }

    package func resume() {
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
