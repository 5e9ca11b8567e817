import Synchronization

/// The number of requests for each monitoring page.
package final class RequestCounts: Sendable {
    private let counts = Mutex<[String: UInt64]>([:])

    package init() {}

    /// Counts a request.
    ///
    /// Pass only existing pages, so that clients cannot grow the table.
    func count(_ path: String) { counts.withLock { $0[path, default: 0] &+= 1 } }

    var all: [(path: String, count: UInt64)] {
        counts.withLock { $0.map { (path: $0.key, count: $0.value) } }.sorted { $0.path < $1.path }
    }
}
