/// An HTTP client that publishes readings, which the MQTT devices subscribe to.
final class AppSensor {
    static let name = "sensor"

    private let connection: AppConnection

    init(seed: UInt64) {
        connection = AppConnection(name: Self.name, seed: seed)
    }

    func act(_ world: World) {
        guard !world.areFaultsOver else { return }
        guard !connection.isBusy else {
            if world.now - connection.lastActive > 4_000_000_000 {
                connection.client.disconnect(world)
            }
            return
        }
        let message = world.checker.mqtt.willPost()
        let line = "POST /v1/publish/\(message.channel.rawValue).\(Self.name)"
        connection.send(line, as: nil, body: message.text, world) { response, world in
            world.checker.mqtt.posted(message, status: response.status, world)
        }
    }
}
