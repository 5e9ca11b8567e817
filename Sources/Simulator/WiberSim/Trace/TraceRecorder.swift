import WiberBase
import WiberJSON
import WiberNode
import WiberShardContext

/// Records a run as a hash, and optionally as JSON lines in the format of a node's log.
///
/// Two runs of the same seed must have the same hash.
package struct TraceRecorder {
    /// The kind of a hashed event.
    enum Code: UInt64 {
        case write = 1
        case close, dial, reading, log, flush, read, event, start, kill, powerCut, fault, reply
        case commit, role, admin
    }

    /// An FNV-1a variant over all events so far.
    private(set) var hash: UInt64 = 0xcbf2_9ce4_8422_2325
    /// Receives each line without its newline, or is `nil` if only the hash is needed.
    private let sink: ((String) -> Void)?
    /// The start of the names of the nodes.
    private var prefix = ""

    /// Creates a recorder.
    ///
    /// Without a `sink`, it computes only the hash.
    package init(sink: ((String) -> Void)? = nil) { self.sink = sink }

    var isVerbose: Bool { sink != nil }

    /// Returns the recorder for a second cluster, whose lines go to the same sink.
    func branch(named name: String) -> TraceRecorder {
        var branch = TraceRecorder(sink: sink)
        branch.prefix = "\(name)-"
        return branch
    }

    /// Adds an event to the hash.
    mutating func note(
        _ code: Code,
        _ machineIndex: Int,
        _ one: UInt64,
        _ two: UInt64,
        _ now: UInt64
    ) {
        mix(code.rawValue << 8 | UInt64(machineIndex))
        mix(one)
        mix(two)
        mix(now)
    }

    mutating func mix(_ value: UInt64) {
        hash = (hash ^ value) &* 0x100_0000_01b3
        hash ^= hash >> 29
    }

    /// Writes a line of a node's own log.
    func record(_ event: TraceEvent, node: String, _ time: Timestamp) {
        guard sink != nil else { return }
        let level =
            switch event.level {
            case .debug: "debug"
            case .info: "info"
            case .warning: "warning"
            case .error: "error"
            case .audit: "audit"
            }
        write(time, level, "\(event.message)", [("node_id", prefix + node)] + event.metadata)
    }

    /// Writes a line about an action or observation of the simulator.
    func record(_ message: String, node: String, _ facts: [(String, String)], _ now: UInt64) {
        guard sink != nil else { return }
        let time = Timestamp(MachineClock.epoch + now)
        write(time, "sim", message, [("node_id", prefix + node)] + facts)
    }

    private func write(
        _ time: Timestamp,
        _ level: String,
        _ message: String,
        _ facts: [(String, String)]
    ) {
        var json = JSONWriter()
        json.object { json in
            json.field("time", time.rfc3339)
            json.field("level", level)
            json.field("message", message)
            for (name, value) in facts { json.field(name, value) }
        }
        sink?(String(decoding: json.bytes, as: UTF8.self))
    }
}
