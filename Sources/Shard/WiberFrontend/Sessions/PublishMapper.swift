import WiberBase
import WiberShardContext
import WiberSubject

/// Applies the `mappings` of one account to the publishes of its clients on this node.
///
/// The first rule that matches decides, and its result is not mapped again.
final class PublishMapper {
    private let shard: ShardContext
    @exclusivity(unchecked) private var rules: [SubjectMapping] = []

    init(_ shard: ShardContext) { self.shard = shard }

    /// Replaces all rules.
    func reload(_ mappings: [SubjectMapping]) {
        rules = mappings.map { $0.resolved(for: shard.configuration.cluster) }
    }

    /// Whether a rule applies to a subject.
    @inline(__always)
    func covers(_ subject: UnsafeRawBufferPointer) -> Bool {
        !rules.isEmpty && rule(for: subject) != nil
    }

    /// Decides what becomes of one message; `nil` if no rule applies.
    @inline(__always)
    func map(_ subject: UnsafeRawBufferPointer) -> SubjectMapping.Outcome? {
        rules.isEmpty ? nil : apply(to: subject)
    }

    /// The subjects under which publishes to `subject` can be delivered.
    func destinations(of subject: String) -> [String] {
        let outcomes = Array(subject.utf8).withUnsafeBytes { rule(for: $0)?.outcomes(of: $0) }
        return (outcomes ?? [.unchanged]).compactMap { outcome in
            switch outcome {
            case .unchanged: subject
            case .changed(let bytes): String(decoding: bytes, as: UTF8.self)
            case .dropped: nil
            }
        }
    }

    private func apply(to subject: UnsafeRawBufferPointer) -> SubjectMapping.Outcome? {
        guard let rule = rule(for: subject) else { return nil }
        let outcome = rule.apply(to: subject) { UInt32(shard.random.next() % UInt64($0)) }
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
