import Foundation
import Testing

@testable import WiberAdminClient
@testable import WiberNodeClient

@Suite("The server of a command without --server")
struct DefaultServersTests {
    private func find(_ environment: [String: String], running: String = "none") -> String {
        DefaultServers.find(environment: environment) { $0.contains(running) }
    }

    @Test func `the environment comes first, then port 4222, then the default cluster`() {
        #expect(find(["WIBER_SERVER": "a", "NATS_URL": "b"], running: "4222") == "a")
        #expect(find(["WIBER_SERVER": "", "NATS_URL": "b"], running: "4222") == "b")
        #expect(find([:], running: "127.0.0.1") == "nats://127.0.0.1:4222")
        #expect(find([:], running: "9102").hasPrefix("nats://127.0.0.1:9101,"))
        #expect(find([:]) == "nats://127.0.0.1:4222")
    }

    @Test func `a cluster is found only while its launcher runs`() throws {
        let home = FileManager.default.temporaryDirectory.appending(path: "wiber-\(UUID())")
        defer { try? FileManager.default.removeItem(at: home) }
        let environment = ["HOME": home.path]
        var record = LocalCluster(
            servers: try ServerAddress.list("a:1,b:2"),
            environment: environment
        )
        // A launcher that was killed leaves an unlocked record.
        let stale = home.appending(path: ".local/state/wiber/clusters/stale")
        try Data("nats://old:1".utf8).write(to: stale)
        withExtendedLifetime(record) {
            #expect(find(environment, running: "9101") == "nats://a:1,nats://b:2")
            #expect(find(environment, running: "4222") == "nats://127.0.0.1:4222")
        }
        record = nil
        #expect(find(environment) == "nats://127.0.0.1:4222")
    }
}
