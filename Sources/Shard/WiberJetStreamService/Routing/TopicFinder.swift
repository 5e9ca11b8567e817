package import WiberBase
import WiberDelivery
import WiberReplica

/// Finds topics by name, and remembers the last one.
///
/// Acknowledgements come in long series, and each step of a node's own request asks for its topic.
package final class TopicFinder {
    private let groups: GroupTable
    private var last: (name: TopicName, slot: GroupSlot, version: UInt64)?

    init(_ groups: GroupTable) { self.groups = groups }

    /// Returns the slot of an account's topic, as far as this node knows it.
    package func slot(named name: UnsafeRawBufferPointer, in account: AccountName) -> GroupSlot? {
        if let last, last.version == groups.topicsVersion, last.name.name.utf8.isEqual(to: name) {
            if Mutant.lookupIgnoresAccount.isOn { return last.slot }
            if last.name.account == account { return last.slot }
        }
        let key = TopicName(bytes: name, in: account)
        guard let slot = groups.slotOfName[key] else { return nil }
        last = (key, slot, groups.topicsVersion)
        return slot
    }
}
