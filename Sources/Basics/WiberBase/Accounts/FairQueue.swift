/// A queue in which accounts take turns, and the elements of each account keep their order.
package final class FairQueue<Element> {
    private final class Line {
        let account: AccountName
        var elements = RingBuffer<Element>()

        init(_ account: AccountName) { self.account = account }
    }

    /// The number of elements of all accounts.
    package private(set) var count = 0
    private let global = Line(.global)
    private var others: [AccountName: Line] = [:]
    /// The lines that have elements, next first.
    private var order = RingBuffer<Line>()

    package init() {}

    package var isEmpty: Bool { count == 0 }

    /// Adds an element behind the others of its account.
    package func append(_ element: Element, for account: AccountName) {
        let line = account.isGlobal ? global : others[account] ?? Line(account)
        if line.elements.isEmpty {
            if line !== global { others[account] = line }
            order.append(line)
        }
        line.elements.append(element)
        count += 1
    }

    /// Removes the oldest element of the next account, and skips accounts whose oldest is not ready.
    package func popFirst(where isReady: (Element) -> Bool = { _ in true }) -> Element? {
        for _ in 0..<order.count {
            guard let line = order.popFirst(), let element = line.elements.first else { break }
            guard isReady(element) else {
                order.append(line)
                continue
            }
            _ = line.elements.popFirst()
            count -= 1
            if !line.elements.isEmpty {
                order.append(line)
            } else if line !== global {
                others[line.account] = nil
            }
            return element
        }
        return nil
    }
}
