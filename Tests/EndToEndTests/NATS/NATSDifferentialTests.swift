import Foundation
import Testing

extension EndToEnd {
    @Suite("Differential tests against nats-server")
    struct NATSDifferentialTests {
        /// Compares both servers' replies to the scripts of `count` seeds.
        private func compare(from seed: Int, count: Int) throws {
            let cluster = try Cluster.started(nodes: 1)
            let reference = try ReferenceServer(in: cluster.folder)
            let command = try Command.run(
                Python.script("wibertests.core.differential") + [
                    "127.0.0.1:\(cluster.nodes[0].port)", "127.0.0.1:\(reference.port)",
                    "--seed", "\(seed)", "--count", "\(count)",
                ],
                within: .seconds(300)
            )
            #expect(command.isSuccess, "\(command.output)\(command.errors)")
        }

        @Test func `INFO has every field of nats-server's, with the same JSON type`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let reference = try ReferenceServer(in: cluster.folder)
            func types(_ port: Int) throws -> [String: String] {
                let json = Data(try LineClient(port: port).info.utf8.dropFirst(5))
                let fields = try JSONSerialization.jsonObject(with: json) as? [String: Any]
                return (fields ?? [:]).mapValues { value in
                    (value as? NSNumber).map {
                        String(cString: $0.objCType) == "c" ? "flag" : "number"
                    }
                        ?? (value is String ? "string" : "other")
                }
            }
            let own = try types(cluster.nodes[0].port)
            let theirs = try types(reference.port)
            #expect(theirs["go"] == "string")
            // These two announce JetStream and auth callout, which Wiber does not offer.
            for (name, type) in theirs where !["api_lvl", "xkey"].contains(name) {
                #expect(own[name] == type, "\(name)")
            }
        }

        @Test func `pub and sub work with nats-server, and other commands say why not`() throws {
            let cluster = try Cluster(nodes: 1)
            let reference = try ReferenceServer(in: cluster.folder)
            let server = ["-s", "127.0.0.1:\(reference.port)"]
            let listener = try BackgroundCommand(["sub", "news", "--count", "1", "--raw"] + server)
            try eventually("a message is heard") {
                try Command.wiber(["pub", "news", "hello"] + server).isSuccess
                    && listener.output == "hello\n"
            }
            let history = try Command.wiber(["history", "news"] + server)
            #expect(!history.isSuccess && history.errors.contains("is not Wiber"))
        }

        @Test func `both servers give the same replies for fixed seeds`() throws {
            try compare(from: 1, count: Settings.differentialScripts)
        }

        @Test func `both servers give the same replies for random seeds`() throws {
            // A failure prints its seed. To replay it, give the script `--seed N --count 1`.
            try compare(
                from: Int.random(in: 1_000_000..<1_000_000_000_000),
                count: Settings.differentialScripts
            )
        }
    }
}
