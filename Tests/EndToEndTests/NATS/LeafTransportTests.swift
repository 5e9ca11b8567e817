import Foundation
import Testing

extension EndToEnd {
    @Suite("TLS, WebSocket and credentials between a leaf node and its hub")
    struct LeafTransportTests {
        @Test(arguments: ["wiber_hub", "wiber_leaf", "failures", "paths", "full_hub", "advertised"])
        func `a check of the script passes`(check: String) throws {
            let command = try Command.run(
                Python.script("wibertests.leaves.transports") + [check],
                environment: ["WIBER_BINARY": try Settings.binary()],
                within: .seconds(180)
            )
            #expect(command.isSuccess, "\(command.output)\(command.errors)")
        }
    }
}
