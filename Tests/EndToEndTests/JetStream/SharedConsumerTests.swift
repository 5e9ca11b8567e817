import Testing

extension EndToEnd {
    @Suite("JetStream: order by key and priority groups")
    struct SharedConsumerTests {
        @Test func `workers on all nodes keep each key in order, and take over a pin`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try cluster.createReplicatedStream()
            let script = try PythonScript("wibertests.jetstream.shared_consumer", on: cluster)
            #expect(try script.process.wait(within: .seconds(90)) == .code(0), "\(script.errors)")
        }
    }
}
