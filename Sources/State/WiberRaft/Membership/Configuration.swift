public import WiberBase

/// The voters and learners of a group (Raft §6).
///
/// A configuration with `outgoing` voters is *joint*. Every decision then needs a majority of
/// `voters` and a majority of `outgoing` (docs/design/elections.md#joint-consensus). A voter that
/// is being demoted is in both `outgoing` and `learners`. All lists are sorted and free of
/// duplicates.
///
///     byte  size  field
///     0     1     voters     count: 0 ... 15
///     1     1     outgoing   count; 255 if the configuration is not joint
///     2     1     learners   count
///     3     8·n   node IDs: voters, outgoing, learners, each list ascending
public struct Configuration: Equatable, Sendable, CustomStringConvertible {
    /// The membership that a change should produce.
    public struct Target: Equatable, Sendable {
        /// The voters after the change.
        public var voters: [NodeID]
        /// The learners after the change.
        public var learners: [NodeID]
        /// Creates a target, sorting both lists and removing duplicates.
        public init(voters: [NodeID], learners: [NodeID] = []) {
            self.voters = Configuration.normalized(voters)
            self.learners = Configuration.normalized(learners)
        }
    }

    /// The maximum number of nodes in each list.
    public static let nodesMax = 15

    /// The voters, or the incoming voters if the configuration is joint.
    public var voters: [NodeID]
    /// The previous voters if the configuration is joint, and otherwise `nil`.
    public var outgoing: [NodeID]?
    /// The members that receive the log but do not vote.
    public var learners: [NodeID]

    /// Creates a configuration, sorting the lists and removing duplicates.
    public init(voters: [NodeID], outgoing: [NodeID]? = nil, learners: [NodeID] = []) {
        self.voters = Self.normalized(voters)
        self.outgoing = outgoing.map(Self.normalized)
        self.learners = Self.normalized(learners)
    }

    static func normalized(_ nodes: [NodeID]) -> [NodeID] {
        var result: [NodeID] = []
        for node in nodes.sorted() where node != result.last { result.append(node) }
        return result
    }

    /// Whether decisions need a majority of both the old and the new voters.
    public var isJoint: Bool { outgoing != nil }

    /// All voters, outgoing voters and learners, in ascending order.
    public var members: [NodeID] { Self.normalized(voters + (outgoing ?? []) + learners) }

    /// Whether `node` is an incoming or outgoing voter.
    public func isVoter(_ node: NodeID) -> Bool {
        voters.contains(node) || (outgoing?.contains(node) ?? false)
    }

    /// Whether `node` is a voter or a learner.
    public func contains(_ node: NodeID) -> Bool { isVoter(node) || learners.contains(node) }

    /// Whether `node` is the only voter, and the configuration is not joint.
    public func isSoleVoter(_ node: NodeID) -> Bool {
        voters.count == 1 && voters.first == node && outgoing == nil
    }

    /// A summary such as `1,2,3` or `2,3,4←1,2,3 learners=5`.
    public var description: String {
        func list(_ nodes: [NodeID]) -> String {
            nodes.map(\.description).joined(separator: ",")
        }
        var text = list(voters)
        if let outgoing { text += "←" + list(outgoing) }
        if !learners.isEmpty { text += " learners=" + list(learners) }
        return text
    }

    /// Appends the encoding that the type's documentation shows.
    public func encode(into bytes: inout [UInt8]) {
        bytes.append(UInt8(clamping: voters.count))
        bytes.append(outgoing.map { UInt8(clamping: $0.count) } ?? .max)
        bytes.append(UInt8(clamping: learners.count))
        for node in voters + (outgoing ?? []) + learners { bytes.appendInteger(node.rawValue) }
    }

    /// Decodes a configuration.
    ///
    /// - Throws: `CodecError` if the input is truncated, or if a list is too long, is not strictly
    ///   ascending or contains node 0.
    public static func decode(_ reader: inout ByteReader) throws(CodecError) -> Configuration {
        let voters = try reader.integer(UInt8.self)
        let outgoing = try reader.integer(UInt8.self)
        let learners = try reader.integer(UInt8.self)
        return Configuration(
            decodedVoters: try list(voters, &reader),
            outgoing: outgoing == .max ? nil : try list(outgoing, &reader),
            learners: try list(learners, &reader)
        )
    }

    private init(decodedVoters voters: [NodeID], outgoing: [NodeID]?, learners: [NodeID]) {
        self.voters = voters
        self.outgoing = outgoing
        self.learners = learners
    }

    private static func list(
        _ count: UInt8,
        _ reader: inout ByteReader
    ) throws(CodecError) -> [NodeID] {
        guard count <= nodesMax else { throw .invalid(field: "nodes", value: UInt64(count)) }
        var nodes: [NodeID] = []
        for _ in 0..<count {
            let node = try reader.identifier(NodeID.self)
            guard node > (nodes.last ?? .zero) else {
                throw .invalid(field: "node", value: node.rawValue)
            }
            nodes.append(node)
        }
        return nodes
    }
}
