import Foundation
import Testing
import WiberServer

@Suite("Temporary store directories")
struct TemporaryStoreTests {
    @Test func `only the directories of servers that have ended are removed`() throws {
        let files = FileManager.default
        let parent = files.temporaryDirectory.appending(path: UUID().uuidString).path
        for name in ["wiber-nats-server-killed/n1", "wiber-nats-server-starting", "other/n1"] {
            try files.createDirectory(
                atPath: "\(parent)/\(name)",
                withIntermediateDirectories: true
            )
        }
        defer { try? files.removeItem(atPath: parent) }
        try files.createSymbolicLink(
            atPath: parent + "/wiber-nats-server-link",
            withDestinationPath: parent + "/other"
        )
        let running = try TemporaryStore(in: parent, prefix: "wiber-nats-server-")
        try files.createDirectory(atPath: running.path + "/n1", withIntermediateDirectories: false)

        TemporaryStore.removeAbandoned(in: parent, prefix: "wiber-nats-server-")
        #expect(files.fileExists(atPath: running.path + "/n1"))
        #expect(files.fileExists(atPath: parent + "/other/n1"))
        running.remove()
        let left = try files.contentsOfDirectory(atPath: parent).sorted()
        #expect(left == ["other", "wiber-nats-server-link", "wiber-nats-server-starting"])
    }
}
