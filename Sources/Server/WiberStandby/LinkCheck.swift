import WiberAuth
import WiberBase
import WiberManagementAPI
package import WiberNodeClient

/// The verdict on the links between two clusters, either of which may have to follow the other.
package struct LinkCheck: Document {
    /// One account of one cluster, with the results of its nodes.
    struct End: Sendable {
        let account: AccountName
        let site: UInt64
        let report: LinkReport

        fileprivate func leads(to other: End) -> Bool {
            report.links.contains { $0.site == other.site }
        }

        /// The remotes that no node has reached, and whose cluster is therefore unknown.
        fileprivate var failedRemotes: Set<String> {
            Set(report.links.map(\.remote)).subtracting(
                report.links.filter { $0.problem == nil }.map(\.remote)
            )
        }
    }

    /// The links of one account in one direction.
    package struct Direction: Document {
        package let account: String
        /// `out` for the remotes of this cluster, and `back` for those of the other one.
        package let direction: String
        package var remotes: [String] = []
        /// The numbers of pairs of a node and a server of a remote.
        package var tried = 0
        package var working = 0
        package var problems: [String] = []
    }

    package let directions: [Direction]
    /// Whether every link has worked.
    package let good: Bool

    /// Has the nodes of both clusters try their remotes.
    ///
    /// - Throws: ``ClientError`` if a cluster does not answer, or if no remote joins the two.
    package static func run(on servers: Servers, with other: Servers) async throws -> LinkCheck {
        let here = try await Standby.ends(on: servers)
        do {
            return try LinkCheck(here, try await Standby.ends(on: other))
        } catch let error as ClientError where error.failure.code != .badState {
            let text = error.failure.error.replacing(
                "--tlsca, or set WIBER_CA",
                with: "--other-tlsca"
            )
            throw ClientError.failed(error.failure.code, "The other cluster: \(text)")
        }
    }

    init(_ here: [End], _ there: [End]) throws(ClientError) {
        guard Set(here.map(\.site)).isDisjoint(with: there.map(\.site)) else {
            throw .failed(.badState, "--other names this cluster. Give the other one's address.")
        }
        directions = here.flatMap { own -> [Direction] in
            let linked = there.first { own.leads(to: $0) || $0.leads(to: own) }
            let namesake = there.first { $0.account == own.account }
            let hasFailed = !own.failedRemotes.isEmpty || namesake?.failedRemotes.isEmpty == false
            guard linked != nil || hasFailed else { return [] }
            let other = linked ?? namesake
            let hasUsers = own.hasUsers(at: other) || other?.hasUsers(at: own) == true
            let out = Self.judge("out", of: own, from: own, to: other, hasUsers)
            return [out, Self.judge("back", of: own, from: other, to: own, hasUsers)]
        }
        guard !directions.isEmpty else {
            throw .failed(
                .badState,
                "Neither cluster has a remote that leads to the other one. Add one to `remotes` in"
                    + " each, and run `wiber config reload`."
            )
        }
        good = directions.allSatisfy(\.problems.isEmpty)
    }

    private static func judge(
        _ name: String,
        of own: End,
        from source: End?,
        to target: End?,
        _ hasUsers: Bool
    ) -> Direction {
        var direction = Direction(account: "\(own.account)", direction: name)
        let report = source?.report ?? LinkReport()
        let leading = report.links.filter { $0.site != nil && $0.site == target?.site }
        let remotes = leading.isEmpty ? source?.failedRemotes ?? [] : Set(leading.map(\.remote))
        direction.remotes = remotes.sorted()
        var nodes: [String: [String]] = [:]
        func note(_ problem: String, on node: String) {
            if nodes[problem]?.contains(node) != true { nodes[problem, default: []].append(node) }
        }
        let sharesUsers = target?.copiesUsers(of: source) == true
        for link in report.links where remotes.contains(link.remote) {
            var problems = link.problems(to: target?.site, hasUsers: hasUsers)
            if sharesUsers, link.storedUsers == .ignored {
                problems.append(
                    "Removed users would return, because only the opposite direction copies them."
                        + " Replace `stored_users: ignore` of remote \(link.remote) with a role."
                )
            }
            for problem in problems { note(problem, on: link.node) }
            direction.tried += 1
            if problems.isEmpty { direction.working += 1 }
        }
        for node in report.nodes {
            let known = report.links.filter { $0.node == node.node }.map(\.remote)
            if let problem = node.problem {
                note("Not checked. \(problem)", on: node.node)
            } else if let remote = remotes.subtracting(known).min() {
                note("Remote \(remote) is missing. Add it, and reload.", on: node.node)
            }
        }
        direction.problems = nodes.map { "\($1.joined(separator: ", ")): \($0)" }.sorted()
        if remotes.isEmpty {
            let (subject, object) =
                name == "out"
                ? ("This cluster", "the other one") : ("The other cluster", "this one")
            direction.problems.append(
                "\(subject) has no remote for \(object). Add one to its `remotes`, and reload."
            )
        }
        return direction
    }
}

extension LinkCheck.End {
    /// Whether a link has found stored users in the other account.
    fileprivate func hasUsers(at other: Self?) -> Bool {
        report.links.contains { $0.site == other?.site && $0.users > 0 }
    }

    fileprivate func copiesUsers(of other: Self?) -> Bool {
        report.links.contains { $0.site == other?.site && $0.storedUsers == .copied }
    }
}

extension LinkReport.Link {
    /// The reasons why a standby could not follow the account `target` through this link, or close it.
    fileprivate func problems(to target: UInt64?, hasUsers: Bool) -> [String] {
        if let problem { return ["\(url): \(problem)"] }
        guard site == target else { return ["\(url) leads to another cluster or account."] }
        let powers: [(isMet: Bool, power: ServerPower)] = [
            (mayExport, .copyTopics), (mayClose, .close),
            (mayCopyUsers || storedUsers != .copied, .copyUsers),
        ]
        var all = powers.filter { !$0.isMet }.compactMap(\.power.rule).map {
            "The user of remote \(remote) needs an `allow` rule for exactly \($0)."
        }
        if hasUsers, storedUsers == .undecided {
            all.append(
                "Stored users would not be copied. Give remote \(remote) `stored_users`, with the"
                    + " highest role to copy or `ignore`."
            )
        }
        return all
    }
}
