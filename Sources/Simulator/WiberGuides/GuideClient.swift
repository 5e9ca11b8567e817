import WiberBase
import WiberNode
import WiberShardContext
import WiberSim

/// The publisher in a guide.
///
/// It uses the text protocol, with one connection for each publish.
final class GuideClient {
    /// A message to publish.
    struct Request {
        var label: String
        var id: String?
        /// How long ago its event happened, in milliseconds; `nil` sends no event time.
        var age: UInt64?
    }

    private struct Pending {
        let label: String
        let nodeIndex: Int
        let connection: ConnectionID
    }

    /// The time from the client to a node, in nanoseconds.
    private static let delay: UInt64 = 12_000_000

    private let world: World
    private let timeline: GuideTimeline
    private var pending: [Pending] = []

    init(world: World, timeline: GuideTimeline) {
        self.world = world
        self.timeline = timeline
    }

    func publish(_ request: Request, through nodeIndex: Int) {
        var text = "The client sends \(request.label) to \(GuideNode.name(nodeIndex))"
        var command = "PUB \(Guide.topicName)"
        if let id = request.id {
            text += " with the ID \(id)"
            command = "PUBID \(Guide.topicName) \(id)"
        } else if let age = request.age {
            text += ", \(age) ms after its event"
            command = "PUBAT \(Guide.topicName) \(MachineClock.epoch + world.now - age * 1_000_000)"
        }
        note(.published, nodeIndex, request.label, text)
        let flight = world.now...world.now + Self.delay
        timeline.addMessage("client", request.label, from: nil, to: nodeIndex, during: flight)
        let line = Array("\(command) \(request.label)\r\n".utf8)
        world.after(Self.delay) { [weak self] _ in self?.deliver(line, request.label, to: nodeIndex)
        }
    }

    /// Handles bytes that a node writes to a client, which may be the reply to a publish.
    func written(_ bytes: [UInt8], by nodeIndex: Int, on connection: ConnectionID) {
        let found = pending.firstIndex { $0.nodeIndex == nodeIndex && $0.connection == connection }
        guard let found else { return }
        let lines = bytes.split { $0 == 10 || $0 == 13 }.filter { !$0.starts(with: "INFO".utf8) }
        guard let line = lines.first else { return }
        let words = String(decoding: line, as: UTF8.self).split(separator: " ").map(String.init)
        guard words.count >= 2 else { return }
        let label = pending.remove(at: found).label
        let reply = words.prefix(words[0] == "OK" ? 3 : 2).joined(separator: " ")
        let flight = world.now...world.now + Self.delay
        let sequence = UInt64(words[1])
        let look = sequence == nil ? "no" : "yes"
        timeline.addMessage(look, reply, from: nodeIndex, to: nil, during: flight)
        let kind: GuideEvent.Kind =
            if sequence != nil {
                words.count > 2 ? .duplicate : .acknowledged
            } else {
                words[1] == "UNKNOWN" ? .unknown : .refused
            }
        world.onMachine(nodeIndex, after: Self.delay) { world, _ in
            world.handle(nodeIndex, .closed(connection, wasReset: false))
        }
        world.after(Self.delay) { [weak self] _ in
            self?.note(
                kind,
                nodeIndex,
                label,
                "The client gets \(reply) for \(label)",
                sequence ?? 0
            )
        }
    }

    /// Gives up the publishes that were waiting on a node that has stopped.
    func nodeStopped(_ nodeIndex: Int) {
        for request in pending where request.nodeIndex == nodeIndex {
            note(
                .unknown,
                nodeIndex,
                request.label,
                "The client gets no answer for \(request.label)"
            )
        }
        pending.removeAll { $0.nodeIndex == nodeIndex }
    }

    private func deliver(_ line: [UInt8], _ label: String, to nodeIndex: Int) {
        guard world.machines[nodeIndex].isUp else {
            let text = "The client cannot connect to \(GuideNode.name(nodeIndex)) to send \(label)"
            return note(.refused, nodeIndex, label, text)
        }
        let connection = world.machines[nodeIndex].accept()
        pending.append(Pending(label: label, nodeIndex: nodeIndex, connection: connection))
        world.handle(nodeIndex, .clientOpened(connection, address: "client"))
        world.receive(nodeIndex, connection, line)
    }

    private func note(
        _ kind: GuideEvent.Kind,
        _ nodeIndex: Int,
        _ label: String,
        _ text: String,
        _ sequence: UInt64 = 0
    ) {
        var event = GuideEvent(kind, on: nodeIndex, text)
        event.labels = [label]
        event.sequence = sequence
        timeline.add(event, at: world.now)
    }
}
