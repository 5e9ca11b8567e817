import WiberBase
import WiberConsumer
import WiberJSON

/// A consumer's state as nats-server stores it.
struct SnapshotProgress {
    /// The maximum number of pending and redelivered messages that are read for one consumer.
    static let entriesMax = 1 << 19
    /// The field of `state` with ``records``, which nats-server ignores.
    static let recordsField = "wiber_records"
    static let tooLarge = SnapshotError.unsupported(
        "A consumer in the snapshot has too many unacknowledged messages. Acknowledge them or leave"
            + " out the consumers, and take a new snapshot."
    )

    /// The positions and the pending messages, without their numbers of deliveries.
    var progress = PortableProgress()
    /// The deliveries after the first of each message that has any, even if it is not pending.
    var redeliveries: [Sequence: UInt64] = [:]
    /// Wiber's own records of a consumer whose messages wait for their turns.
    var records: [UInt8]?

    /// Adds a pending message, whose wait began at `time` in nanoseconds since 1970.
    mutating func addPending(_ sequence: UInt64, firstDelivery: UInt64, time: Int64) {
        progress.pending.append(
            PortableProgress.Pending(
                sequence: Sequence(sequence),
                firstDelivery: firstDelivery,
                deliveries: 1,
                since: Timestamp(UInt64(clamping: time))
            )
        )
    }

    /// Returns the progress of a consumer with these settings.
    func resolved(for settings: ConsumerConfiguration) -> PortableProgress {
        var (result, others) = (progress, redeliveries)
        for index in result.pending.indices {
            let count = others.removeValue(forKey: result.pending[index].sequence) ?? 0
            result.pending[index].deliveries = min(count, UInt64(UInt32.max)) + 1
        }
        guard settings.deliveriesMax > 0 else { return result }
        result.exhausted = others.filter { $0.value >= settings.deliveriesMax - 1 }.keys.sorted()
        return result
    }
}

// MARK: - The JSON of nats-server 2.15

extension SnapshotProgress {
    /// Writes the fields of `state`.
    static func write(
        _ progress: PortableProgress,
        deliveriesMax: UInt64,
        into json: inout JSONWriter
    ) {
        for (name, position) in [
            ("delivered", progress.delivered), ("ack_floor", progress.ackFloor),
        ] {
            json.object(name) { json in
                json.field("consumer_seq", position.consumer)
                json.field("stream_seq", position.stream.rawValue)
            }
        }
        json.object("pending") { json in
            for entry in progress.pending {
                json.object("\(entry.sequence.rawValue)") { json in
                    json.field("Sequence", entry.firstDelivery)
                    json.field("Timestamp", signed: Int64(clamping: entry.since.rawValue))
                }
            }
        }
        json.object("redelivered") { json in
            for entry in progress.pending where entry.deliveries > 1 {
                json.field("\(entry.sequence.rawValue)", entry.deliveries - 1)
            }
            for sequence in progress.exhausted {
                json.field("\(sequence.rawValue)", max(1, deliveriesMax))
            }
        }
    }

    /// Reads the object that `state` holds.
    mutating func read(_ json: inout JSONReader) throws(JSONError) {
        try json.object { (name, json) throws(JSONError) in
            guard !json.takeNull() else { return }
            switch name {
            case "delivered": progress.delivered = try Self.position(&json)
            case "ack_floor": progress.ackFloor = try Self.position(&json)
            case Self.recordsField: records = try json.base64()
            case "pending":
                try json.object { (key, json) throws(JSONError) in
                    try readPending(Self.sequence(key, json), &json)
                }
            case "redelivered":
                try json.object { (key, json) throws(JSONError) in
                    let sequence = Sequence(try Self.sequence(key, json))
                    redeliveries[sequence] = try json.unsigned()
                    try Self.check(count: redeliveries.count, json)
                }
            case _: try json.skip()
            }
        }
    }

    private mutating func readPending(
        _ sequence: UInt64,
        _ json: inout JSONReader
    ) throws(JSONError) {
        var (firstDelivery, time): (UInt64?, Int64?) = (nil, nil)
        try json.object { (name, json) throws(JSONError) in
            switch name {
            case "Sequence": firstDelivery = try json.unsigned()
            case "Timestamp": time = try json.integer()
            case _: try json.skip()
            }
        }
        addPending(sequence, firstDelivery: firstDelivery ?? 0, time: time ?? 0)
        try Self.check(count: progress.pending.count, json)
    }

    private static func check(count: Int, _ json: JSONReader) throws(JSONError) {
        guard count > entriesMax else { return }
        throw json.error("at most \(entriesMax) unacknowledged messages")
    }

    private static func sequence(_ key: String, _ json: JSONReader) throws(JSONError) -> UInt64 {
        guard let sequence = UInt64(key) else { throw json.error("a sequence") }
        return sequence
    }

    private static func position(_ json: inout JSONReader) throws(JSONError) -> ConsumerPosition {
        var position = ConsumerPosition()
        try json.object { (name, json) throws(JSONError) in
            switch name {
            case "consumer_seq": position.consumer = try json.unsigned() ?? 0
            case "stream_seq": position.stream = Sequence(try json.unsigned() ?? 0)
            case _: try json.skip()
            }
        }
        return position
    }
}

// MARK: - The file `o.dat` of nats-server 2.10 to 2.14

extension SnapshotProgress {
    /// Reads the bytes 22 and 2, and then these varints.
    ///
    ///     ack floor    consumer sequence, stream sequence
    ///     delivered    consumer sequence, stream sequence
    ///     pending      count; if there are any, a time in seconds; for each, its stream sequence,
    ///                  its consumer sequence and its age in seconds at that time
    ///     redelivered  count; for each, its stream sequence and its redeliveries
    ///
    /// The sequences in the lists are relative to the ack floor, and wrap around below it.
    mutating func read(file reader: inout ByteReader) throws(SnapshotError) {
        guard try reader.take(2).elementsEqual([22, 2]) else { throw .corrupt("unknown o.dat") }
        let floor = (consumer: try reader.varint(), stream: try reader.varint())
        progress.ackFloor = ConsumerPosition(
            consumer: floor.consumer,
            stream: Sequence(floor.stream)
        )
        progress.delivered.consumer = try reader.varint()
        progress.delivered.stream = Sequence(try reader.varint())
        let pendingCount = try reader.varint()
        guard pendingCount <= Self.entriesMax else { throw Self.tooLarge }
        let base = pendingCount > 0 ? try reader.zigzag() : 0
        for _ in 0..<pendingCount {
            addPending(
                try reader.varint() &+ floor.stream,
                firstDelivery: try reader.varint() &+ floor.consumer,
                time: (base &- (try reader.zigzag())) &* 1_000_000_000
            )
        }
        let redeliveredCount = try reader.varint()
        guard redeliveredCount <= Self.entriesMax else { throw Self.tooLarge }
        for _ in 0..<redeliveredCount {
            let sequence = Sequence(try reader.varint() &+ floor.stream)
            redeliveries[sequence] = try reader.varint()
        }
    }
}
