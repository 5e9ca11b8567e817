/// Up to three lines of small numbers, each of which stands in at most one line.
///
/// Joining and leaving take constant time.
struct WaitingLines {
    /// The neighbors of a member in its circular line.
    private struct Link {
        var previous: Int32 = 0
        var next: Int32 = 0
        /// -1 unless the member stands in a line.
        var line: Int8 = -1
    }

    private var links: [Link] = []
    private var fronts = SIMD4<Int32>(repeating: -1)
    /// The lines that have a member, as one bit each.
    private(set) var occupied: UInt8 = 0

    var isEmpty: Bool { occupied == 0 }
    var memoryBytes: Int { CapacityEstimate().slots(for: links.count) * MemoryLayout<Link>.stride }

    func first(inLine line: Int = 0) -> Int? { fronts[line] < 0 ? nil : Int(fronts[line]) }

    func contains(_ member: Int) -> Bool { member < links.count && links[member].line >= 0 }

    /// Returns the members of a line, from its front.
    func members(ofLine line: Int) -> [Int] {
        guard let front = first(inLine: line) else { return [] }
        var members = [front]
        while case let next = Int(links[members[members.count - 1]].next), next != front {
            members.append(next)
        }
        return members
    }

    /// Puts a member at the end of a line, unless it already stands in that line.
    mutating func add(_ member: Int, toLine line: Int = 0) {
        while links.count <= member { links.append(Link()) }
        guard links[member].line != line else { return }
        remove(member)
        let (own, front) = (Int32(member), fronts[line])
        let last = front < 0 ? own : links[Int(front)].previous
        links[member] = Link(previous: last, next: front < 0 ? own : front, line: Int8(line))
        links[Int(last)].next = own
        if front < 0 { fronts[line] = own } else { links[Int(front)].previous = own }
        occupied |= 1 << line
    }

    /// Lets a member go first, if it stands in a line.
    mutating func moveToFront(_ member: Int) {
        guard contains(member) else { return }
        let line = Int(links[member].line)
        remove(member)
        add(member, toLine: line)
        fronts[line] = Int32(member)
    }

    mutating func remove(_ member: Int) {
        guard contains(member) else { return }
        let (link, line) = (links[member], Int(links[member].line))
        links[member].line = -1
        links[Int(link.previous)].next = link.next
        links[Int(link.next)].previous = link.previous
        guard fronts[line] == member else { return }
        fronts[line] = link.next == member ? -1 : link.next
        if link.next == member { occupied &= ~(1 << line) }
    }
}
