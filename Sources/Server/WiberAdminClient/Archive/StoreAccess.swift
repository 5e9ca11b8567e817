import Foundation
package import WiberBackup
package import WiberBase

/// A directory or a bucket with an archive or a backup, as a command uses it.
package struct StoreAccess: Sendable {
    /// The number of requests that run ahead of their reader.
    private static let readAhead = 6

    /// The path or the URL.
    package let location: String
    let store: any ArchiveStore
    /// The key for new objects.
    let key: ArchiveKeyID

    package init(_ store: any ArchiveStore, key: ArchiveKeyID, at location: String) {
        (self.store, self.key, self.location) = (store, key, location)
    }

    /// Runs blocking calls of the store on a thread of their own.
    func run<Value: Sendable>(
        _ work: @escaping @Sendable (any ArchiveStore) throws -> Value
    ) async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in
            Thread.detachNewThread { continuation.resume(with: Result { try work(store) }) }
        }
    }

    /// Runs `work` for a few items at a time, and visits the results in the order of the items.
    func forEach<Item: Sendable, Value: Sendable>(
        of items: [Item],
        _ work: @escaping @Sendable (any ArchiveStore, Item) throws -> Value,
        visit: (Value) async throws -> Void
    ) async throws {
        var rest = items[...]
        var running: [Task<Value, any Error>] = []
        while true {
            while running.count < Self.readAhead, let item = rest.popFirst() {
                running.append(Task { try await run { try work($0, item) } })
            }
            guard !running.isEmpty else { return }
            try await visit(try await running.removeFirst().value)
        }
    }

    /// Visits the chunks of the pages of an object that `isWanted` selects, in order.
    func forEachChunk(
        of object: ArchivedRange,
        in folder: String,
        pages isWanted: (ArchiveIndex.Page) -> Bool,
        visit: (Chunk) async throws -> Void
    ) async throws {
        let index = try await run { try $0.index(of: object, in: folder) }
        try await forEach(
            of: index.pages.filter(isWanted),
            { try $0.chunks(of: $1, in: object.name, folder) },
            visit: { chunks in
                for chunk in chunks { try await visit(chunk) }
            }
        )
    }
}
