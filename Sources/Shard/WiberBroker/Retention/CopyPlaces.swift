import WiberBase
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberSubject

/// The topics of an account that may have copies of a message, from this node's metadata.
///
/// A dead-letter topic lists the name of each topic that has sent it a letter
/// (docs/design/security.md#permissions). It is therefore found even after the consumer is deleted.
struct CopyPlaces {
    /// The topics to search, which may include the message's own.
    private(set) var searched: [GroupID] = []
    /// The topics that may have a copy, and that an erasure cannot search.
    private(set) var skipped: [ByteString] = []

    init(of trail: CopyTrail, in slot: GroupSlot, _ groups: GroupTable) {
        var found = [slot]
        for start in Self.starts(of: trail, in: slot, groups) where !found.contains(start) {
            found.append(start)
        }
        var rest = Self.heirs(in: groups[slot].account, groups).filter { !found.contains($0) }
        var position = 0
        while position < found.count, !rest.isEmpty {
            let name = groups[found[position]].configuration.name
            groups.work.charge(steps: rest.count)
            let first = rest.partition { groups[$0].configuration.mayHaveLetters(of: name) }
            found += rest[first...]
            rest.removeSubrange(first...)
            position += 1
        }
        // Only a redrive, or a repeated write of MQTT, puts a copy into the message's own topic.
        let isStore = groups[slot].configuration.kind == .mqtt && trail.publish != nil
        if trail.ancestors.isEmpty, !isStore,
            found.dropFirst().allSatisfy({ groups[$0].configuration.kind == .mqtt })
        {
            found.removeFirst()
        }
        for place in found {
            let topic = groups[place].configuration
            if topic.isInert || topic.stream.queue != nil {
                skipped.append(topic.name)
            } else {
                searched.append(groups[place].id)
            }
        }
    }

    /// Returns whether another topic may have dead letters of this one.
    static func hasLetters(of slot: GroupSlot, _ groups: GroupTable) -> Bool {
        let name = groups[slot].configuration.name
        return heirs(in: groups[slot].account, groups).contains {
            $0 != slot && groups[$0].configuration.mayHaveLetters(of: name)
        }
    }

    /// Returns the names of the account's topics in which MQTT stores messages.
    static func mqttTopics(in account: AccountName, _ groups: GroupTable) -> [ByteString] {
        ["msgs", "rmsgs"].map { TopicKind.mqtt.topic($0) }.filter {
            groups.slot(named: $0.utf8, in: account) != nil
        }
    }

    /// Returns the topics that the message itself leads to.
    private static func starts(
        of trail: CopyTrail,
        in slot: GroupSlot,
        _ groups: GroupTable
    ) -> [GroupSlot] {
        let (account, topic) = (groups[slot].account, groups[slot].configuration)
        // A deleted letter may have gone back to any topic that has sent letters here.
        var names = trail.isDeleted ? topic.stream.inheritedSubjects : trail.ancestors.map(\.topic)
        if trail.publish != nil { names += mqttTopics(in: account, groups) }
        if trail.publish != nil, topic.kind == .mqtt {
            // The stores of MQTT put two tokens before the subject.
            let tokens = trail.subject.split(separator: UInt8(ascii: "."), maxSplits: 2)
            let subject = Array(tokens.last ?? [])
            groups.work.charge(steps: groups.count)
            names += groups.filter { group in
                group.account == account
                    && group.configuration.localSubjects.contains {
                        Subject.overlaps($0.utf8, subject)
                    }
            }.map(\.configuration.name)
        }
        return names.compactMap { groups.slot(named: $0.utf8, in: account) }
    }

    /// Returns the topics that have inherited subjects, and that can take dead letters.
    private static func heirs(in account: AccountName, _ groups: GroupTable) -> [GroupSlot] {
        groups.work.charge(steps: groups.count)
        return groups.indices.filter { slot in
            guard groups[slot].account == account,
                !groups[slot].configuration.stream.inheritedSubjects.isEmpty
            else { return false }
            let topic = groups[slot].configuration
            return !topic.isInert && !topic.stream.isDelayQueue && topic.stream.queue == nil
                && topic.stream.copying.mirror == nil
                && groups.slot(named: topic.name.utf8, in: account) == slot
        }
    }
}

extension TopicConfiguration {
    fileprivate func mayHaveLetters(of topic: ByteString) -> Bool {
        stream.inheritedSubjects == [">"] || localSubjects.contains(topic)
    }
}
