import WiberBase
import WiberConsumer

/// Finds a consumer that needs a message, without asking all consumers of the topic
/// (docs/design/consumers.md#retention-by-consumers).
///
/// Each consumer has a boundary. The messages that it holds before the boundary are listed by word.
/// For later messages, it is found through a heap that is ordered by the boundaries. A question
/// moves each boundary that it has to pass, so no consumer is asked twice about a message that it
/// does not need.
///
/// The lists and the heap may name too many consumers, but never too few. The consumer itself always
/// gives the final answer.
final class InterestTable {
    enum Answer {
        case unneeded
        /// The consumer needs the message, and the following ones before `end`.
        case needed(by: ConsumerRunner, end: Sequence)
        /// The question has used its steps. Asking again continues the work.
        case unknown
    }

    private final class Member {
        let number: UInt64
        /// `nil` once the consumer has ended or has other filters.
        var consumer: ConsumerRunner?
        var boundary = Sequence(.max)

        init(_ consumer: ConsumerRunner) {
            number = consumer.number
            self.consumer = consumer
        }
    }

    /// An entry of the heap, which is stale unless it has the member's present boundary.
    private struct Mark: Comparable {
        let boundary: Sequence
        let member: Member

        var isStale: Bool { boundary != member.boundary }

        static func < (left: Self, right: Self) -> Bool {
            (left.boundary, left.member.number) < (right.boundary, right.member.number)
        }

        static func == (left: Self, right: Self) -> Bool {
            left.boundary == right.boundary && left.member.number == right.member.number
        }
    }

    private final class List {
        let word: UInt64
        var entries: [(member: Member, bits: UInt64)] = []

        init(word: UInt64) { self.word = word }

        /// Clears all other bits of an entry, and replaces it with the last one if none is left.
        func keep(_ bits: UInt64, at position: Int) {
            entries[position].bits &= bits
            guard entries[position].bits == 0 else { return }
            entries.swapAt(position, entries.count - 1)
            entries.removeLast()
        }
    }

    /// The consumers, by their number.
    private var members: [UInt64: Member] = [:]
    private var marks = Heap<Mark>()
    /// The lists, by their word.
    private var lists: [UInt64: List] = [:]
    /// All lists, in the order in which they are next checked for entries that are out of date.
    private var rotation = RingBuffer<List>()
    /// The number of entries that may be checked, which grows with each new entry.
    private var credit = 0

    /// Adds a consumer that is new, or has new filters.
    func add(_ consumer: ConsumerRunner) {
        let member = Member(consumer)
        members[consumer.number] = member
        move(member, to: .zero)
    }

    func remove(_ consumer: ConsumerRunner) {
        guard let member = members.removeValue(forKey: consumer.number) else { return }
        (member.consumer, member.boundary) = (nil, Sequence(.max))
    }

    /// Records that a consumer may need new messages from `start` on.
    func didGain(_ consumer: ConsumerRunner, from start: Sequence) {
        guard let member = members[consumer.number], start < member.boundary else { return }
        move(member, to: start)
    }

    /// Frees the lists, because the topic has no messages.
    func clearLists() {
        if !lists.isEmpty { (lists, rotation, credit) = ([:], RingBuffer(), 0) }
    }

    /// Looks for a consumer that needs an applied message, and subtracts its cost from `steps`.
    func ask(about sequence: Sequence, steps: inout Int) -> Answer {
        if let list = lists[sequence.word], let answer = ask(list, about: sequence, &steps) {
            return answer
        }
        while let mark = marks.first, mark.boundary <= sequence {
            steps -= 1
            if !mark.isStale, let consumer = mark.member.consumer {
                let end = consumer.neededEnd(from: sequence)
                if end > sequence { return .needed(by: consumer, end: end) }
                marks.popFirst()
                advance(mark.member, consumer, past: sequence, &steps)
            } else {
                marks.popFirst()
            }
            if steps <= 0 { return .unknown }
        }
        return .unneeded
    }

    /// Asks the consumers in a list, and returns `nil` if none of them needs the message.
    private func ask(_ list: List, about sequence: Sequence, _ steps: inout Int) -> Answer? {
        var position = list.entries.count
        defer { steps -= (list.entries.count - position) / 32 }
        while position > 0 {
            position -= 1
            guard list.entries[position].bits & sequence.bit != 0 else { continue }
            steps -= 1
            if let consumer = list.entries[position].member.consumer,
                case let end = consumer.neededEnd(from: sequence), end > sequence
            {
                return .needed(by: consumer, end: end)
            }
            list.keep(~sequence.bit, at: position)
            if steps <= 0 { return .unknown }
        }
        return nil
    }

    /// Lists the messages of a consumer up to the end of the word with `sequence`.
    private func advance(
        _ member: Member,
        _ consumer: ConsumerRunner,
        past sequence: Sequence,
        _ steps: inout Int
    ) {
        var next = consumer.firstHeld(from: member.boundary)
        while let first = next, first.word <= sequence.word {
            let bits = consumer.heldBits(inWord: first.word) & first.bitsOnward(inWord: first.word)
            steps -= 4 + append(member, bits, inWord: first.word)
            next = consumer.firstHeld(from: Sequence(word: first.word + 1))
            if steps <= 0 { break }
        }
        steps -= 2
        let needsAllFrom = max(consumer.needsAllFrom ?? Sequence(.max), sequence.next)
        move(member, to: min(next ?? needsAllFrom, needsAllFrom))
    }

    private func move(_ member: Member, to boundary: Sequence) {
        member.boundary = boundary
        guard boundary < Sequence(.max) else { return }
        marks.insert(Mark(boundary: boundary, member: member))
        guard marks.count > 2 * members.count + 64 else { return }
        var seen: Set<UInt64> = []
        marks.removeAll { $0.isStale || !seen.insert($0.member.number).inserted }
    }

    /// Adds an entry, checks some old ones, and returns the number of those.
    ///
    /// Nobody asks about a message that a limit has deleted, so only this check frees its entries.
    private func append(_ member: Member, _ bits: UInt64, inWord word: UInt64) -> Int {
        var checked = 0
        credit += 2
        while credit > 0, let old = rotation.popFirst() {
            checked += old.entries.count
            credit -= max(1, old.entries.count)
            for position in old.entries.indices.reversed() {
                let held = old.entries[position].member.consumer?.heldBits(inWord: old.word)
                old.keep(held ?? 0, at: position)
            }
            if old.entries.isEmpty { lists[old.word] = nil } else { rotation.append(old) }
        }
        credit = min(credit, 0)
        let list = lists[word] ?? List(word: word)
        if lists.updateValue(list, forKey: word) == nil { rotation.append(list) }
        list.entries.append((member, bits))
        return checked
    }

    // MARK: Invariants

    var checkSize: Int { marks.count + lists.count }

    /// Checks that a question can reach each running consumer, and that each list is rotated.
    func checkConsistency(with running: [ConsumerRunner]) {
        let numbers = Set(running.map(\.number))
        checkCount("consumers with interest", kept: Set(members.keys), found: numbers)
        let marked = Set(marks.unordered.filter { !$0.isStale }.map(\.member.number))
        let bounded = Set(members.values.filter { $0.boundary < Sequence(.max) }.map(\.number))
        checkCount("consumers with a boundary", kept: marked, found: bounded)
        let rotated = Set((0..<rotation.count).map { rotation[$0].word })
        checkCount("words with a list", kept: rotated, found: Set(lists.keys))
        checkCount("lists in the rotation", kept: rotation.count, found: lists.count)
    }
}
