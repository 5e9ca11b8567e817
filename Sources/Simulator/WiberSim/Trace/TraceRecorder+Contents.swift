import WiberBase
import WiberNode
import WiberShardContext

/// Adds the contents of a node's output to the trace hash.
///
/// Nothing here depends on Swift identifiers or on the order of a `Set` or `Dictionary`. A change
/// that only renames or moves code therefore keeps every hash.
extension TraceRecorder {
    mutating func note(_ bytes: [UInt8]) {
        mix(UInt64(bytes.count) << 32 | UInt64(CRC32C.checksum(bytes)))
    }

    mutating func note(_ text: String) { note(Array(text.utf8)) }

    mutating func note(_ outcome: AdminOutcome) {
        switch outcome {
        case .done, .doneWithWarning: note("done")
        case .unconfirmed(let nodes): note("unconfirmed \(nodes.joined(separator: " "))")
        case .failed(let code, let text): note("\(code.rawValue) \(text)")
        case .elsewhere(let host, let port): note("elsewhere \(host) \(port)")
        case .message(let json): note(json)
        case .block(let session, let bytes, let isLast):
            note("block \(session) \(isLast)")
            note(bytes)
        }
    }

    mutating func note(_ event: TraceEvent) {
        switch event.level {
        case .debug: mix(0)
        case .info: mix(1)
        case .warning: mix(2)
        case .error: mix(3)
        case .audit: mix(4)
        }
        note(event.message.description)
        for (name, value) in event.metadata {
            note(name)
            note(value)
        }
    }

    /// Adds a node's status and metrics; the order of the metrics does not matter.
    mutating func noteFinalState(of core: ShardCore) {
        let lines = core.metrics().map { metric in
            let labels = metric.labels.map { "\($0.0)=\($0.1)" }.joined(separator: ",")
            return "\(metric.name)\(metric.suffix){\(labels)} \(metric.kind.rawValue)"
                + " \(metric.value.bitPattern) \(metric.help)"
        }
        for line in lines.sorted() { note(line) }
        note(core.clusterJSON())
        note(core.topicsJSON(in: .global))
        note(core.statsJSON())
        note(core.timeJSON())
    }
}
