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
            let paths = [
                ".venv/bin/python", "Tests/EndToEndTests/Clients/jetstream_differential.py",
            ]
            let command = try Command.run(
                paths.map { Settings.projectRoot.appending(path: $0).path }
                    + ["\(cluster.nodes[0].port)", "\(reference.port)"]
                    + [cluster.folder.appending(path: "reference").path],
                within: .seconds(300)
            )
            #expect(command.isSuccess, "\(command.output)\(command.errors)")
            withExtendedLifetime((cluster, reference)) {}
        }
    }
}
