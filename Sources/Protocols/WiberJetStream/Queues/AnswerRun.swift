import WiberBase
package import WiberConsumer

/// The answers to several jobs of one queue, which a node sends to the ack subject of the first
/// (docs/design/sqs.md#runs-of-answers).
///
///     byte  size  field
///     0     4     verb     +ACK if the jobs are done, or +WPI for new leases
///     4     1     zero
///     5     48n   answers  the five numbers of a delivery, and its lease or 0; 64 bits each
///
/// The reply has one byte for each answer, which is the position of its `AnswerOutcome`. A leader
/// of release 0.4 knows no runs.
package struct AnswerRun: Equatable, Sendable {
    /// The answer to one delivery, which is a success without a result or only a new lease.
    package struct Entry: Equatable, Sendable {
        package let delivery: Delivery
        /// The new lease in nanoseconds; `nil` if the job is done.
        package let lease: UInt64?

        package init(_ delivery: Delivery, lease: UInt64?) {
            (self.delivery, self.lease) = (delivery, lease)
        }

        package var answer: JobAnswer {
            lease.map { .extend(lease: $0, progress: nil) } ?? .done(result: nil)
        }
    }

    private static let countMax: Int = 256
    private static let entryLength: Int = 48
    private static let outcomes: [AnswerOutcome] = [.applied, .stale, .canceled]

    package let entries: [Entry]

    /// - Precondition: Either all entries have a lease, or none.
    package init(_ entries: [Entry]) { self.entries = entries }

    /// Reads a payload; `nil` unless it is a valid run.
    package init?(payload: UnsafeRawBufferPointer) {
        let hasLeases: Bool = payload.starts(withName: "+WPI\0")
        guard hasLeases || payload.starts(withName: "+ACK\0") else { return nil }
        let (count, rest) = (payload.count - 5).quotientAndRemainder(dividingBy: Self.entryLength)
        guard rest == 0, (1...Self.countMax).contains(count) else { return nil }
        entries = (0..<count).map { index in
            func number(_ field: Int) -> UInt64 {
                let offset: Int = 5 + index * Self.entryLength + 8 * field
                return payload.loadUnaligned(fromByteOffset: offset, as: UInt64.self).littleEndian
            }
            let delivery: Delivery = Delivery(
                count: number(0),
                sequence: Sequence(number(1)),
                consumerSequence: number(2),
                time: Timestamp(number(3)),
                pending: number(4)
            )
            return Entry(delivery, lease: hasLeases ? number(5) : nil)
        }
        guard entries.allSatisfy({ $0.lease ?? 0 <= JobAnswer.leaseMax }) else { return nil }
    }

    package var payload: [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(5 + entries.count * Self.entryLength)
        bytes.appendLiteral(entries.first?.lease == nil ? "+ACK\0" : "+WPI\0")
        for entry in entries {
            bytes.appendInteger(entry.delivery.count)
            bytes.appendInteger(entry.delivery.sequence.rawValue)
            bytes.appendInteger(entry.delivery.consumerSequence)
            bytes.appendInteger(entry.delivery.time.rawValue)
            bytes.appendInteger(entry.delivery.pending)
            bytes.appendInteger(entry.lease ?? 0)
        }
        return bytes
    }

    /// Returns the byte that stands for an outcome in the reply.
    package static func byte(for outcome: AnswerOutcome) -> UInt8 {
        switch outcome {
        case .applied: 0
        case .stale: 1
        case .canceled: 2
        }
    }

    /// Reads the reply to `count` answers; `nil` if it is another one, such as an error.
    package static func outcomes(in reply: [UInt8], count: Int) -> [AnswerOutcome]? {
        guard reply.count == count, reply.allSatisfy({ $0 < outcomes.count }) else { return nil }
        return reply.map { outcomes[Int($0)] }
    }
}
