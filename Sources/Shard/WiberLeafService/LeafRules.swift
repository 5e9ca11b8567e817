import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberJetStream

/// The subjects that may cross one leaf node connection, in each direction.
struct LeafRules {
    /// The start of the subjects with which a server detects that its interest has come back.
    static let loopPrefix = Array("$LDS.".utf8)
    /// The subjects that each JetStream domain has for itself.
    private static let domainPrefixes = [Endpoint.apiRoot, TopicKind.keySubjectRoot, "$OBJ."].map {
        Array($0.utf8)
    }
    /// The subjects on which the servers of one cluster keep their own state.
    private static let clusterPrefixes = [NATSReserved.privatePrefix, "$NRG.", "$MQTT."]
        .map { Array($0.utf8) }

    /// `publish` has the rules for incoming messages, and `subscribe` those for outgoing ones.
    private var permissions: Permissions?
    /// The prefixes that never cross, which all start with `$` or `_`.
    private var blocked = (incoming: clusterPrefixes, outgoing: clusterPrefixes)

    /// The number of comparisons that a check can take.
    private(set) var cost = 1

    /// Restricts the messages from the other server (`incoming`) and to it (`outgoing`).
    mutating func restrict(incoming: SubjectRules, outgoing: SubjectRules) {
        let given = Permissions(publish: incoming, subscribe: outgoing)
        permissions = given.isUnrestricted ? nil : given
        cost = [incoming, outgoing].reduce(1) { $0 + ($1.allow?.count ?? 0) + $1.deny.count }
    }

    /// Keeps the JetStream of the two sides apart, except for a leaf that has none.
    ///
    /// `own` and `other` are the greetings of the sides, and `isSpoke` says that this is the leaf.
    mutating func separate(_ own: LeafGreeting, from other: LeafGreeting, isSpoke: Bool) {
        let (leaf, hub) = isSpoke ? (own, other) : (other, own)
        let isLent = !leaf.hasJetStream && (leaf.domain.isEmpty || leaf.domain == hub.domain)
        if !isLent || isSpoke { blocked.incoming += Self.domainPrefixes }
        if !isLent || !isSpoke { blocked.outgoing += Self.domainPrefixes }
        // Two sides with the same domain would both answer its requests.
        if own.hasJetStream, !own.domain.isEmpty {
            blocked.outgoing.append(Array(Endpoint.apiRoot(ofDomain: own.domain).utf8))
        }
        if other.hasJetStream, !other.domain.isEmpty {
            blocked.incoming.append(Array(Endpoint.apiRoot(ofDomain: other.domain).utf8))
        }
    }

    /// Blocks the requests with which the servers of a nats-server cluster replicate streams.
    mutating func blockReplication() {
        blocked.incoming.append(Array("$JSC.".utf8))
        blocked.outgoing.append(Array("$JSC.".utf8))
    }

    // MARK: Messages

    /// Whether no permission can let a message on `subject` in.
    func blocksIncoming(_ subject: UnsafeRawBufferPointer) -> Bool {
        Self.starts(subject, with: blocked.incoming)
    }

    /// Whether the permissions let a message on `subject` in.
    func permitsIncoming(_ subject: UnsafeRawBufferPointer) -> Bool {
        permissions?.mayPublish(to: subject) != false
    }

    func permitsOutgoing(_ subject: UnsafeRawBufferPointer, queue: [UInt8]?) -> Bool {
        guard !Self.starts(subject, with: blocked.outgoing) else { return false }
        guard let permissions else { return true }
        return permissions.maySubscribe(to: subject, queue: queue)
            && !permissions.denies(subject, queue: queue)
    }

    // MARK: Interest

    /// Whether the other server should learn of this side's interest in `pattern`.
    func announces(_ pattern: [UInt8]) -> Bool {
        guard !pattern.starts(with: Self.loopPrefix) else { return true }
        guard !pattern.withUnsafeBytes(blocksIncoming) else { return false }
        guard var rules = permissions?.publish else { return true }
        // A nats-server hub closes the connection for a subject that only a queue rule allows.
        rules.allow = rules.allow?.filter { $0.queue == nil }
        return rules.permitsPart(of: pattern)
    }

    /// Whether the other server can get any message for its interest in `pattern`.
    func accepts(_ pattern: [UInt8]) -> Bool {
        pattern.starts(with: Self.loopPrefix)
            || !pattern.withUnsafeBytes { Self.starts($0, with: blocked.outgoing) }
                && permissions?.subscribe.permitsPart(of: pattern) != false
    }

    private static func starts(_ subject: UnsafeRawBufferPointer, with prefixes: [[UInt8]]) -> Bool
    {
        (subject.first == UInt8(ascii: "$") || subject.first == UInt8(ascii: "_"))
            && prefixes.contains { subject.starts(with: $0) }
    }
}
