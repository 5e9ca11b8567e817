import Testing

@testable import WiberSim

@Suite("The checks of MQTT deliveries")
struct MQTTCheckTests {
    private let world = World(Settings(seed: 1, nodes: 1))
    private let checker = MQTTChecker()
    private let device = Device(name: "d1", Device.Profile(), seed: 1)

    private func deliver(_ message: MQTTChecker.Message, from nodes: Int...) {
        for node in nodes {
            checker.received(
                Array(message.text.utf8),
                isRetained: false,
                by: device,
                from: node,
                world
            )
        }
    }

    @Test(arguments: [0, 1])
    func `each node may deliver a core message once`(repeating: Int) {
        let message = checker.willPost()
        deliver(message, from: 0, 1)
        #expect(world.checker.violation == nil)
        deliver(message, from: repeating)
        #expect(world.checker.violation?.check == "exactly once")
    }

    @Test func `another node must not repeat a message with QoS 2`() {
        device.profile.qos = 2
        deliver(checker.willPublish(device, on: .readings, padding: 0), from: 0, 1)
        #expect(world.checker.violation?.check == "exactly once")
    }
}
