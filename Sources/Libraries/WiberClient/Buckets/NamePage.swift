/// One page of the keys or objects of a bucket.
package struct NamePage<Entry> {
    /// The entries on the page.
    package private(set) var entries: [Entry] = []
    /// The number of entries on all pages.
    package let total: Int

    /// Looks up the sorted names at the positions `range`, and skips those that are gone by then.
    init(
        names: [String],
        range: Range<Int>,
        lookUp: (String) async throws -> Entry?
    ) async rethrows {
        total = names.count
        for name in names[range.clamped(to: names.indices)] {
            if let entry = try await lookUp(name) { entries.append(entry) }
        }
    }
}
