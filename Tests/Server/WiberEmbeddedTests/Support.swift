import Foundation
import Testing
import WiberClient
import WiberEmbedded

/// Runs `body` with the path of a directory that does not exist yet, and deletes it afterwards.
func withDirectory(_ body: (String) async throws -> Void) async throws {
    let path = FileManager.default.temporaryDirectory.path + "/wiber-test-\(UUID().uuidString)"
    defer { try? FileManager.default.removeItem(atPath: path) }
    try await body(path)
}

/// Starts a node that must not start, and returns the error.
func startError(_ options: EmbeddedNode.Options) async throws -> EmbeddedNodeError {
    let error = await #expect(throws: EmbeddedNodeError.self) {
        try await withWiberNode(options) { _ in _ = Issue.record("the body ran") }
    }
    return try #require(error)
}

/// Returns once the task is cancelled.
func cancellation() async {
    let never = AsyncStream<Void>.makeStream()
    for await _ in never.stream {}
    never.continuation.finish()
}

func exists(_ path: String) -> Bool { FileManager.default.fileExists(atPath: path) }

extension EmbeddedNode {
    /// Stores a message in the topic `notes`, and returns its sequence.
    func storeNote() async throws -> UInt64 {
        try await client.jetStream.createTopic("notes")
        return try await client.jetStream.publish("notes", "hello").sequence
    }
}
