/// The points of one series in one resolution.
///
/// Consecutive points that come from unchanged samples are stored once.
struct Tier {
    /// Points with the same values.
    private struct Span {
        let first: Int32
        let end: Int32
        /// The ticks of each point that have a sample.
        var ticks: Int32
    }

    /// An upper estimate of what two arrays cost apart from their elements.
    private static let arrayBytes = 128

    private let range: SeriesRange
    private var spans: [Span] = []
    /// For each span, the sums of its rates over the ticks of one point, and then its peaks.
    private var values: [Double] = []
    private var capacity = 0
    /// The memory that the tier has reserved.
    private(set) var bytes = 0
    /// The point after the last one that was dropped for lack of memory.
    private var lossEnd = Int.min

    init(_ range: SeriesRange) { self.range = range }

    /// Adds ticks that all have the values `row`, of which the first `rateCount` are rates.
    ///
    /// The tier grows only within `freeBytes`. Beyond that, it drops its oldest points.
    mutating func add(_ ticks: Range<Int>, _ row: [Double], rateCount: Int, freeBytes: inout Int) {
        expire(at: ticks.upperBound)
        let size = range.ticksPerPoint
        var tick = ticks.lowerBound
        while tick < ticks.upperBound {
            let point = tick / size
            let points = tick % size == 0 ? max(1, (ticks.upperBound - tick) / size) : 1
            let covered = min(ticks.upperBound, (point + 1) * size) - tick
            tick += points * covered
            if spans.last?.end != Int32(point + 1) {
                guard makeSpace(width: row.count, &freeBytes) else {
                    lossEnd = point + points
                    continue
                }
                spans.append(Span(first: Int32(point), end: Int32(point + points), ticks: 0))
                values += repeatElement(0, count: row.count)
            }
            spans[spans.count - 1].ticks += Int32(covered)
            for (column, value) in row.enumerated() {
                let index = values.count - row.count + column
                values[index] =
                    column < rateCount
                    ? values[index] + value * Double(covered) : max(values[index], value)
            }
        }
    }

    /// Drops the points that have left the range, and returns memory that is mostly unused.
    mutating func trim(at tick: Int, width: Int, freeBytes: inout Int) {
        expire(at: tick)
        guard capacity > 0, spans.count <= capacity / 4 else { return }
        freeBytes += bytes
        reserve(2 * spans.count, width: width)
        freeBytes -= bytes
    }

    /// Returns the recorded points among `wanted`, numbered from its start.
    func part(_ wanted: Range<Int>, width: Int) -> SeriesPart {
        var part = SeriesPart(isIncomplete: lossEnd > wanted.lowerBound)
        for (index, span) in spans.enumerated() {
            let points = (Int(span.first)..<Int(span.end)).clamped(to: wanted)
            guard !points.isEmpty else { continue }
            part.runs.append(
                SeriesPart.Run(
                    first: points.lowerBound - wanted.lowerBound,
                    count: points.count,
                    ticks: Int(span.ticks),
                    values: Array(values[index * width..<(index + 1) * width])
                )
            )
        }
        return part
    }

    /// A window ends slightly before the newest point, so it needs some more than the range has.
    private var pointsKept: Int { range.points + 2 }

    private mutating func expire(at tick: Int) {
        let oldest = tick / range.ticksPerPoint - pointsKept
        dropFirst(spans.firstIndex { $0.end > oldest } ?? spans.count)
    }

    private mutating func dropFirst(_ count: Int) {
        guard count > 0 else { return }
        values.removeFirst(count * values.count / spans.count)
        spans.removeFirst(count)
    }

    private mutating func makeSpace(width: Int, _ freeBytes: inout Int) -> Bool {
        guard spans.count == capacity else { return true }
        let larger = max(capacity + 1, min(2 * capacity, pointsKept + 1))
        let cost = Self.bytes(larger, width: width) - bytes
        if cost <= freeBytes {
            freeBytes -= cost
            reserve(larger, width: width)
        } else if let oldest = spans.first {
            lossEnd = Int(oldest.end)
            dropFirst(1)
        }
        return spans.count < capacity
    }

    private mutating func reserve(_ count: Int, width: Int) {
        func copy<Element>(_ old: [Element], capacity: Int) -> [Element] {
            var new: [Element] = []
            new.reserveCapacity(capacity)
            new += old
            return new
        }
        (spans, values) = (copy(spans, capacity: count), copy(values, capacity: count * width))
        (capacity, bytes) = (count, Self.bytes(count, width: width))
    }

    private static func bytes(_ count: Int, width: Int) -> Int {
        count == 0 ? 0 : arrayBytes + count * (MemoryLayout<Span>.stride + 8 * width)
    }
}
