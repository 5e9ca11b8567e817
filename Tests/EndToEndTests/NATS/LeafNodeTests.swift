import Foundation
import Testing

extension EndToEnd {
    @Suite("Leaf node connections with nats-server")
    struct LeafNodeTests {
        @Test(arguments: [
            "core wiber3 nats wiber", "core nats wiber", "chain nats wiber nats",
            "domains wiber nats",
            "domains nats wiber", "borrowed wiber nats", "accounts wiber nats",
            "accounts nats wiber",
            "operator wiber nats", "loop wiber nats wiber", "restart nats3 wiber",
        ])
        func `a check of the script passes`(arguments: String) throws {
            let command = try Command.run(
                Python.script("wibertests.leaves.links")
                    + arguments.split(separator: " ").map(String.init),
                environment: ["WIBER_BINARY": try Settings.binary()],
                within: .seconds(180)
            )
            #expect(command.isSuccess, "\(command.output)\(command.errors)")
        }
    }
}
