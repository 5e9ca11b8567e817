import Hummingbird
import WiberBase
import WiberClientProtocols
import WiberConfig
import WiberJetStream
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberRemote
import WiberShardContext

/// The routes with which all nodes try the links of a standby, before a failover needs them.
struct LinkRoutes: Sendable {
    /// The time that another node has for its part, in seconds.
    private static let timeout = 15

    let host: ShardHost
    /// The ID of this node.
    let node: String
    let others: RemoteDocuments
    let remotes: RemotePool
    let calls = CallLimit(16)

    func add(to router: APIRouter) {
        router.respond(to: API.standby.links) { _ in
            try await calls.respond { .json(try await report(for: Caller.current).json) }
        }
        router.on(API.standby.linksPart) { call in
            await part(of: call.query("of").flatMap { AccountName($0) } ?? .global)
        }
    }

    private func report(for caller: Caller) async throws -> LinkReport {
        let snapshot = try await host.scan { $0.healthSnapshot(of: nil, withNodeDetails: false) }
        let parts = await withTaskGroup(of: LinkReport.self) { group in
            for name in snapshot.cluster.nodes.map(\.id) {
                group.addTask {
                    name == node ? await part(of: caller.account) : await part(of: caller, on: name)
                }
            }
            return await group.reduce(into: []) { $0.append($1) }
        }
        var report = LinkReport()
        for part in parts.sorted(by: { $0.nodes[0].node < $1.nodes[0].node }) {
            report.nodes += part.nodes
            report.links += part.links
        }
        // A reason can name files of a node.
        for index in report.links.indices
        where !caller.overseesCluster && report.links[index].problem != nil {
            report.links[index].problem =
                "The link does not work. To see why, log in as a user who oversees the cluster."
        }
        return report
    }

    private func part(of caller: Caller, on name: String) async -> LinkReport {
        let answer = await others.send(
            API.standby.linksPart.row,
            query: ["of": "\(caller.account)"],
            to: name,
            withTicket: caller.user != nil,
            timeout: Self.timeout
        )
        if let part = try? LinkReport(json: answer?.body ?? []), part.nodes.map(\.node) == [name] {
            return part
        }
        var report = LinkReport()
        report.nodes = [NodeOutcome(node: name, problem: "Its HTTP port did not answer.")]
        return report
    }

    private func part(of account: AccountName) async -> LinkReport {
        var report = LinkReport()
        report.nodes = [NodeOutcome(node: node, problem: nil)]
        report.links = await remotes.checks(in: account).map(link)
        return report
    }

    private func link(_ check: RemoteCheck) -> LinkReport.Link {
        let users: LinkReport.Users =
            switch check.settings.storedUsers {
            case .undecided: .undecided
            case .ignored: .ignored
            case .copied: .copied
            }
        let name = check.settings.name
        var link = LinkReport.Link(node: node, remote: name, url: check.url, storedUsers: users)
        link.problem = check.reason
        guard let answer = check.answer, answer.protocolVersion == StreamNames.currentProtocol
        else { return link }
        link.site = answer.role?.site
        link.users = answer.users?.count ?? 0
        link.mayExport = check.mayExport
        link.mayClose = answer.mayClose
        link.mayCopyUsers = answer.users?.isReadable == true
        return link
    }
}
