/// A queue in which the parties take turns, and each party's elements keep their order.
struct PartyQueue<Element> {
    private var elements: [Party: [Element]] = [:]
    private var turns: [Party] = []

    var isEmpty: Bool { turns.isEmpty }

    mutating func append(_ element: Element, for party: Party) {
        if elements[party] == nil { turns.append(party) }
        elements[party, default: []].append(element)
    }

    mutating func popFirst() -> Element? {
        guard !turns.isEmpty else { return nil }
        let party = turns.removeFirst()
        let element = elements[party]?.removeFirst()
        if elements[party]?.isEmpty == true { elements[party] = nil } else { turns.append(party) }
        return element
    }
}
