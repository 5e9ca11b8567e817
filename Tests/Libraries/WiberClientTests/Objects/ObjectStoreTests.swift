import Testing
import WiberClient

@Suite("Object stores")
struct ObjectStoreTests {
    private struct SourceFailure: Error {}

    private static let contents = Payload((0..<250).map { UInt8($0) })
    private static let smallChunks = ObjectStore.PutOptions(chunkSize: 100)

    /// Runs `body` with the bucket `b`, whose object `f` has three chunks.
    private func withStore(
        _ kind: ServerKind,
        _ body: @escaping @Sendable (ObjectStore, JetStream) async throws -> Void
    ) async throws {
        try await withClient(kind) { client in
            let store = try await client.jetStream.createObjectStore(.init(name: "b"))
            try await store.put("f", Self.contents, options: Self.smallChunks)
            try await body(store, client.jetStream)
        }
    }

    @Test func `names that Unicode calls equivalent are two objects`() async throws {
        try await withStore(.wiber) { store, _ in
            for name in ["\u{212A}", "K"] { try await store.put(name, "x") }
            let page = try await store.page(filter: "", range: 0..<9)
            #expect(page.entries.map(\.name.utf8.first) == [0x4b, 0x66, 0xe2])
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `objects are streamed, replaced, watched and deleted`(kind: ServerKind) async throws {
        try await withStore(kind) { store, _ in
            var watch = try await store.watch().makeAsyncIterator()
            #expect(try await watch.word() == "f 250")
            #expect(try await watch.word() == "caught up")

            let source = AsyncStream<[UInt8]> { stream in
                for size in [1, 0, 700, 199] { stream.yield([UInt8](repeating: 7, count: size)) }
                stream.finish()
            }
            let headers: Headers = ["Kind": "one", "Kind": "two"]
            let options = ObjectStore.PutOptions(description: "d", headers: headers, chunkSize: 400)
            let stored = try await store.put("f", from: source, options: options)
            let object = try #require(try await store.get("f"))
            #expect(object.info.digest == stored.digest && object.info.revision == stored.revision)
            #expect(object.info.description == "d" && object.info.headers == headers)
            #expect(try await object.reduce(into: []) { $0.append($1.count) } == [400, 400, 100])
            await expectError(.tooLarge) { try await object.collect(upTo: 899) }
            #expect(try await store.bucket.status().messages == 4)
            #expect(try await watch.word() == "f 900")

            #expect(try await store.delete("f"))
            #expect(try await !store.delete("f"))
            #expect(try await watch.word() == "f deleted")
            await expectError(.conflict) { try await object.collect(upTo: 900) }
            #expect(try await store.get("f") == nil)

            try await store.put("ü/?", "")
            #expect(try await store.get("ü/?")?.collect(upTo: 0) == "")
            #expect(try await store.list().map(\.name) == ["ü/?"])
            #expect(try await store.bucket.seal().messages == 2)
            await expectError(.sealed) { try await store.put("f", "more") }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a failed or cancelled upload leaves the old object and no chunks`(
        kind: ServerKind
    ) async throws {
        try await withStore(kind) { store, jetStream in
            let failing = AsyncThrowingStream<[UInt8], any Error> { stream in
                stream.yield(Self.contents.bytes)
                stream.finish(throwing: SourceFailure())
            }
            await #expect(throws: SourceFailure.self) {
                try await store.put("f", from: failing, options: Self.smallChunks)
            }
            #expect(try await store.bucket.status().messages == 4)

            // This source ends without an error when its task is cancelled.
            let (endless, writer) = AsyncStream.makeStream(of: [UInt8].self)
            writer.yield(Self.contents.bytes)
            let upload = Task { try await store.put("f", from: endless, options: Self.smallChunks) }
            try await eventually("Two chunks") { try await store.bucket.status().messages == 6 }
            upload.cancel()
            await expectError(.cancelled) { try await upload.value }
            #expect(try await store.bucket.status().messages == 4)

            try await store.bucket.update { $0.maxBytes = 5_000 }
            await expectError(.full) {
                let large = Payload([UInt8](repeating: 0, count: 10_000))
                try await store.put("f", large, options: .init(chunkSize: 1_000))
            }
            await expectError(.invalidArgument) {
                try await store.put("f", "1", options: .init(chunkSize: 0))
            }
            #expect(try await store.bucket.status().messages == 4)
            #expect(try await store.get("f")?.collect(upTo: 250) == Self.contents)
            await expectError(.bucketNotFound) {
                try await jetStream.objectStore("none").put("f", "1")
            }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `an upload names the chunks that it could not delete`(kind: ServerKind) async throws {
        try await withServers(kind) { servers in
            let client = try await servers.connect(options: .quiet { $0.reconnectTimeout = .zero })
            let store = try await client.jetStream.createObjectStore(.init(name: "b"))
            let (source, writer) = AsyncStream.makeStream(of: [UInt8].self)
            writer.yield(Self.contents.bytes)
            let upload = Task { try await store.put("f", from: source, options: Self.smallChunks) }
            try await eventually("Two chunks") { try await store.bucket.status().messages == 2 }
            let subjects = try await store.bucket.topic.subjects()
            servers.nodes[0].kill()
            writer.finish()
            let error = await #expect(throws: WiberError.self) { try await upload.value }
            let chunks = try #require(error?.cause as? ObjectStore.UnusedChunks)
            #expect(subjects == [chunks.subject: 2])
            #expect(error?.mayBeStored == false)
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `concurrent writers of one object leave the chunks of only one`(
        kind: ServerKind
    ) async throws {
        try await withStore(kind) { store, _ in
            try await withThrowingDiscardingTaskGroup { group in
                for number in 0..<4 { group.addTask { try await store.put("f", "\(number)") } }
            }
            #expect(try await store.bucket.status().messages == 2)
            #expect(try await store.get("f")?.collect(upTo: 1).bytes.count == 1)
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `missing, changed and surplus chunks are reported`(kind: ServerKind) async throws {
        try await withStore(kind) { store, jetStream in
            let object = try #require(try await store.get("f"))
            let subject = store.chunkSubject(try #require(object.info.chunkID))
            try await store.bucket.topic.deleteMessage(at: 3)
            for problem in ["200 bytes instead of 250", "digest is wrong", "more than 250 bytes"] {
                let error = await expectError(.corrupt) { try await object.collect(upTo: 250) }
                #expect(error?.message.contains(problem) == true)
                try await jetStream.publish(subject, Payload([UInt8](repeating: 0, count: 50)))
            }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `links are followed, and false descriptions do no harm`(kind: ServerKind) async throws {
        try await withStore(kind) { store, jetStream in
            let other = try await jetStream.createObjectStore(.init(name: "c"))
            for (name, target) in [("link", "f"), ("broken", "g"), ("bucket", "")] {
                let link = #"{"link":{"bucket":"b","name":"\#(target)"}}"#
                let json: Payload = #"{"name":"\#(name)","options":\#(link)}"#
                try await jetStream.publish(try other.infoSubject(name), json)
            }
            #expect(try await other.get("link")?.collect(upTo: 250) == Self.contents)
            await expectError(.objectNotFound) { try await other.get("broken") }
            await expectError(.unsupported) { try await other.get("bucket") }
            try await other.delete("link")

            let json: Payload = #"{"name":"g","nuid":">","size":18446744073709551615,"chunks":-1}"#
            try await jetStream.publish(try store.infoSubject("g"), json)
            try await jetStream.publish(try store.infoSubject("h"), "not JSON")
            #expect(try await store.list().map(\.name) == ["f", "g"])
            let object = try #require(try await store.get("g"))
            await expectError(.tooLarge) { try await object.collect(upTo: .max) }
            await expectError(.corrupt) { for try await _ in object {} }
            try await store.delete("g")
            #expect(try await store.get("f")?.collect(upTo: 250) == Self.contents)
        }
    }
}

extension BucketWatch<ObjectInfo>.AsyncIterator {
    /// Describes the next event.
    fileprivate mutating func word() async throws -> String? {
        switch try await next() {
        case .change(let info): "\(info.name) \(info.isDeleted ? "deleted" : "\(info.size)")"
        case .caughtUp: "caught up"
        case nil: nil
        }
    }
}
