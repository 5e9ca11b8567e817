import Foundation
import Testing

extension EndToEnd {
    @Suite("JetStream: snapshots and restores")
    struct SnapshotTests {
        @Test func `streams and their consumers move from nats-server and back`() throws {
            let cluster = try Cluster.started(nodes: 3)
            let reference = try ReferenceServer(
                in: cluster.folder,
                configuration: "jetstream { store_dir: reference }"
            )
            let command = try Command.run(
                Python.script("wibertests.recovery.snapshots")
                    + ["nats://127.0.0.1:\(reference.port)"]
                    + cluster.nodes.map { "nats://\($0.site.address):\($0.port)" },
                within: .seconds(120)
            )
            #expect(command.isSuccess, "\(command.output)\(command.errors)")
            withExtendedLifetime((cluster, reference)) {}
        }
    }
}
