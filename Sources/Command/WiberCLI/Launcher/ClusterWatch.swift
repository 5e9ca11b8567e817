import WiberManagementAPI
import WiberNodeClient
import WiberShardContext

/// Polls each node's metrics, and reports changes of availability, role, term and topic leader.
struct ClusterWatch {
    /// The maximum number of topics whose leaders are reported.
    static let topicsMax = 20

    private let nodes: [NodeAddress]
    /// Whether a node has asked for credentials, which the launcher does not have.
    private(set) var isLockedOut = false
    private var seen: [String: NodeState] = [:]
    private var leaders: [String: Leader] = [:]

    private struct Leader: Equatable {
        var node: String
        var term: UInt64
    }

    init(nodes: [NodeAddress]) { self.nodes = nodes }

    /// Polls all nodes.
    ///
    /// - Returns: one line for each change.
    mutating func poll() async -> [String] {
        var states: [String: NodeState] = [:]
        for node in nodes {
            let http = NodeHTTPClient(
                ServerAddress(host: node.host, port: node.httpPort),
                timeout: 1
            )
            let response = try? await http.send("GET", API.monitoring.metrics.row.path)
            isLockedOut = response?.status == 401
            if isLockedOut { return [] }
            guard let metrics = try? await response?.text() else { continue }
            states[node.name] = NodeState(metrics: metrics)
        }
        // A cancelled request says nothing about its node.
        return Task.isCancelled ? [] : changes(to: states)
    }

    /// Describes the changes since the last call.
    ///
    /// A node that is missing from `states` did not answer.
    mutating func changes(to states: [String: NodeState]) -> [String] {
        var lines: [String] = []
        for node in nodes.map(\.name) {
            let before = seen[node]
            seen[node] = states[node]
            guard let state = states[node] else {
                if before != nil { lines.append("\(node) is not responding.") }
                continue
            }
            let meta = state.groups[NodeState.meta] ?? NodeState.Group()
            if before?.groups[NodeState.meta] != meta || before == nil {
                let role = meta.isLeader ? "meta leader" : "follower"
                lines.append("\(node) is up (\(role), election term \(meta.term)).")
            }
            for (topic, group) in state.groups.sorted(by: { $0.key < $1.key })
            where group.isLeader && topic != NodeState.meta {
                let leader = Leader(node: node, term: group.term)
                let known = leaders[topic]
                guard known != leader, known.map({ $0.term <= leader.term }) ?? true,
                    known != nil || leaders.count < Self.topicsMax
                else { continue }
                leaders[topic] = leader
                lines.append("Topic \(topic) is led by \(node) (election term \(group.term)).")
            }
        }
        return lines
    }
}

/// The state of one node's Raft groups, taken from its metrics.
struct NodeState: Equatable {
    struct Group: Equatable {
        var term: UInt64 = 0
        var isLeader = false
    }

    /// The meta group's `topic` label.
    static let meta = "$meta"

    /// The groups by topic name.
    var groups: [String: Group] = [:]

    /// Parses the text of `/metrics`, and ignores other metrics.
    init(metrics: String) {
        for line in metrics.utf8.split(separator: UInt8(ascii: "\n")) {
            let line = Substring(line)
            if let (topic, value) = Self.sample(line, "wiber_raft_term{topic=\"") {
                groups[topic, default: Group()].term = value
            } else if let (topic, value) = Self.sample(line, "wiber_raft_is_leader{topic=\"") {
                groups[topic, default: Group()].isLeader = value == 1
            }
        }
    }

    private static func sample(_ line: Substring, _ start: String) -> (String, UInt64)? {
        guard line.hasPrefix(start) else { return nil }
        let rest = line.dropFirst(start.count)
        guard let end = rest.firstIndex(of: "\""),
            let value = rest.split(separator: " ").last.flatMap({ UInt64($0) })
        else { return nil }
        return (String(rest[..<end]), value)
    }
}
