import WiberBase
import WiberNode

/// Checks that a message has higher logical clocks than those that happened before it
/// (docs/design/time.md#causal-order).
///
/// Message A happened before B if B's publisher names A's clocks in its headers, or if it sends B
/// to a process that has applied or acknowledged A. The topics and their leaders may differ.
struct CausalityChecker {
    /// A Lamport value that only a forged backup has.
    static let lamportMax = LogicalTime.lamportEnd - 1 << 32

    /// The clocks of the committed messages, by topic and sequence.
    private var stamps: [String: [UInt64: LogicalTime]] = [:]
    /// The highest clocks of the messages that each machine's process has seen.
    private var seen: [Int: (epoch: Int, stamp: LogicalTime)] = [:]
    /// The clocks of the last acknowledgement that included clocks.
    ///
    /// Clients share this value.
    private(set) var lastAcknowledged = LogicalTime.zero

    /// The highest clocks of the messages that a machine's process has seen.
    func past(of machine: Machine) -> LogicalTime {
        seen[machine.index].flatMap { $0.epoch == machine.epoch ? $0.stamp : nil } ?? .zero
    }

    mutating func applied(_ chunk: Chunk, on machine: Machine) {
        guard chunk.header.kind == .messages,
            let stamp = chunk.logicalTime(of: chunk.header.nextSequence.previous)
        else { return }
        saw(stamp, on: machine)
    }

    mutating func acknowledged(_ sequence: UInt64, of topic: String, by machine: Machine) {
        if let stamp = stamps[topic]?[sequence] { saw(stamp, on: machine) }
    }

    /// Records the clocks in an acknowledgement, and returns a violation or `nil`.
    mutating func told(_ stamp: LogicalTime, for sequence: UInt64, of topic: String) -> String? {
        lastAcknowledged = stamp
        let stored = stamps[topic]?[sequence] ?? .zero
        guard stamp.hlc < stored.hlc || stamp.lamport < stored.lamport else { return nil }
        return "message \(sequence) of \(topic) has \(stored), but was acknowledged with \(stamp)"
    }

    /// Records the clocks of a committed message, and returns a violation or `nil`.
    ///
    /// Nodes ignore hybrid clocks that are far ahead of cluster time, so hybrid clocks are compared
    /// only if `isTimeSteady`.
    mutating func committed(_ message: Message, _ publish: Publish, isTimeSteady: Bool) -> String? {
        let stamp = LogicalTime(hlc: message.time, lamport: message.lamport)
        let sequence = message.sequence.rawValue
        stamps[publish.topic, default: [:]][sequence] = stamp
        guard stamp.lamport < Self.lamportMax else {
            return
                "message \(sequence) of \(publish.topic) has the Lamport value of a forged backup"
        }
        var past = publish.past ?? .zero
        if !isTimeSteady { past.hlc = .zero }
        past.merge(publish.after ?? .zero)
        // A topic that was deleted as idle restarts at sequence 1.
        if sequence > 1 { past.merge(stamps[publish.topic]?[sequence - 1] ?? .zero) }
        guard stamp.hlc <= past.hlc || stamp.lamport <= past.lamport else { return nil }
        return "message \(sequence) of \(publish.topic) has \(stamp), but happened after \(past)"
    }

    private mutating func saw(_ stamp: LogicalTime, on machine: Machine) {
        var past = past(of: machine)
        // A node that does not know cluster time yet cannot tell which values are plausible.
        let hlc = machine.core?.inspector.isClockConfirmed == true ? stamp.hlc : .zero
        past.merge(LogicalTime(hlc: hlc, lamport: stamp.lamport))
        seen[machine.index] = (machine.epoch, past)
    }
}
