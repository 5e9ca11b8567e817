import WiberBase
import WiberConsumer

/// Checks the committed states of one consumer under one leader: no key exceeds its limit on messages
/// in flight, and none waits for longer than one round (docs/design/consumers.md#delivery-limits,
/// docs/design/consumers.md#turns-among-keys).
///
/// A lane is a key, or a level of priority if the consumer has no key. The wait of a lane is the number
/// of first deliveries to other lanes, while the leader knows its next message and no limit holds it.
struct TurnChecker {
    static let limitCheck = "delivery limits"
    static let turnCheck = "turns among keys"

    /// The messages of a lane that the leader always has in memory, without reading them again.
    private static let listedMin = 8

    private struct Wait {
        let priority: MessagePriority
        /// The first deliveries of the other lanes.
        var others: [UInt8: Set<UInt64>] = [:]
    }

    /// The cursor that the leader has inherited, before which it must read the keys again.
    private var inheritedEnd: UInt64 = 0
    private var hasReadInherited = true
    /// The cursor and the waiting messages of the last complete state.
    private var last: (cursor: UInt64, waiting: [UInt64])?
    private var waits: [UInt8: Wait] = [:]
    /// The messages that have left each lane since it was last empty.
    private var served: [UInt8: Int] = [:]
    /// The lanes that have lost a waiting message to a deletion, which the leader finds out by reading.
    private var thinned: Set<UInt8> = []
    /// The messages that the last complete state has reserved for their first delivery.
    private var reserved: [UInt64] = []

    init() {}

    init(inheriting progress: ConsumerProgress) {
        (inheritedEnd, hasReadInherited) = (progress.cursor.rawValue, false)
    }

    mutating func check(_ consumer: LoggedConsumer, _ messages: MessageLedger, _ world: World) {
        guard let settings = consumer.plan.scheduling, settings.reorders else { return }
        let progress = consumer.stored.progress
        func lane(_ sequence: UInt64) -> UInt8 {
            let row = messages[sequence]
            return settings.keySource == nil ? row.priority.rawValue : row.subject.rawValue
        }
        let first = (progress.firstUnfinished ?? progress.cursor).rawValue
        let unfinished = messages.existing(first..<progress.cursor.rawValue)
            .filter { !progress.isFinished(Sequence($0)) }
        let open = unfinished.filter { progress.isOpen(Sequence($0)) }
        let retrying = unfinished.filter { progress.retry(of: Sequence($0)) != nil }
        // Only an ordered key keeps the place of a waiting retry, which a late term can make dead.
        let placed =
            settings.keepsKeyOrder
            ? open + retrying : open.filter { progress.deadLetter(Sequence($0)) == nil }
        let inFlight = Dictionary(grouping: placed.filter { messages[$0].isLive }, by: lane)
        world.checker.require(
            inFlight.values.allSatisfy { $0.count <= settings.keyInFlightMax ?? .max },
            Self.limitCheck,
            "\(Self.name(consumer, messages)) has \(placed) in flight, which is too many of one key"
        )
        // The counts follow the last record of a state, which may take several entries.
        guard progress.outcomeCounts?.isCurrent == true, settings.keyRate == nil else { return }
        let waiting = unfinished.filter { !progress.isOpen(Sequence($0)) && !retrying.contains($0) }
        let taken = takenMessages(progress, waiting: waiting, consumer, messages)
        for sequence in taken + waiting where !messages[sequence].isLive {
            if !consumer.plan.mayBeDone(sequence) || !progress.isFinished(Sequence(sequence)) {
                thinned.insert(lane(sequence))
            }
        }
        for sequence in releasedMessages(open: open, consumer, messages) {
            for other in Array(waits.keys) {
                waits[other]?.others[lane(sequence)]?.remove(sequence)
            }
        }
        for sequence in taken {
            // A message that is already finished may have been deleted or skipped without a turn.
            note(sequence, takenFrom: lane(sequence), counts: progress.isOpen(Sequence(sequence)))
        }
        // A lane may use its turn for a retry.
        for sequence in retrying { waits[lane(sequence)] = nil }
        for (lane, wait) in waits.sorted(by: { $0.key < $1.key }) where !thinned.contains(lane) {
            world.checker.require(
                Self.isAllowed(wait, settings),
                Self.turnCheck,
                "\(Self.name(consumer, messages)) has let the messages \(wait.others.values.joined().sorted()) of"
                    + " other lanes pass lane \(lane), whose priority is \(wait.priority)"
            )
        }
        if waiting.last ?? 0 >= inheritedEnd { hasReadInherited = true }
        let lanes = Dictionary(grouping: waiting, by: lane)
        served = served.filter { lanes[$0.key] != nil }
        let busy = Set((settings.keySource == nil ? retrying : open + retrying).map(lane))
        for (lane, sequences) in lanes where hasReadInherited && waits[lane] == nil {
            guard !busy.contains(lane), served[lane, default: 0] < Self.listedMin else { continue }
            let highest = sequences.map { messages[$0].priority.rawValue }.min()
            waits[lane] = Wait(priority: highest.flatMap(MessagePriority.init) ?? .normal)
        }
    }

    /// Returns the messages that have stopped waiting since the last complete state.
    private mutating func takenMessages(
        _ progress: ConsumerProgress,
        waiting: [UInt64],
        _ consumer: LoggedConsumer,
        _ messages: MessageLedger
    ) -> [UInt64] {
        let cursor = progress.cursor.rawValue
        let before = last ?? (consumer.stored.definition.start.rawValue, [])
        last = (cursor, waiting)
        let read = messages.existing(min(before.cursor, cursor)..<cursor)
            .filter { consumer.mayDeliver($0, messages) }
        let remaining = Set(waiting)
        return (before.waiting + read).filter { !remaining.contains($0) }
    }

    /// Returns the reservations that have ended without a delivery, so that their lanes kept the turn.
    ///
    /// Such a message waits again, or the topic has deleted it and no client has acknowledged it.
    private mutating func releasedMessages(
        open: [UInt64],
        _ consumer: LoggedConsumer,
        _ messages: MessageLedger
    ) -> [UInt64] {
        let progress = consumer.stored.progress
        let ended = reserved.filter { !progress.isOpen(Sequence($0)) }
        reserved = open.filter {
            progress.timer(of: Sequence($0)) == nil && progress.deadLetter(Sequence($0)) == nil
        }
        return ended.filter {
            !progress.isFinished(Sequence($0))
                || !messages[$0].isLive && !consumer.plan.mayBeDone($0)
        }
    }

    private mutating func note(_ sequence: UInt64, takenFrom lane: UInt8, counts: Bool) {
        (waits[lane], served[lane]) = (nil, served[lane, default: 0] + 1)
        guard counts else { return }
        for other in Array(waits.keys) { waits[other]?.others[lane, default: []].insert(sequence) }
    }

    private static func isAllowed(_ wait: Wait, _ settings: Scheduling) -> Bool {
        guard settings.hasPriorities else { return wait.others.values.allSatisfy { $0.count <= 1 } }
        // A level has nine of ten turns, or one of ten that the level above it leaves.
        let keys = settings.keySource == nil ? 1 : Int(Settings.subjects)
        let own = keys + (keys + 8) / 9
        let most =
            switch wait.priority {
            case .high: own
            case .normal: 10 * own
            case .low: 100 * keys
            }
        return wait.others.values.joined().count < most
    }

    private static func name(_ consumer: LoggedConsumer, _ messages: MessageLedger) -> String {
        "\(consumer.plan.name) of \(consumer.plan.topic) at entry \(messages.lastEntry)"
    }
}
