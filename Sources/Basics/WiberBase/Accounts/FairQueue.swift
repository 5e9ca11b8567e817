/// A queue in which accounts take turns, and the elements of each account keep their order.
@usableFromInline
package final class FairQueue<Element> {
    @usableFromInline final class Line {
        @usableFromInline let account: AccountName
        @usableFromInline var elements = RingBuffer<Element>()

        @usableFromInline init(_ account: AccountName) { self.account = account }
    }

    /// The number of elements of all accounts.
    @inlinable package var count: Int { length }
    @usableFromInline var length = 0
    @usableFromInline let global = Line(.global)
    @usableFromInline var others: [AccountName: Line] = [:]
    /// The lines that have elements, next first.
    @usableFromInline var order = RingBuffer<Line>()

    package init() {}

    @inlinable package var isEmpty: Bool { count == 0 }

    /// Adds an element behind the others of its account.
    @inlinable
    package func append(_ element: Element, for account: AccountName) {
        let line = account.isGlobal ? global : others[account] ?? Line(account)
        if line.elements.isEmpty {
            if line !== global { others[account] = line }
            order.append(line)
        }
        line.elements.append(element)
        length += 1
    }

    /// Removes the oldest element of the next account, and skips accounts whose oldest is not ready.
    @inlinable
    package func popFirst(where isReady: (Element) -> Bool = { _ in true }) -> Element? {
        for _ in 0..<order.count {
            guard let line = order.popFirst(), let element = line.elements.first else { break }
            guard isReady(element) else {
                order.append(line)
                continue
            }
            _ = line.elements.popFirst()
            length -= 1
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
