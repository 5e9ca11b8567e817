import Testing

extension EndToEnd {
    @Suite("JetStream: key-value and object stores through nats.py")
    struct BucketClientTests {
        @Test func `a watcher sees a key expire, and an object is replaced and deleted`() throws {
            let cluster = try Cluster.started(nodes: 3)
            let script = try PythonScript("wibertests.jetstream.buckets", on: cluster)
            #expect(try script.process.wait(within: .seconds(90)) == .code(0), "\(script.errors)")
        }
    }
}
