import WiberBase
import WiberCluster
import WiberJetStream
import WiberMeta
import WiberShardContext
import WiberTime

/// Answers the requests that read or change an account's role
/// (docs/design/standby.md#roles-and-epochs).
///
/// A change only stores the next state. The meta leader and the supervisor do the rest.
struct RoleAPI {
    private typealias Change = (inout AccountRole) throws(RoleRefusal) -> Void

    private static let savedMax = 100

    private let shard: ShardContext
    private let meta: MetaStore
    private let commands: CommandRouter
    private let lookups: StreamLookups
    private let responder: Responder
    private let queue: CommandThrottle

    init(_ lower: JetStreamDependencies, _ responder: Responder, _ queue: CommandThrottle) {
        shard = lower.shard
        meta = lower.cluster.meta
        commands = lower.cluster.commands
        lookups = lower.lookups
        self.responder = responder
        self.queue = queue
    }

    func describe(_ request: APIRequest) {
        whenCurrent(request) { respond(to: request, report(on: request.account)) }
    }

    /// Answers `STANDBY.CLOSE`, with which another cluster presents its role.
    func learn(_ request: APIRequest, of other: AccountRole) {
        let change: Change = { $0.learn(of: other) }
        commit(request, change)
    }

    func change(_ request: APIRequest, _ wanted: RoleRequest) throws(APIError) {
        guard let action = wanted.action else { throw .badRequest }
        commit(request) { role throws(RoleRefusal) in
            switch action {
            case .switchOver:
                guard !role.isFollowing || meta.state.supervisor(of: request.account) != nil else {
                    throw .stopped
                }
                try role.beginSwitchover()
            case .undo: try role.undoSwitchover()
            case .replace: role.replacer = wanted.identity
            case .stop: try role.stop()
            case .promote:
                guard role.state != .primary || meta.state.hasCopies(in: request.account) else {
                    return
                }
                try role.beginPromotion(
                    isPlanned: wanted.isLossless,
                    isForced: wanted.isForced,
                    at: shard.clock.estimate
                )
            }
        }
    }

    /// Plans a change from current metadata, and plans it again if another one came first.
    private func commit(_ request: APIRequest, attempts: Int = 4, _ change: @escaping Change) {
        whenCurrent(request) {
            let old = meta.state.role(of: request.account)
            var new = old
            do throws(RoleRefusal) { try change(&new) } catch { return refuse(request, error.text) }
            guard new != old else { return respond(to: request, RoleReport(old)) }
            let command = FailoverCommand(.setRole(new), in: request.account, after: old)
            queue.submit(for: request.account) { token in
                commands.begin(token, .failover(command))
            } completion: { outcome in
                switch outcome {
                case .done:
                    new.version += 1
                    respond(to: request, RoleReport(new))
                case .refused where attempts > 1: commit(request, attempts: attempts - 1, change)
                case .refused(let text): refuse(request, text)
                case .failed(let error): responder.fail(request, error)
                }
            }
        }
    }

    private func report(on account: AccountName) -> RoleReport {
        var report = RoleReport(meta.state.role(of: account))
        report.isStarted = meta.state.supervisor(of: account) != nil
        shard.work.charge(steps: 8 * meta.state.topicCount)
        for topic in meta.state.topics(of: account).lazy.map(\.configuration) {
            report.topicCount += 1
            if topic.history != nil { report.copyCount += 1 }
            if topic.isFrozen || topic.successor != nil { report.unsettledCount += 1 }
            guard case .saved = topic.phase, let saved = topic.saved, saved.count > 0 else {
                continue
            }
            report.savedCount += saved.count
            guard report.saved.count < Self.savedMax else { continue }
            report.saved.append(
                RoleReport.SavedTopic(topic.name, of: saved.name, count: saved.count)
            )
        }
        return report
    }

    private func whenCurrent(_ request: APIRequest, _ body: @escaping () -> Void) {
        lookups.lookUp { result in
            switch result {
            case .current:
                responder.scheduler.submit(request) { isAdmitted in
                    isAdmitted ? body() : responder.fail(request, .tooManyRequests)
                }
            case .busy: responder.fail(request, .tooManyRequests)
            case .late: responder.fail(request, .unavailable)
            }
        }
    }

    private func respond(to request: APIRequest, _ report: RoleReport) {
        responder.respond(to: request) { RoleReport.table.write(report, into: &$0) }
    }

    private func refuse(_ request: APIRequest, _ text: String) {
        responder.fail(request, APIError(400, 10_003, text))
    }
}
