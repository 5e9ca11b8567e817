/// The order of a bucket's keys or objects across their pages.
package struct PageOrder: Sendable {
    /// The property to sort by.
    ///
    /// All but `name` need a read of each entry.
    package enum Key: String, CaseIterable, Sendable {
        case name, time, size
        /// The start of a key's value, or an object's digest.
        case content
    }

    /// The value of an entry's property: a number, or a text.
    struct Rank {
        var number: UInt64 = 0
        var text: [UInt8] = []
    }

    /// The most bytes that are read to sort a bucket.
    static let readMax = 256 << 20

    let key: Key
    private let isDescending: Bool

    /// Entries that are equal in `key` are in the ascending order of their names.
    package init(_ key: Key = .name, isDescending: Bool = false) {
        self.key = key
        self.isDescending = isDescending
    }

    /// Returns the subjects of `entries` in this order; `ranks` is indexed by subject.
    func subjects(of entries: [(name: [UInt8], subject: String)], ranks: [String: Rank]) -> [String]
    {
        entries.map { entry in
            let rank = key == .name ? Rank(text: entry.name) : ranks[entry.subject] ?? Rank()
            return (
                number: rank.number, text: Self.natural(rank.text), name: entry.name,
                subject: entry.subject
            )
        }
        .sorted { a, b in
            if a.number != b.number { return (a.number < b.number) != isDescending }
            if a.text != b.text { return a.text.lexicographicallyPrecedes(b.text) != isDescending }
            return a.name.lexicographicallyPrecedes(b.name)
        }
        .map(\.subject)
    }

    /// Returns bytes whose order is the natural order of the texts, in which `a2` precedes `a10`.
    ///
    /// Each number loses its leading zeros, and gets a `0` and its length as a prefix.
    private static func natural(_ text: [UInt8]) -> [UInt8] {
        let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
        var (bytes, rest) = ([UInt8](), text[...])
        while !rest.isEmpty {
            let letters = rest.prefix { !digits.contains($0) }
            let run = rest.dropFirst(letters.count).prefix(while: digits.contains)
            let number = run.drop { $0 == digits.lowerBound }
            bytes += letters
            if !run.isEmpty { bytes += [digits.lowerBound, UInt8(clamping: number.count)] }
            bytes += number
            rest = rest.dropFirst(letters.count + run.count)
        }
        return bytes
    }
}
