import Foundation
import Testing

extension EndToEnd {
    @Suite("MQTT with real clients")
    struct MQTTTests {
        @Test(arguments: ["protocol", "transports", "users", "tokens"])
        func `a check of the script passes`(check: String) throws {
            let command = try Command.run(
                Python.script("wibertests.mqtt.clients") + [check],
                environment: ["WIBER_BINARY": try Settings.binary()],
                within: .seconds(180)
            )
            #expect(command.isSuccess, "\(command.output)\(command.errors)")
        }
    }
}
