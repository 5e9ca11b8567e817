import WiberBase

/// The lines in which keys wait for their turns, and in which a busy key lets the others pass
/// (docs/design/consumers.md#sharing-the-workers).
///
/// A key is busy if it has more running messages for its weight than the others in its line have
/// together for theirs, counting the next message as theirs. A busy key steps aside when it reaches
/// the front, and goes first once it is no longer busy. It steps aside at most once for each time
/// that it joins, so a turn takes amortized O(log keys).
struct FairLines {
    /// The running messages and the weight of a key.
    struct Load: Equatable {
        var running: UInt32 = 0
        /// At least 1.
        var weight: UInt8 = 1
    }

    private struct Member {
        /// The number of the member's ``Aside``; 0 unless it has stepped aside.
        var ticket: UInt64 = 0
        var load = Load()
        /// -1 unless the member stands in a line or beside it.
        var line: Int8 = -1
    }

    /// A member that has stepped aside, ordered by its running messages for its weight.
    private struct Aside: Comparable {
        let ticket: UInt64
        let load: Load
        let member: Int

        static func < (left: Self, right: Self) -> Bool {
            let own = UInt64(left.load.running) * UInt64(right.load.weight)
            let other = UInt64(right.load.running) * UInt64(left.load.weight)
            return (own, left.ticket) < (other, right.ticket)
        }
    }

    private struct Line {
        /// The sums over the members that stand in the line, without those beside it.
        var running: UInt64 = 0
        var weight: UInt64 = 0
        /// The members beside the line, and outdated entries, of which none is the first.
        var aside = Heap<Aside>()
        var asideCount = 0

        /// The result is the same whether or not the sums include the load.
        func isBusy(_ load: Load) -> Bool {
            UInt64(load.running) * weight >= UInt64(load.weight) * (running + 1)
        }
    }

    private var standing = WaitingLines()
    private var members: [Member] = []
    private var lines = [Line](repeating: Line(), count: MessagePriority.allCases.count)
    private var lastTicket: UInt64 = 0
    /// The lines that have a member beside them, as one bit each.
    private var linesWithAside: UInt8 = 0

    /// The lines that have a member, as one bit each.
    var occupied: UInt8 { standing.occupied | linesWithAside }
    var isEmpty: Bool { occupied == 0 }

    var memoryBytes: Int {
        let asideCount = lines.reduce(0) { $0 + $1.aside.count }
        return standing.memoryBytes + asideCount * MemoryLayout<Aside>.stride
            + CapacityEstimate().slots(for: members.count) * MemoryLayout<Member>.stride
    }

    /// Returns the member whose turn it is, which may be busy until ``passOverBusyMembers()``.
    func first(inLine line: Int) -> Int? {
        guard let aside = lines[line].aside.first, !lines[line].isBusy(aside.load) else {
            return standing.first(inLine: line)
        }
        return aside.member
    }

    func contains(_ member: Int) -> Bool { member < members.count && members[member].line >= 0 }

    /// Returns the members that stand in a line, from its front.
    func members(ofLine line: Int) -> [Int] { standing.members(ofLine: line) }

    /// Lets the busy members at the front of each line step aside.
    mutating func passOverBusyMembers() {
        for line in lines.indices {
            while let front = standing.first(inLine: line), lines[line].isBusy(members[front].load)
            {
                remove(front)
                putAside(front, line)
            }
        }
    }

    /// Puts a member at the end of a line, or only changes its load if it is in that line.
    mutating func add(_ member: Int, toLine line: Int, _ load: Load) {
        while members.count <= member { members.append(Member()) }
        let old = members[member]
        guard old.line != line || old.load != load else { return }
        if old.line == line, old.ticket == 0 {
            lines[line].running =
                lines[line].running + UInt64(load.running) - UInt64(old.load.running)
            lines[line].weight = lines[line].weight + UInt64(load.weight) - UInt64(old.load.weight)
            members[member].load = load
            return
        }
        remove(member)
        members[member].load = load
        if old.line == line { putAside(member, line) } else { append(member, line) }
    }

    /// Puts a member at the front of its line, if it has one.
    mutating func moveToFront(_ member: Int) {
        moveToEnd(member)
        standing.moveToFront(member)
    }

    /// Puts a member at the end of its line, if it has one.
    mutating func moveToEnd(_ member: Int) {
        guard contains(member) else { return }
        let line = Int(members[member].line)
        remove(member)
        append(member, line)
    }

    mutating func remove(_ member: Int) {
        guard contains(member) else { return }
        let (old, line) = (members[member], Int(members[member].line))
        members[member] = Member(load: old.load)
        guard old.ticket == 0 else { return didRemoveAside(line) }
        standing.remove(member)
        lines[line].running -= UInt64(old.load.running)
        lines[line].weight -= UInt64(old.load.weight)
    }

    private mutating func append(_ member: Int, _ line: Int) {
        members[member].line = Int8(line)
        standing.add(member, toLine: line)
        lines[line].running += UInt64(members[member].load.running)
        lines[line].weight += UInt64(members[member].load.weight)
    }

    private mutating func putAside(_ member: Int, _ line: Int) {
        lastTicket += 1
        let load = members[member].load
        members[member] = Member(ticket: lastTicket, load: load, line: Int8(line))
        lines[line].aside.insert(Aside(ticket: lastTicket, load: load, member: member))
        lines[line].asideCount += 1
        linesWithAside |= 1 << line
    }

    private mutating func didRemoveAside(_ line: Int) {
        lines[line].asideCount -= 1
        if lines[line].asideCount == 0 { linesWithAside &= ~(1 << line) }
        if lines[line].aside.count > 2 * lines[line].asideCount + 16 {
            lines[line].aside.removeAll { [members] in members[$0.member].ticket != $0.ticket }
        }
        while let first = lines[line].aside.first, members[first.member].ticket != first.ticket {
            lines[line].aside.popFirst()
        }
    }

    /// Checks the sums of the lines, and that each member has the load that `load` returns.
    func checkConsistency(load: (Int) -> Load) {
        for (index, line) in lines.enumerated() {
            let loads = members(ofLine: index).map { members[$0].load }
            let running = loads.reduce(UInt64(0)) { $0 + UInt64($1.running) }
            let weight = loads.reduce(UInt64(0)) { $0 + UInt64($1.weight) }
            let aside = line.aside.unordered.count { members[$0.member].ticket == $0.ticket }
            checkCount("running messages in a line", kept: line.running, found: running)
            checkCount("weights in a line", kept: line.weight, found: weight)
            checkCount("keys beside a line", kept: line.asideCount, found: aside)
        }
        for member in members.indices where contains(member) {
            invariant(members[member].load == load(member), "slot \(member) has an outdated load")
        }
    }
}
