import WiberBase
import WiberJetStream
import WiberShardContext
import WiberSubject

/// Applies the `mappings` of one account to the publishes of its clients on this node.
///
/// The first rule that matches decides, and its result is not mapped again.
final class PublishMapper {
    private let shard: ShardContext
    @exclusivity(unchecked) private var rules: [SubjectMapping] = []

    /// `$JS.<domain>.API.`; empty unless the account has JetStream and the node has a domain.
    @exclusivity(unchecked) private var domainPrefix: [UInt8] = []

    init(_ shard: ShardContext) { self.shard = shard }

    /// The patterns of the rules.
    var patterns: [[UInt8]] { rules.map(\.sourcePattern) }

    /// Whether mapping a subject compares many rules.
    var hasManyRules: Bool { rules.count > 16 }

    /// Decides whether the keys and objects of the node's domain are mapped, as on nats-server.
    func serveDomain(_ hasJetStream: Bool) {
        let settings = shard.configuration.jetStream
        let isServed = hasJetStream && settings.isEnabled && !settings.domain.isEmpty
        domainPrefix = isServed ? Array(Endpoint.apiRoot(ofDomain: settings.domain).utf8) : []
    }

    /// Returns the `$KV.` or `$OBJ.` subject that follows the prefix of the node's domain.
    @inline(__always)
    func withoutDomain(_ subject: UnsafeRawBufferPointer) -> [UInt8]? {
        guard !domainPrefix.isEmpty, subject.first == UInt8(ascii: "$"),
            subject.starts(with: domainPrefix)
        else { return nil }
        let rest = subject.dropFirst(domainPrefix.count)
        return rest.starts(with: TopicKind.keySubjectRoot.utf8) || rest.starts(with: "$OBJ.".utf8)
            ? Array(rest) : nil
    }

    /// Replaces all rules.
    func reload(_ mappings: [SubjectMapping]) {
        rules = mappings.map { $0.resolved(for: shard.configuration.cluster) }
    }

    /// Whether a rule applies to a subject.
    @inline(__always)
    func covers(_ subject: UnsafeRawBufferPointer) -> Bool {
        !rules.isEmpty && rule(for: subject) != nil || withoutDomain(subject) != nil
    }

    /// Decides what becomes of one message; `nil` if no rule applies.
    @inline(__always)
    func map(_ subject: UnsafeRawBufferPointer) -> SubjectMapping.Outcome? {
        (rules.isEmpty ? nil : apply(to: subject)) ?? withoutDomain(subject).map { .changed($0) }
    }

    /// The subjects under which publishes to `subject` can be delivered.
    func destinations(of subject: [UInt8]) -> [[UInt8]] {
        let outcomes = subject.withUnsafeBytes { bytes in
            rule(for: bytes)?.outcomes(of: bytes) ?? withoutDomain(bytes).map { [.changed($0)] }
        }
        return (outcomes ?? [.unchanged]).compactMap { outcome in
            switch outcome {
            case .unchanged: subject
            case .changed(let bytes): bytes
            case .dropped: nil
            }
        }
    }

    private func apply(to subject: UnsafeRawBufferPointer) -> SubjectMapping.Outcome? {
        guard let rule = rule(for: subject) else { return nil }
        let outcome = rule.apply(to: subject) {
            UInt32(shard.random.predictable.next() % UInt64($0))
        }
        shard.work.charge(formatted: subject.count)
        if case .changed(let result) = outcome { shard.work.charge(formatted: result.count) }
        return outcome
    }

    private func rule(for subject: UnsafeRawBufferPointer) -> SubjectMapping? {
        let index = rules.firstIndex { $0.matches(subject) }
        shard.work.charge(bytes: (index ?? rules.count) * (16 + subject.count))
        return index.map { rules[$0] }
    }
}
