import Testing

/// Runs one node for all tests of a suite.
struct SharedNode: SuiteTrait, TestScoping {
    @TaskLocal private static var port = 0

    /// Connects to the node, and deletes the stream `S` that an earlier test left.
    static func client() throws -> JetStreamClient {
        let client = try JetStreamClient(port: port)
        let deletion = try outcome { try client.perform("STREAM.DELETE.S") }
        try #require(["accepted", "404/10059"].contains(deletion))
        return client
    }

    /// Connects to the node, and creates an empty stream `S`.
    static func stream(_ settings: String = "") throws -> JetStreamClient {
        let client = try client()
        try client.createStream(settings)
        return client
    }

    func provideScope(
        for test: Test,
        testCase: Test.Case?,
        performing function: @Sendable () async throws -> Void
    ) async throws {
        let cluster = try Cluster.started(nodes: 1)
        let node = cluster.nodes[0]
        try await Self.$port.withValue(node.port, operation: function)
        #expect(node.isRunning, "\(cluster.logTails)")
    }
}
