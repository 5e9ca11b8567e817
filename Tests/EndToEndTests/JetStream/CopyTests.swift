import Testing

extension EndToEnd {
    @Suite("JetStream: mirrors, sources, transforms and republishing")
    struct CopyTests {
        @Test func `copies are complete and exact after their leader is killed`() throws {
            let cluster = try Cluster.started(nodes: 3)
            let script = try PythonScript("wibertests.copies.mirrors", on: cluster)
            try eventually("the first copies", within: .seconds(60)) {
                script.output.contains("copying") || !script.process.isRunning
            }
            try #require(script.process.isRunning, "\(script.errors)")
            try cluster.leader(of: "D").kill()
            #expect(try script.process.wait(within: .seconds(90)) == .code(0), "\(script.errors)")
        }

        @Test func `topic add makes a mirror, and topic info shows its progress`() throws {
            let cluster = try Cluster.started(nodes: 1)
            defer { withExtendedLifetime(cluster) {} }
            let node = cluster.nodes[0]
            _ = try node.wiber("topic", "add", "copy", "--mirror", "news", "--filter", "news.*")
            func shows(_ text: String) throws {
                try eventually(text) {
                    try node.wiber("topic", "info", "copy").output.contains(text)
                }
            }
            try shows("The origin does not exist")
            _ = try node.wiber("topic", "add", "news")
            _ = try node.wiber("pub", "news.a", "hello")
            try shows("Mirror of news")
            try eventually("a contact with the origin") {
                let output = try node.wiber("topic", "info", "copy").output
                return !output.contains("never") && !output.contains("Error")
            }
            _ = try node.wiber("topic", "rm", "news", "--yes")
            try shows("The origin does not exist")
            try shows("COPY STOPPED")
            #expect(try node.wiber("topic", "ls").output.contains("COPY STOPPED"))
            let status = try node.wiber("cluster", "status").output
            #expect(status.contains("Degraded: ") && status.contains("1 stopped copy"))
            #expect(try node.wiber("topic", "promote", "copy").output.hasPrefix("Promoted copy."))
            #expect(try !node.wiber("topic", "info", "copy").output.contains("Mirror of"))
        }
    }
}
