import Foundation
import Testing

extension EndToEnd {
    @Suite("wiber serve --free-ports")
    struct FreePortsTests {
        @Test func `the guide's fixture works as printed`() throws {
            let file = Settings.projectRoot.appending(path: "docs/how-to/start-a-node-in-a-test.md")
            let page = try String(contentsOf: file, encoding: .utf8)
            let program = try #require(page.firstMatch(of: /(?s)```python\n(.*?)```/)).1
            let binaries = URL(filePath: try Settings.binary()).deletingLastPathComponent().path
            let run = try Command.run(
                Python.program(String(program)),
                environment: ["PATH": binaries]
            )
            #expect(run.isSuccess, "\(run)")
        }

        @Test func `free ports replace those of a file, and a restart keeps the data`() throws {
            // This node occupies the ports of the file.
            let cluster = try Cluster(nodes: 1)
            _ = try cluster.addPorts("mqtt_port", "app_port")
            try cluster.startAll()
            let data = cluster.folder.appending(path: "free").path
            for sequence in 1...2 {
                let node = try BackgroundCommand([
                    "serve", "--free-ports", "--config", cluster.configuration.path, "--data", data,
                ])
                try eventually("the line with the ports") { node.output.hasSuffix("\n") }
                let urls = try JSONDecoder().decode(
                    [String: String].self,
                    from: Data(node.output.utf8)
                )
                #expect(urls.keys.sorted() == ["app", "client", "http", "mqtt"])
                let server = try #require(urls["client"])
                let stored = try Command.wiber(["pub", "orders", "x", "--server", server])
                #expect(stored.output.contains("with sequence \(sequence)."), "\(stored)")
                #expect(try node.process.end(SIGTERM) == .code(0), "\(node.errors)")
            }

            let several = Settings.projectRoot.appending(path: "examples/cluster.yaml").path
            let refused = try Command.wiber([
                "serve", "--free-ports", "--config", several, "--node", "n1", "--data", data,
            ])
            #expect(refused.exit == .code(64) && refused.errors.contains("one node"), "\(refused)")
        }
    }
}
