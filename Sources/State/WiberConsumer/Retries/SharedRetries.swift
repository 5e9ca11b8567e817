/// The leader's large tables of waiting retries, as they are after one state entry.
///
/// Once the leader has applied that entry, its ``ConsumerState`` takes their pages in place of its
/// own. Only the pages that have changed since then take memory twice.
public struct SharedRetries: Sendable {
    /// The number of entries from which the saved memory is worth copying each changed page.
    static let countMin = 16_384

    private(set) var tables: [(id: UInt64, pages: RetryTable.Pages)] = []

    /// Creates an empty list.
    public init() {}

    /// Whether there is no table to share.
    public var isEmpty: Bool { tables.isEmpty }

    mutating func add(_ table: RetryTable, id: UInt64) {
        if table.count >= Self.countMin { tables.append((id, table.sharedPages)) }
    }
}
