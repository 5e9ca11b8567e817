import WiberBase
import WiberCluster
import WiberConsumer
import WiberDelivery
import WiberMeta
import WiberShardContext

/// Moves the positions of a frozen topic after its last copies, and within the ends of its origins.
final class PositionRepair {
    private typealias Origin = TopicConfiguration.Origin

    private let topic: FrozenTopic
    private let topics: [ByteString: FrozenTopic]
    /// Whether the promoted topics keep the primary's times of creation.
    private let keepsCreation: Bool
    private let access: FrozenAccess

    /// The header of the last copy from each source, by key.
    private var lastCopies: [UInt64: SourceHeader] = [:]
    private var changes = ConsumerState()

    init(
        _ topic: FrozenTopic,
        among topics: [ByteString: FrozenTopic],
        keepsCreation: Bool,
        _ access: FrozenAccess
    ) {
        self.topic = topic
        self.topics = topics
        self.keepsCreation = keepsCreation
        self.access = access
    }

    /// The topic that would use sequences again which this mirror has passed, if there is one.
    var overtakenOrigin: ByteString? {
        guard let mirror = topic.settings.stream.copying.mirror, let origin = frozen(mirror),
            topic.positions[mirror.key]?.belongs(to: origin) == true,
            let writer = writer(of: origin), writer.end < topic.end
        else { return nil }
        return writer.name
    }

    func run(then next: @escaping FrozenAccess.Completion) {
        let keys = Dictionary(grouping: topic.settings.stream.copying.sources) {
            OriginRules($0, isSource: true).label
        }.mapValues { $0.map(\.key) }
        access.read(keys.isEmpty ? [] : [topic.tail], of: topic) { [self] message in
            guard let header = SourceHeader(message.body), var matches = keys[header.label] else {
                return
            }
            // The header does not name the account of an imported origin.
            if matches.count > 1 {
                matches.removeAll { topic.positions[$0]?.origin != header.origin }
            }
            if matches.count == 1 { lastCopies[matches[0]] = header }
        } then: { [self] in
            access.each(of: topic.settings.allOrigins[...], repair) { [self] in
                restartUnrelatedQueue()
                access.store(changes, in: topic, then: next)
            }
        }
    }

    /// Goes back to the start of the delay queue, unless the position comes from its primary.
    ///
    /// The queue deletes the messages before the position, and no other topic may have them.
    private func restartUnrelatedQueue() {
        let origin = DelayQueue.origin(for: topic.name)
        guard topic.positions[origin.key] != nil else { return }
        // The metadata also has a queue that has not answered in this attempt.
        let state = access.context.lower.cluster.meta.state
        let queue = state.group(named: TopicName(origin.name, in: topic.settings.account)).flatMap(
            state.topic
        )
        guard topic.mark == nil || queue?.configuration.history?.low != topic.history.low else {
            return
        }
        changes.positions[origin.key] = CopyPosition(next: Sequence(1))
    }

    private func repair(_ origin: Origin, then next: @escaping FrozenAccess.Completion) {
        let old = topic.positions[origin.key]
        guard let copy = lastCopies[origin.key],
            old.map({ isAfter($0, copy, from: origin) }) ?? true
        else {
            if let old { settle(old, for: origin) }
            return next()
        }
        var new = CopyPosition(
            origin: copy.origin,
            next: copy.sequence.next,
            lastTime: old?.lastTime ?? .zero
        )
        guard let source = frozen(origin) else {
            // An external origin counts as replaced unless the time is exact or missing.
            let isExternal =
                access.context.shard.localName(of: origin, in: topic.settings.account) == nil
            if isExternal { new.lastTime = .zero }
            settle(new, for: origin)
            return next()
        }
        access.time(before: new.next, in: source) { [self] time in
            // A later topic of that name has the same messages only from before its creation.
            if copy.origin >= source.created || time < source.created {
                new.lastTime = max(new.lastTime, time)
            }
            settle(new, for: origin)
            next()
        }
    }

    /// Returns whether a copy was stored after a position was logged.
    private func isAfter(
        _ position: CopyPosition,
        _ copy: SourceHeader,
        from origin: Origin
    ) -> Bool {
        let known =
            position.origin == .zero ? frozen(origin)?.created ?? copy.origin : position.origin
        guard copy.origin != known else { return copy.sequence >= position.next }
        return origin.isRemote ? topic.mark != nil : copy.origin > known
    }

    private func settle(_ given: CopyPosition, for origin: Origin) {
        var position = given
        if let source = frozen(origin), position.belongs(to: source) {
            if let writer = writer(of: source) {
                position.next = min(position.next, max(writer.end, origin.firstSequence))
            }
            // A position without an origin continues in the topic of that name.
            if !keepsCreation { position.origin = .zero }
        }
        if position != topic.positions[origin.key] { changes.positions[origin.key] = position }
    }

    private func frozen(_ origin: Origin) -> FrozenTopic? {
        origin.isRemote ? nil : topics[origin.name]
    }

    /// Returns the topic that assigns the sequences of `origin`, if it is being promoted.
    private func writer(of origin: FrozenTopic) -> FrozenTopic? {
        var current = origin
        for _ in 0..<topics.count {
            guard let mirror = current.settings.stream.copying.mirror else { return current }
            guard let next = frozen(mirror),
                current.positions[mirror.key]?.belongs(to: next) != false
            else { break }
            current = next
        }
        return nil
    }
}

extension CopyPosition {
    /// Returns whether the position counts the sequences of this topic, and not of another of its name.
    func belongs(to topic: FrozenTopic) -> Bool { origin == .zero || origin == topic.created }
}
