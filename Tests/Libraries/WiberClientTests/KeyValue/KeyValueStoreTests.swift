import Testing
import WiberClient

@Suite("Key-value stores")
struct KeyValueStoreTests {
    private struct Profile: Codable, Equatable {
        let name: String
    }

    @Test(arguments: ServerKind.allCases)
    func `buckets are created, listed, changed and deleted`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let jetStream = client.jetStream
            var settings = Bucket.Configuration(name: "b", history: 3, maxBytes: 400, replicas: 1)
            settings.maxValueSize = 300
            try await jetStream.createKeyValueStore(settings)
            let store = try await jetStream.createKeyValueStore(settings)
            try await jetStream.createObjectStore(.init(name: "files", maxAge: .seconds(30)))
            #expect(try await jetStream.buckets(.keyValue).map(\.configuration) == [settings])
            #expect(try await jetStream.buckets(.object).map(\.name) == ["files"])
            await expectError(.alreadyExists) {
                try await jetStream.createKeyValueStore(.init(name: "b"))
            }

            let value = Payload([UInt8](repeating: 0, count: 250))
            try await store.put("a", value)
            await expectError(.tooLarge) { try await store.put("c", "\(value)\(value)") }
            await expectError(.full) { try await store.put("c", value) }
            await expectError(.invalidArgument) { try await store.bucket.update { $0.name = "c" } }
            await expectError(.invalidArgument) { try await store.bucket.update { $0.history = 0 } }
            (settings.maxBytes, settings.maxAge) = (nil, .seconds(60))
            let status = try await store.bucket.update { [settings] in $0 = settings }
            #expect(status.configuration == settings)
            #expect(status.messages == 1 && status.lastRevision == 1)
            try await store.put("c", value)

            try await store.bucket.delete()
            await expectError(.bucketNotFound) { try await store.get("a") }
            await expectError(.bucketNotFound) { try await store.put("a", "1") }
            await expectError(.bucketNotFound) { try await store.keys() }
            await expectError(.invalidArgument) { try jetStream.keyValueStore("a.b") }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `keys keep their history until they are purged or compacted`(kind: ServerKind) async throws
    {
        try await withClient(kind) { client in
            let store = try await client.jetStream.createKeyValueStore(.init(name: "b", history: 5))
            #expect(try await store.get("a") == nil)
            #expect(try await store.history("a").isEmpty)
            #expect(try await store.create("a", "one") == 1)
            #expect(try await store.update("a", "two", revision: 1) == 2)
            await expectError(.alreadyExists) { try await store.create("a", "three") }
            await expectError(.conflict) { try await store.update("a", "three", revision: 1) }
            await expectError(.conflict) { try await store.delete("a", revision: 1) }
            #expect(try await store.delete("a", revision: 2) == 3)
            try await store.put("users.ada", .json(Profile(name: "Ada")))

            #expect(try await store.get("a") == nil)
            #expect(try await store.get("a", revision: 2)?.value == "two")
            #expect(try await store.get("a", revision: 4) == nil)
            #expect(try await store.get("users.ada")?.value.decode() == Profile(name: "Ada"))
            #expect(try await store.history("a").map(\.operation) == [.put, .put, .delete])
            #expect(try await store.keys() == ["users.ada"])
            #expect(try await store.keys(matching: "other.*") == [])
            #expect(try await store.entries().map(\.value) == [#"{"name":"Ada"}"#])
            #expect(try await store.entries(includesValues: false).map(\.size) == [14])
            await expectError(.invalidArgument) { try await store.purge("users.*") }
            await expectError(.invalidArgument) { try await store.keys(matching: ">.a") }
            await expectError(.tooLarge) {
                try await store.bucket.list("$KV.b.>", from: .all, sizeMax: 600) { _ in }
            }

            #expect(try await store.compact() == 1)
            #expect(try await store.history("a").map(\.revision) == [3])
            try await store.create("a", "again")
            try await store.purge("a")
            #expect(try await store.history("a").map(\.operation) == [.purge])
            try await store.compact(keepingMarkersFor: .zero)
            #expect(try await store.bucket.status().messages == 1)
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `one of several clients gets a lock, which expires`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let store = try await client.jetStream.createKeyValueStore(.init(name: "b"))
            let codes = await withTaskGroup(of: WiberError.Code?.self) { group in
                for _ in 0..<4 {
                    group.addTask {
                        do {
                            try await store.create("lock", "mine")
                            return nil
                        } catch {
                            return (error as? WiberError)?.code ?? .refused
                        }
                    }
                }
                return await group.reduce(into: []) { $0.append($1) }
            }
            #expect(codes.compactMap(\.self) == [.alreadyExists, .alreadyExists, .alreadyExists])
            await expectError(.invalidArgument) {
                try await store.create("lease", "mine", timeToLive: .zero)
            }
            try await store.create("lease", "mine", timeToLive: .seconds(1))
            try await eventually("The expiry") { try await store.get("lease") == nil }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a watch tells the existing values from the changes`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let store = try await client.jetStream.createKeyValueStore(.init(name: "b", history: 5))
            var fromEmpty = try await store.watch("a").makeAsyncIterator()
            #expect(try await fromEmpty.words(1) == ["caught up"])
            for (key, value) in [("a", "1"), ("a", "2"), ("c", "3")] {
                try await store.put(key, Payload(value))
            }
            let starts: [(KeyValueStore.WatchStart, [String])] = [
                (.latest, ["a=2", "c=3"]), (.history, ["a=1", "a=2", "c=3"]), (.updates, []),
                (.after(revision: 2), ["c=3"]),
            ]
            var watches: [BucketWatch<KeyValueEntry>.AsyncIterator] = []
            for (start, existing) in starts {
                var watch = try await store.watch(from: start).makeAsyncIterator()
                #expect(try await watch.words(existing.count + 1) == existing + ["caught up"])
                watches.append(watch)
            }
            try await store.delete("a")
            for var watch in watches { #expect(try await watch.words(1) == ["delete a"]) }
            #expect(try await fromEmpty.words(3) == ["a=1", "a=2", "delete a"])

            let cancelled = Task { for try await _ in try await store.watch() { cancelThisTask() } }
            try await cancelled.value
            try await store.bucket.delete()
            await expectError(.bucketNotFound) { try await fromEmpty.words(1) }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a watch catches up although the remaining values are removed`(
        kind: ServerKind
    ) async throws {
        try await withClient(kind) { client in
            let store = try await client.jetStream.createKeyValueStore(.init(name: "b"))
            try await store.put("a", "1")
            var watch = try await store.watch().makeAsyncIterator()
            try await store.bucket.topic.purge()
            #expect(try await watch.words(1) == ["caught up"])
        }
    }
}

/// Cancels the task that calls it.
func cancelThisTask() { withUnsafeCurrentTask { $0?.cancel() } }

extension BucketWatch<KeyValueEntry>.AsyncIterator {
    /// Describes the next events.
    fileprivate mutating func words(_ count: Int) async throws -> [String] {
        var words: [String] = []
        while words.count < count, let event = try await next() {
            switch event {
            case .caughtUp: words.append("caught up")
            case .change(let entry) where entry.operation == .put:
                words.append("\(entry.key)=\(entry.value)")
            case .change(let entry): words.append("\(entry.operation) \(entry.key)")
            }
        }
        return words
    }
}
