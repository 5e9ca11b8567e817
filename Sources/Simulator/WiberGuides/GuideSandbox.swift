import WiberJSON

/// A guide's live run, which the reader controls with JSON commands (docs/guides.md).
package final class GuideSandbox {
    private struct Command {
        var action = ""
        var node: String?
        var peer: String?
        var id: String?
        var key: String?
        var worker: String?
        var milliseconds: Int64?
    }

    /// The longest run, in nanoseconds of simulated time (10 minutes).
    private static let lengthMax: Int64 = 600_000_000_000
    private static let publishesMax = 200
    /// Each record of the consumers guide lists all messages, so it takes fewer.
    private static let consumerPublishesMax = 26

    private let run: GuideSimulation
    private var publishCount = 0
    /// The payload that each message ID was first sent with.
    private var labels: [String: String] = [:]

    /// Starts a cluster, which has a leader when this returns.
    package init(_ guide: Guide, seed: UInt64) throws(GuideError) {
        run = try GuideSimulation(guide, seed: seed)
    }

    /// The start of the timeline, as JSON.
    ///
    /// `name` becomes its field `sandbox`.
    package func opening(name: String) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("sandbox", name)
            run.describe(into: &json)
            run.drain(into: &json)
        }
        return json.bytes
    }

    /// Performs a command, and returns what it has added to the timeline, as JSON.
    ///
    /// - Throws: ``GuideError`` if the command is invalid. The sandbox is unchanged then.
    package func perform(_ request: [UInt8]) throws(GuideError) -> [UInt8] {
        guard let command = Self.parse(request) else {
            throw GuideError(#"Invalid command: send JSON such as {"action":"crash","node":"n1"}."#)
        }
        try perform(command)
        var json = JSONWriter()
        json.object(run.drain)
        return json.bytes
    }

    private func perform(_ command: Command) throws(GuideError) {
        if let workers = run.workers, command.worker != nil || command.action == "publish" {
            return try perform(command, with: workers)
        }
        let all = Array(run.nodeIndexes)
        switch command.action {
        case "advance":
            guard run.elapsed < Self.lengthMax else {
                throw GuideError("This sandbox has run for 10 simulated minutes. Start a new one.")
            }
            run.advance(milliseconds: UInt64(try milliseconds(command, in: 1...1_000)))
        case "publish": try publish(command)
        case "crash": run.stop([try nodeIndex(command.node)], cuttingPower: false)
        case "power-cut": run.stop([try nodeIndex(command.node)], cuttingPower: true)
        case "restart": run.restart(try nodeIndex(command.node))
        case "corrupt": try run.corrupt(nodeIndex(command.node))
        case "skew":
            let offset = try milliseconds(command, in: -3_600_000...3_600_000)
            run.skew(try nodeIndex(command.node), milliseconds: offset)
        case "cut":
            let node = try nodeIndex(command.node)
            let others = command.peer == nil ? all : [try nodeIndex(command.peer)]
            guard others != [node] else { throw GuideError("Name two different nodes.") }
            run.cut([node], from: others.filter { $0 != node })
        case "heal":
            let side = command.node == nil ? all : [try nodeIndex(command.node)]
            run.heal(side, with: command.peer == nil ? all : [try nodeIndex(command.peer)])
        default:
            throw GuideError(
                "Unknown action: use advance, publish, crash, power-cut, restart, corrupt, skew,"
                    + " cut or heal."
            )
        }
    }

    private func perform(_ command: Command, with workers: GuideWorkers) throws(GuideError) {
        var delay: UInt64 = 0
        if command.milliseconds != nil { delay = UInt64(try milliseconds(command, in: 0...10_000)) }
        if command.action == "publish" {
            guard let key = command.key, (1...16).contains(key.utf8.count),
                key.utf8.allSatisfy({ (UInt8(ascii: "a")...UInt8(ascii: "z")).contains($0) })
            else { throw GuideError("Invalid key: use 1 to 16 lowercase letters.") }
            try workers.publish(nextLabel(of: Self.consumerPublishesMax), key: key, delay: delay)
            publishCount += 1
            return
        }
        guard let index = workers.indices.first(where: { GuideWorkers.name($0) == command.worker })
        else { throw GuideError("Unknown worker: use w1 or w2.") }
        switch command.action {
        case "ack": try workers.answer(.ack, by: index)
        case "nak": try workers.answer(.nak(delay: delay), by: index)
        case "terminate": try workers.answer(.terminate, by: index)
        case "crash": workers.crash(index)
        case "restart": workers.restart(index)
        default:
            throw GuideError(
                "Unknown action for a worker: use ack, nak, terminate, crash or restart."
            )
        }
    }

    private func nextLabel(of countMax: Int) throws(GuideError) -> String {
        guard publishCount < countMax else {
            throw GuideError("This sandbox takes \(countMax) publishes. Start a new one.")
        }
        let letter = String(UnicodeScalar(UInt8(ascii: "A") + UInt8(publishCount % 26)))
        return publishCount < 26 ? letter : "\(letter)\(publishCount / 26 + 1)"
    }

    private func publish(_ command: Command) throws(GuideError) {
        var request = GuideClient.Request(label: try nextLabel(of: Self.publishesMax))
        let nodeIndex = try nodeIndex(command.node)
        if let id = command.id {
            guard (1...16).contains(id.utf8.count), id.utf8.allSatisfy({ (33...126).contains($0) })
            else { throw GuideError("Invalid message ID: use 1 to 16 characters without spaces.") }
            guard command.milliseconds == nil else {
                throw GuideError("Send either a message ID or an event time, but not both.")
            }
            request.id = id
            request.label = labels[id] ?? request.label
            labels[id] = request.label
        } else if command.milliseconds != nil {
            request.age = UInt64(try milliseconds(command, in: 0...60_000))
        }
        publishCount += 1
        run.publish(request, through: nodeIndex)
    }

    private func nodeIndex(_ name: String?) throws(GuideError) -> Int {
        guard let nodeIndex = run.nodeIndexes.first(where: { GuideNode.name($0) == name }) else {
            throw GuideError(
                "Unknown node: use one of \(GuideSimulation.list(Array(run.nodeIndexes)))."
            )
        }
        return nodeIndex
    }

    private func milliseconds(
        _ command: Command,
        in range: ClosedRange<Int64>
    ) throws(GuideError) -> Int64 {
        guard let value = command.milliseconds, range.contains(value) else {
            throw GuideError("Set ms to a number from \(range.lowerBound) to \(range.upperBound).")
        }
        return value
    }

    private static func parse(_ request: [UInt8]) -> Command? {
        try? request.withUnsafeBytes { bytes in
            var command = Command()
            var reader = JSONReader(bytes)
            try reader.object { (name, reader) throws(JSONError) in
                switch name {
                case "action": command.action = try reader.text() ?? ""
                case "node": command.node = try reader.text()
                case "peer": command.peer = try reader.text()
                case "id": command.id = try reader.text()
                case "key": command.key = try reader.text()
                case "worker": command.worker = try reader.text()
                case "ms": command.milliseconds = try reader.integer()
                default: try reader.skip()
                }
            }
            try reader.end()
            return command
        }
    }
}
