/// The way in which the delivery of a job has ended, unless the job is done
/// (docs/design/jobs.md#answers-and-leases).
///
/// The log stores the raw values.
public enum DeliveryEnd: UInt8, CaseIterable, Sendable {
    /// The delivery is still running, or neither its worker nor its lease has ended it.
    case unanswered = 0
    /// Its lease has ended.
    case timeout = 1
    /// Its worker has reported a failure.
    case failure = 2
    /// It was handed back.
    case release = 3
    /// Its worker has given up on the job.
    case termination = 4
}

/// The last delivery of a dead job, by which a late answer finds the job
/// (docs/design/jobs.md#answers-and-leases).
///
///     Wiber-Dead-Receipt: @<sequence>.<time> <deliveries> <releases> <end>
public struct DeadReceipt: Equatable, Sendable {
    /// The number of deliveries.
    public let deliveries: UInt64
    /// The number of those that were handed back.
    public let releases: UInt64
    /// The end of the last delivery.
    public let end: DeliveryEnd

    /// Creates a receipt from its parts.
    public init(deliveries: UInt64, releases: UInt64, end: DeliveryEnd) {
        self.deliveries = deliveries
        self.releases = min(releases, deliveries)
        self.end = end
    }

    /// Reads the receipt of a dead job, or returns `nil` if it has none.
    public init?(headers: UnsafeRawBufferPointer?) {
        guard let value = NATSHeaders.bytes(of: .deadReceipt, in: headers) else { return nil }
        let numbers = value.split(separator: UInt8(ascii: " ")).dropFirst().compactMap {
            UInt64(String(decoding: $0, as: UTF8.self))
        }
        guard numbers.count == 3, let end = DeliveryEnd(rawValue: UInt8(clamping: numbers[2]))
        else { return nil }
        self.init(deliveries: numbers[0], releases: numbers[1], end: end)
    }

    /// Returns the attempts of a dead job, or `nil` if its headers do not state them.
    public static func attempts(in headers: UnsafeRawBufferPointer?) -> UInt64? {
        if let receipt = Self(headers: headers) { return receipt.deliveries - receipt.releases }
        let text = NATSHeaders.text(of: .deadDeliveries, in: headers)
        return text.flatMap { UInt32($0) }.map { UInt64($0) }
    }

    /// Returns the header's value for a job that was delivered with this sequence and timestamp.
    public func value(sequence: Sequence, time: Timestamp) -> [UInt8] {
        Self.alias(sequence: sequence, time: time).id
            + " \(deliveries) \(releases) \(end.rawValue)".utf8
    }

    /// Returns the second identity under which the index lists such a dead job.
    public static func alias(sequence: Sequence, time: Timestamp) -> JobIdentity {
        JobIdentity(key: [], id: Array("@\(sequence.rawValue).\(time.rawValue)".utf8))
    }

    /// Lends the index name of a dead job's ``alias(sequence:time:)`` to `use`, if it has one.
    static func withAlias(of body: MessageBody, _ use: (UnsafeRawBufferPointer) -> Void) {
        guard let value = body.headers.flatMap({ NATSHeaders.value(of: .deadReceipt, in: $0) })
        else { return }
        let id = UnsafeRawBufferPointer(rebasing: value.prefix(64).prefix { $0 != 0x20 })
        JobIdentity.withName(key: UnsafeRawBufferPointer(start: nil, count: 0), id: id, use)
    }
}
