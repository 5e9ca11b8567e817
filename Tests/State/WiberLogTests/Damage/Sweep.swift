import Foundation

/// Damages a file in every possible way, one at a time, and counts the outcomes.
struct Sweep {
    /// Whether to test every zero byte too, with a 64 KiB write-ahead log.
    ///
    /// This takes minutes in a release build.
    static let isFull = ProcessInfo.processInfo.environment["WIBER_SOAK"] != nil
    private static let isShowing = ProcessInfo.processInfo.environment["WIBER_SHOW"] != nil
    /// In a sampled run, the distance between the zero bytes and the lengths that are tested.
    private static let stride = 64

    let fixture: Fixture
    /// Whether a sampled run tests only one bit of each byte, and every eighth length.
    private let isThin: Bool
    private(set) var counts: [Outcome: Int] = [:]
    /// Descriptions of the first few outcomes that were not allowed.
    private(set) var failures: [String] = []

    init(_ fixture: Fixture, isThin: Bool = false) {
        self.fixture = fixture
        self.isThin = isThin && !Self.isFull
    }

    /// Flips each bit in `range`, but only some bits of zero bytes if `sample` is set.
    ///
    /// `allowed` gives the allowed outcomes for each byte offset.
    mutating func flip(
        _ path: String,
        in range: Range<Int>,
        sample: Bool = !isFull,
        allowed: (Int) -> Set<Outcome>
    ) {
        guard var bytes = fixture.files[path] else { return failures.append("\(path) is missing") }
        for byte in range {
            let isSampled = sample && bytes[byte] == 0
            let allowed = allowed(byte)
            let bits = isThin ? byte % 8..<byte % 8 + 1 : 0..<8
            for bit in isSampled ? Self.bits(byte) : bits {
                bytes[byte] ^= 1 << UInt8(bit)
                note(fixture.outcome(path, bytes), allowed, "\(path): bit \(bit) of byte \(byte)")
                bytes[byte] ^= 1 << UInt8(bit)
            }
        }
    }

    /// Flips each bit of a file.
    mutating func flip(_ path: String, allowed: (Int) -> Set<Outcome>) {
        flip(path, in: 0..<(fixture.files[path]?.count ?? 0), allowed: allowed)
    }

    /// Simulates misdirected writes by copying each nonzero sector over each other sector.
    mutating func misplace(_ path: String, allowed: (Int) -> Set<Outcome>) {
        guard let original = fixture.files[path] else {
            return failures.append("\(path) is missing")
        }
        let starts = Swift.stride(from: 0, to: original.count, by: 512)
        let sectors = starts.map { $0..<min($0 + 512, original.count) }
        for from in sectors where original[from].contains(where: { $0 != 0 }) {
            for to in sectors where to.count == from.count && original[to] != original[from] {
                var bytes = original
                bytes.replaceSubrange(to, with: original[from])
                let what = "\(path): bytes \(from) at \(to.lowerBound)"
                note(fixture.outcome(path, bytes), allowed(to.lowerBound), what)
            }
        }
    }

    /// Truncates a file to each length.
    mutating func truncate(_ path: String, allowed: (Int) -> Set<Outcome>) {
        guard let bytes = fixture.files[path] else { return failures.append("\(path) is missing") }
        for count in bytes.indices
        where Self.isFull || count % Self.stride == 0
            || bytes[count] != 0 && (!isThin || count % 8 == 0)
        {
            let outcome = fixture.outcome(path, Array(bytes[..<count]))
            note(outcome, allowed(count), "\(path): cut at \(count)")
        }
    }

    /// Selects one bit in every ``stride`` bytes.
    private static func bits(_ byte: Int) -> Range<Int> {
        let bit = byte / stride % 8
        return byte % stride == 0 ? bit..<bit + 1 : 0..<0
    }

    private mutating func note(_ outcome: Outcome, _ allowed: Set<Outcome>, _ what: String) {
        counts[outcome, default: 0] += 1
        guard !allowed.contains(outcome), failures.count < 8 else { return }
        failures.append("\(what): \(outcome)")
    }

    /// Prints the counts that the documentation quotes.
    func show(_ what: String) {
        guard Self.isShowing else { return }
        print(what, counts.map { "\($0.key): \($0.value)" }.sorted().joined(separator: ", "))
    }
}
