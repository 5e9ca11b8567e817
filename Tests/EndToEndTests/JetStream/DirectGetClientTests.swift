import Testing

extension EndToEnd {
    @Suite("JetStream: direct get")
    struct DirectGetClientTests {
        @Test func `every node returns the latest values, singly and in batches`() throws {
            let cluster = try Cluster.started(nodes: 3)
            let script = try PythonScript("wibertests.jetstream.direct_get", on: cluster)
            #expect(try script.process.wait(within: .seconds(90)) == .code(0), "\(script.errors)")
        }
    }
}
