/// A read of the shard whose work grows with its topics or clients, divided into short steps.
///
/// The shard may take turns between two steps, so the result is not a snapshot of one moment. A
/// scan must stay on the shard's thread, and can run only once.
public struct Scan<Value> {
    /// The number of elements that one step visits.
    private static var stepLength: Int { 32 }

    /// Does the next step, and returns the result after the last one.
    public let step: () -> Value?

    /// Does all remaining steps at once.
    public func complete() -> Value {
        while true {
            if let value = step() { return value }
        }
    }

    /// Converts the result, which must take little time.
    package func map<Next>(_ convert: @escaping (Value) -> Next) -> Scan<Next> {
        Scan<Next> { step().map(convert) }
    }

    /// Continues with a scan that needs the result of this one.
    package func then<Next>(_ begin: @escaping (Value) -> Scan<Next>) -> Scan<Next> {
        var next: Scan<Next>?
        return Scan<Next> {
            if let next { return next.step() }
            next = step().map(begin)
            return nil
        }
    }
}

extension Scan {
    /// Creates a scan that adds each element to a result.
    package init<Elements: Swift.Sequence>(
        _ elements: Elements,
        into initial: Value,
        _ add: @escaping (inout Value, Elements.Element) -> Void
    ) {
        var rest = elements.makeIterator()
        var value = initial
        step = {
            for _ in 0..<Self.stepLength {
                guard let element = rest.next() else { return value }
                add(&value, element)
            }
            return nil
        }
    }

    /// Sorts the result, and keeps the elements of one page.
    package func page<Element>(
        offset: Int,
        limit: Int,
        by isBefore: @escaping (Element, Element) -> Bool
    ) -> Scan<(elements: [Element], total: Int)> where Value == [Element] {
        then { all in
            var sort = MergeSort(count: all.count)
            let order = Scan<[Int]> {
                sort.advance(by: 16 * Self.stepLength) { isBefore(all[$0], all[$1]) }
            }
            return order.then { order in
                let page = order.dropFirst(max(0, offset)).prefix(max(0, limit))
                return Scan<[Element]>(page, into: []) { $0.append(all[$1]) }
            }.map { (elements: $0, total: all.count) }
        }
    }
}

/// A bottom-up merge sort of positions, which can pause after any comparison.
private struct MergeSort {
    private var source: [Int]
    private var merged: [Int] = []
    /// The length of the sorted runs in `source`.
    private var width = 1
    /// The remaining parts of the two runs that are being merged.
    private var left = 0..<0
    private var right = 0..<0

    init(count: Int) { source = Array(0..<count) }

    /// Makes at most `moves` comparisons, and returns the positions once they are sorted.
    mutating func advance(by moves: Int, _ isBefore: (Int, Int) -> Bool) -> [Int]? {
        for _ in 0..<moves {
            guard width < source.count else { return source }
            if left.isEmpty, right.isEmpty {
                left = merged.count..<min(merged.count + width, source.count)
                right = left.upperBound..<min(left.upperBound + width, source.count)
            }
            let takesRight =
                left.isEmpty
                || !right.isEmpty && isBefore(source[right.lowerBound], source[left.lowerBound])
            let position = takesRight ? right.removeFirst() : left.removeFirst()
            merged.append(source[position])
            guard merged.count == source.count else { continue }
            source = merged
            merged = []
            width *= 2
        }
        return nil
    }
}
