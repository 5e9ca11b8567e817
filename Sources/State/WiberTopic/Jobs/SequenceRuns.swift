public import WiberBase

/// A sorted set of messages that knows their total size, in 16 bytes for each run of them.
///
/// A run has consecutive messages of one size. Copies of the set share their pages.
public struct SequenceRuns: Sendable {
    private struct Run {
        var start: UInt64
        var count: UInt32
        /// The size of each message, in bytes.
        var length: UInt32

        var end: UInt64 { start + UInt64(count) }

        func overlap(_ range: Range<UInt64>) -> UInt64 {
            let common = range.clamped(to: start..<end)
            return common.upperBound - common.lowerBound
        }
    }

    /// Between 1 and ``runsMax`` runs.
    private struct Page {
        var runs: [Run]
        /// The number of their messages.
        var count: UInt64

        var start: UInt64 { runs[0].start }
        var end: UInt64 { runs[runs.count - 1].end }

        init(_ runs: [Run]) {
            self.runs = runs
            count = runs.reduce(0) { $0 + UInt64($1.count) }
        }

        /// The position of the first run that ends after `value`.
        func position(of value: UInt64) -> Int { runs.partitionPoint { $0.end <= value } }
    }

    private static let runsMax = 512

    private var pages: [Page] = []
    private var runCount = 0
    /// The number of messages.
    public private(set) var count: UInt64 = 0
    /// The total size of the messages, in bytes.
    public private(set) var bytes: UInt64 = 0

    init() {}

    /// The approximate memory in use, and an upper bound of the encoding, in bytes.
    var byteCount: Int { 16 * runCount + 64 * pages.count }

    /// Returns whether the set has a message.
    public func contains(_ sequence: Sequence) -> Bool { first(from: sequence) == sequence }

    /// Returns the first message from `start` on.
    public func first(from start: Sequence) -> Sequence? {
        run(from: start.rawValue).map { Sequence(max($0.start, start.rawValue)) }
    }

    /// Returns the size of a message in bytes, or `nil` if the set lacks it.
    public func length(of sequence: Sequence) -> UInt32? {
        run(from: sequence.rawValue).flatMap { $0.start <= sequence.rawValue ? $0.length : nil }
    }

    /// Returns the first `limit` messages in a range.
    public func first(_ limit: Int, in range: Range<Sequence>) -> [Sequence] {
        var found: [Sequence] = []
        var next = range.lowerBound
        while found.count < limit, let sequence = first(from: next), sequence < range.upperBound {
            found.append(sequence)
            next = sequence.next
        }
        return found
    }

    /// Returns the last `limit` messages before `end`, newest first.
    public func last(_ limit: Int, before end: Sequence) -> [Sequence] {
        var found: [Sequence] = []
        for page in pages[..<pages.partitionPoint { $0.start < end.rawValue }].reversed() {
            let count: Int = page.runs.partitionPoint { $0.start < end.rawValue }
            for run in page.runs[..<count].reversed() {
                for value in (run.start..<min(run.end, end.rawValue)).reversed() {
                    guard found.count < limit else { return found }
                    found.append(Sequence(value))
                }
            }
        }
        return found
    }

    /// Returns the first sequence from `start` on that is not in the set.
    func firstAbsent(from start: Sequence) -> Sequence {
        var value = start.rawValue
        while let run = run(from: value), run.start <= value { value = run.end }
        return Sequence(value)
    }

    /// Returns the number of messages in `start..<end`.
    public func count(from start: Sequence, to end: Sequence) -> UInt64 {
        guard start < end else { return 0 }
        let range = start.rawValue..<end.rawValue
        var found: UInt64 = 0
        for page in pages[position(of: range.lowerBound)...] {
            guard page.start < range.upperBound else { break }
            if range.lowerBound <= page.start, page.end <= range.upperBound {
                found += page.count
                continue
            }
            for run in page.runs[page.position(of: range.lowerBound)...] {
                found += run.overlap(range)
            }
        }
        return found
    }

    // MARK: Changes

    /// Adds a message of `length` bytes, unless the set has it.
    mutating func insert(_ sequence: Sequence, length: UInt32) {
        guard !contains(sequence) else { return }
        insert(Run(start: sequence.rawValue, count: 1, length: length))
    }

    /// Removes the messages in a range.
    mutating func remove(_ sequences: Range<Sequence>) {
        let range = sequences.lowerBound.rawValue..<sequences.upperBound.rawValue
        while !range.isEmpty, let first = run(from: range.lowerBound),
            first.start < range.upperBound
        {
            remove(range, fromPage: position(of: range.lowerBound))
        }
    }

    /// - Precondition: The set has none of the run's messages.
    private mutating func insert(_ new: Run) {
        count += UInt64(new.count)
        bytes &+= UInt64(new.count) * UInt64(new.length)
        let number = min(position(of: new.start), pages.count - 1)
        guard number >= 0 else {
            runCount += 1
            return pages.append(Page([new]))
        }
        let index = pages[number].position(of: new.start)
        pages[number].count += UInt64(new.count)
        if index > 0, case let before = pages[number].runs[index - 1], before.end == new.start,
            before.length == new.length, before.count <= UInt32.max - new.count
        {
            pages[number].runs[index - 1].count += new.count
            return
        }
        runCount += 1
        pages[number].runs.insert(new, at: index)
        splitIfFull(number)
    }

    /// - Precondition: The page has a message in the range.
    private mutating func remove(_ range: Range<UInt64>, fromPage number: Int) {
        let lower = pages[number].position(of: range.lowerBound)
        let upper = pages[number].runs.partitionPoint { $0.start < range.upperBound }
        for index in lower..<upper {
            let run = pages[number].runs[index]
            count -= run.overlap(range)
            bytes &-= run.overlap(range) * UInt64(run.length)
            pages[number].count -= run.overlap(range)
        }
        var rest: [Run] = []
        if case var head = pages[number].runs[lower], head.start < range.lowerBound {
            head.count = UInt32(range.lowerBound - head.start)
            rest.append(head)
        }
        if case var tail = pages[number].runs[upper - 1], tail.end > range.upperBound {
            tail.count = UInt32(tail.end - range.upperBound)
            tail.start = range.upperBound
            rest.append(tail)
        }
        runCount += rest.count - (upper - lower)
        pages[number].runs.replaceSubrange(lower..<upper, with: rest)
        if pages[number].runs.isEmpty {
            pages.remove(at: number)
        } else {
            splitIfFull(number)
            joinIfSmall(number)
        }
    }

    private mutating func splitIfFull(_ number: Int) {
        let runs = pages[number].runs
        guard runs.count > Self.runsMax else { return }
        let halves = [runs[..<(runs.count / 2)], runs[(runs.count / 2)...]]
        pages.replaceSubrange(number...number, with: halves.map { Page(Array($0)) })
    }

    /// Keeps pages from which most runs are gone from holding their memory.
    private mutating func joinIfSmall(_ number: Int) {
        guard number > 0, pages[number - 1].runs.count + pages[number].runs.count < Self.runsMax / 2
        else { return }
        pages[number - 1] = Page(Array([pages[number - 1].runs, pages[number].runs].joined()))
        pages.remove(at: number)
    }

    // MARK: Searching

    /// The position of the first page that ends after `value`.
    private func position(of value: UInt64) -> Int {
        guard value < pages.last?.end ?? 0 else { return pages.count }
        return pages.partitionPoint { $0.end <= value }
    }

    /// The first run that ends after `value`.
    private func run(from value: UInt64) -> Run? {
        let number = position(of: value)
        return number < pages.count ? pages[number].runs[pages[number].position(of: value)] : nil
    }
}

/// The encoding in a ``TopicCheckpoint``.
extension SequenceRuns {
    init(from reader: inout ByteReader) throws(CodecError) {
        self.init()
        for _ in 0..<(try reader.integer(UInt32.self)) {
            let start = try reader.sequence().rawValue
            let run = Run(start: start, count: try reader.integer(), length: try reader.integer())
            guard run.count > 0, start >= pages.last?.end ?? 0 else {
                throw .invalid(field: "run", value: start)
            }
            insert(run)
        }
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(UInt32(runCount))
        for run in pages.lazy.flatMap(\.runs) {
            bytes.appendInteger(run.start)
            bytes.appendInteger(run.count)
            bytes.appendInteger(run.length)
        }
    }
}
