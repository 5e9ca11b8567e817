import WiberBase
import WiberReplica
import WiberSubject

/// Applies the subject transforms of topics to their new messages.
final class SubjectMapper {
    private let groups: GroupTable

    /// The last rule that each topic has used, and its checked form, by slot.
    private var rules:
        [GroupSlot: (rule: TopicConfiguration.Transform, checked: SubjectTransform?)] = [:]

    init(_ groups: GroupTable) { self.groups = groups }

    /// Returns the subject under which a message is stored, or `nil` if it keeps its own.
    ///
    /// The caller must refuse a result that is longer than `SubjectTransform.lengthMax`.
    func subject(of body: MessageBody, _ slot: GroupSlot) -> [UInt8]? {
        // A dead letter or a redriven message already has its final subject.
        guard let rule = groups[slot].configuration.stream.copying.transform,
            body.internalID == nil
        else { return nil }
        if rules[slot]?.rule != rule { rules[slot] = (rule, try? SubjectTransform(rule)) }
        return groups[slot].ownSubject.withUnsafeBytes {
            rules[slot]?.checked?.apply(to: body.subject ?? $0)
        }
    }

    /// Clears the state of a slot that now holds another group, or none.
    func reset(_ slot: GroupSlot) { rules[slot] = nil }
}
