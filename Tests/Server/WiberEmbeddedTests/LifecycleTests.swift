import Foundation
import Logging
import Synchronization
import Testing
import WiberClient
import WiberEmbedded

@Suite("An embedded node from start to stop", .timeLimit(.minutes(3)))
struct LifecycleTests {
    private struct BodyError: Error {}

    @Test func `a default node stores messages in a directory that is deleted afterwards`()
        async throws
    {
        let node = try await withWiberNode { node throws in
            #expect(try await node.storeNote() == 1)
            #expect(exists(node.directory + "/n1/super"))
            return node
        }
        #expect(node.url == "nats://127.0.0.1:\(node.port)")
        #expect(node.httpURL == nil)
        #expect(!node.client.isConnected)
        #expect(!exists(node.directory))
    }

    @Test func `nodes in one process are independent`() async throws {
        try await withWiberNode { first in
            #expect(try await first.storeNote() == 1)
            try await withWiberNode { second throws in
                #expect(try await second.storeNote() == 1)
                #expect(try await first.storeNote() == 2)
            }
            #expect(try await first.storeNote() == 3)
        }
    }

    @Test func `a given directory keeps its data, however the body ends`() async throws {
        try await withDirectory { path throws in
            let options = EmbeddedNode.Options(directory: path)
            #expect(try await withWiberNode(options) { try await $0.storeNote() } == 1)

            await #expect(throws: BodyError.self) {
                try await withWiberNode(options) { node in
                    #expect(try await node.storeNote() == 2)
                    throw BodyError()
                }
            }

            let stored = AsyncStream<UInt64>.makeStream()
            let task = Task {
                defer { stored.continuation.finish() }
                try await withWiberNode(options) { node in
                    stored.continuation.yield(try await node.storeNote())
                    await cancellation()
                    try Task.checkCancellation()
                }
            }
            #expect(await stored.stream.first { _ in true } == 3)
            task.cancel()
            await #expect(throws: CancellationError.self) { try await task.value }

            #expect(try await withWiberNode(options) { try await $0.storeNote() } == 4)
            #expect(!exists(path + "/n1/wiber.pid"))
        }
    }

    @Test func `a task that is cancelled during the start does not run the body`() async throws {
        try await withDirectory { path throws in
            let starting = AsyncStream<Void>.makeStream()
            let cancelled = DispatchSemaphore(value: 0)
            let logger = Logger(label: "test") { _ in
                Observer { message in
                    guard message == "starting wiber" else { return }
                    starting.continuation.yield()
                    cancelled.wait()
                }
            }
            let task = Task {
                try await withWiberNode(.init(directory: path, logger: logger)) { _ in
                    _ = Issue.record("the body ran")
                }
            }
            for await _ in starting.stream { break }
            task.cancel()
            cancelled.signal()
            await #expect(throws: CancellationError.self) { try await task.value }
            #expect(
                try await withWiberNode(.init(directory: path)) { try await $0.storeNote() } == 1
            )
        }
    }

    @Test func `a lost directory cancels the body and is thrown, and the process goes on`()
        async throws
    {
        let error = await #expect(throws: EmbeddedNodeError.self) {
            try await withWiberNode { node in
                let path = node.directory + "/n1"
                try FileManager.default.moveItem(atPath: path, toPath: path + ".moved")
                await cancellation()
                throw BodyError()
            }
        }
        #expect(error?.code == .storageFailed)
        #expect(error?.message.contains("Check the disk") == true)
        #expect(!Task.isCancelled)
    }

    @MainActor @Test func `the body runs on the caller's actor and may change its variables`()
        async throws
    {
        var port = 0
        try await withWiberNode { node in
            MainActor.assertIsolated()
            port = node.port
        }
        #expect(port > 0)
    }

    @Test func `the node logs to the given logger, and writes no log file`() async throws {
        let messages = Messages()
        let logger = Logger(label: "test") { _ in
            Observer { message in messages.all.withLock { $0.append(message) } }
        }
        try await withWiberNode(.init(logger: logger)) { node in
            #expect(!exists(node.directory + "/n1/logs"))
        }
        let all = messages.all.withLock { $0 }
        #expect(all.first == "starting wiber")
        #expect(all.contains("shutting down"))
        #expect(all.last == "stopped")
    }
}

private final class Messages: Sendable {
    let all = Mutex<[String]>([])
}

/// Passes the text of each log message to a closure.
private struct Observer: LogHandler {
    var metadata: Logger.Metadata = [:]
    var logLevel = Logger.Level.info
    let receive: @Sendable (String) -> Void

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) { receive("\(event.message)") }
}
