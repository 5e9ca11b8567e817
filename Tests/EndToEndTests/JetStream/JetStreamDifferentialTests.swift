import Foundation
import Testing

extension EndToEnd {
    @Suite("JetStream: differential tests against nats-server")
    struct JetStreamDifferentialTests {
        @Test func `both servers give the same replies in every conversation`() throws {
            let cluster = try Cluster.started(nodes: 1, more: "jetstream: { domain: hub }\n")
            let reference = try ReferenceServer(
                in: cluster.folder,
                configuration: "jetstream { domain: hub, store_dir: reference }"
            )
            let command = try Command.run(
                Python.script("wibertests.jetstream.differential")
                    + ["\(cluster.nodes[0].port)", "\(reference.port)"]
                    + [cluster.folder.appending(path: "reference").path],
                within: .seconds(300)
            )
            #expect(command.isSuccess, "\(command.output)\(command.errors)")
            withExtendedLifetime((cluster, reference)) {}
        }
    }
}
