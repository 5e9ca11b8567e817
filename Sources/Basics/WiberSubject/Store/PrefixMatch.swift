/// The patterns that match any one token after a prefix, such as that of a client's inboxes.
///
/// A value belongs to one ``SubjectTable``, which ignores it once the patterns have changed.
package struct PrefixMatch: Sendable {
    /// The longest prefix that is kept, in bytes, because every client can have one.
    private static let lengthMax = 256

    private var prefix: [UInt8] = []
    private var match = OnlyMatch()
    /// The version of the patterns for which the match holds; 0 for none.
    private var version: UInt64 = 0

    package init() {}

    func match(after prefix: UnsafeRawBufferPointer, version: UInt64) -> OnlyMatch? {
        version == self.version && prefix.isEqual(to: self.prefix) ? match : nil
    }

    mutating func keep(_ match: OnlyMatch, after prefix: UnsafeRawBufferPointer, version: UInt64) {
        guard prefix.count <= Self.lengthMax else { return }
        self.prefix.removeAll(keepingCapacity: true)
        self.prefix.append(contentsOf: prefix)
        (self.match, self.version) = (match, version)
    }
}
