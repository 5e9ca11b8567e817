import WiberAuth
import WiberBase
import WiberFrontend
import WiberJSON
import WiberReplica
import WiberShardContext

/// A `$SYS` request that this node must answer.
struct SystemRequest {
    let subject: SystemSubject
    let options: SystemOptions
    /// The payload of a JetStream request; empty for the others.
    let body: [UInt8]
    /// `nil` if the requester wants no reply.
    let address: SystemOutput.Address?
}

/// Answers `$SYS` requests, with the code that produces the monitoring pages.
final class SystemResponder {
    static let busyText = "Too many $SYS requests are waiting. Try again in a moment."

    private let shard: ShardContext
    private let groups: GroupTable
    private let monitor: NATSMonitor
    private let raft: RaftMonitor
    private let actions: SystemActions
    private let output: SystemOutput
    private let events: SystemEvents
    private let host: HostQueries

    init(
        _ lower: FrontendDependencies,
        _ monitor: NATSMonitor,
        _ actions: SystemActions,
        _ output: SystemOutput,
        _ events: SystemEvents,
        _ host: HostQueries
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        raft = RaftMonitor(lower)
        self.monitor = monitor
        self.actions = actions
        self.output = output
        self.events = events
        self.host = host
    }

    /// Answers a request or passes it to the host, and returns the pause that its cost calls for.
    func answer(_ request: SystemRequest) -> Instant.Span {
        let answer: SystemAnswer
        do { answer = try perform(request) } catch {
            answer = .failure(code: 400, error.description)
        }
        if let address = request.address { output.send(answer, to: address) }
        var nanoseconds = 500_000 + monitor.reportCost
        if case .data(let report) = answer { nanoseconds += 100 * report.count }
        return Instant.Span(nanoseconds: UInt64(nanoseconds))
    }

    private func perform(_ request: SystemRequest) throws(MonitoringQuery.Problem) -> SystemAnswer {
        let (options, scope) = (request.options, request.subject.scope)
        func query() throws(MonitoringQuery.Problem) -> MonitoringQuery {
            try MonitoringQuery(options.parameters)
        }
        if let scope, shard.accounts[scope] == nil { return Self.unknownAccount }
        switch request.subject.kind {
        case .connz: return .data(monitor.connzJSON(try query()).complete())
        case .subsz: return .data(monitor.subszJSON(try query()))
        case .routez: return .data(monitor.routezJSON())
        case .gatewayz: return .data(monitor.gatewayzJSON())
        case .leafz: return .data(monitor.leafzJSON(try query()))
        case .raftz: return .data(raft.json(of: try query().account, group: options["group"]))
        case .accountStatistics: return .data(monitor.accounts.accstatzJSON(try query()))
        case .accountz:
            return monitor.accounts.accountzJSON(try query()).map(SystemAnswer.data)
                ?? Self.unknownAccount
        case .accountInfo:
            return scope.flatMap(monitor.accounts.detailJSON).map(SystemAnswer.data)
                ?? Self.unknownAccount
        case .accountConnections:
            guard let scope, let address = request.address else { break }
            events.sendConnections(monitor.accounts.use(of: scope), of: scope, to: address)
        case .idz:
            guard let address = request.address else { break }
            output.sendObject(to: address) { NodeDescription(shard).writeIdentity(into: &$0) }
        case .varz: return ask(.varz, request)
        case .statsz: return ask(.statsz, request)
        case .jsz: return ask(scope == nil ? .jsz : .accountJsz, request)
        case .healthz:
            return topicProblem(try query().account, options["stream"]) ?? ask(.healthz, request)
        case .reload: return ask(.reload, request)
        case .kick: return actions.kick(try query().connection)
        case .lameDuck: return actions.askToMove(try query().connection)
        case .stepDown: actions.stepDown(request)
        case .removeNode: actions.removeNode(request)
        case .profilez, .expvarz, .ipqueuesz:
            let name = request.subject.kind.rawValue
            return .failure(
                code: 501,
                "Wiber has no \(name), which shows internals of nats-server. Use /metrics."
            )
        case .user: break
        }
        return .silence
    }

    private static var unknownAccount: SystemAnswer {
        .failure(code: 404, AccountMonitor.unknownText)
    }

    private func ask(_ kind: HostQuery.Kind, _ request: SystemRequest) -> SystemAnswer {
        host.add(kind, request.options, replyTo: request.address)
            ? .silence : .failure(code: 429, Self.busyText)
    }

    /// The failed health check of an account or of its topic; `nil` if they are healthy.
    private func topicProblem(_ account: AccountName?, _ stream: String?) -> SystemAnswer? {
        func report(_ status: Int, _ text: String) -> SystemAnswer {
            .data(HealthReport.json(status: status, problem: text))
        }
        guard let account else {
            return stream.map { _ in report(400, "A stream needs its account. Set `account`.") }
        }
        guard shard.accounts[account] != nil else { return report(404, AccountMonitor.unknownText) }
        guard let stream else { return nil }
        guard let slot = groups.slot(named: stream.utf8, in: account) else {
            return report(404, "The stream does not exist. Check its name and its account.")
        }
        return groups[slot].leader == nil
            ? report(503, "The stream has no leader. Check `wiber cluster status`.") : nil
    }
}
