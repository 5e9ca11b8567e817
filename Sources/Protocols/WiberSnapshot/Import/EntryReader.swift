import WiberBase
import WiberJSON
import WiberJetStream

/// Reads the format of nats-server 2.15, which ``SnapshotEntry`` describes.
struct EntryReader: SnapshotFormat {
    private static let stateLengthMax = 1 << 20

    private(set) var hasEnded = false
    /// The number of consumers that are still to come; `nil` before `state.json`.
    private var consumerCount: UInt64?

    var hasAllConsumers: Bool { consumerCount == 0 }

    mutating func read(
        _ reader: inout ByteReader,
        into blocks: inout BlockAssembler
    ) throws(SnapshotError) {
        let entry = try SnapshotEntry.decode(&reader)
        guard entry.nameLength <= NATSPublish.subjectMax else {
            throw .corrupt("a name is too long")
        }
        let name = try reader.take(Int(entry.nameLength))
        guard let consumerCount else { return try readState(entry, name, &reader, &blocks) }
        if consumerCount > 0 {
            try readConsumer(entry, name, &reader, &blocks)
            self.consumerCount = consumerCount - 1
        } else if entry == SnapshotEntry() {
            hasEnded = true
        } else {
            try blocks.checkLength(entry.headerLength, of: entry.sequence)
            try blocks.checkLength(entry.payloadLength, of: entry.sequence)
            let message = NATSPublish(
                subject: name,
                headers: try reader.take(Int(entry.headerLength)),
                payload: try reader.take(Int(entry.payloadLength))
            )
            try blocks.add(message, sequence: entry.sequence, time: entry.time)
        }
    }

    private mutating func readState(
        _ entry: SnapshotEntry,
        _ name: UnsafeRawBufferPointer,
        _ reader: inout ByteReader,
        _ blocks: inout BlockAssembler
    ) throws(SnapshotError) {
        guard name.elementsEqual(SnapshotEntry.stateName), entry.headerLength == 0,
            entry.payloadLength <= Self.stateLengthMax
        else { throw .corrupt("state.json is missing") }
        let json = Array(try reader.take(Int(entry.payloadLength)))
        blocks.work += 32 * json.count
        guard let state = try? SnapshotState.table.decode(json) else {
            throw .corrupt("state.json is invalid")
        }
        try blocks.reach(max(state.last, Sequence(state.first).previous.rawValue))
        consumerCount = state.consumerCount
    }

    private func readConsumer(
        _ entry: SnapshotEntry,
        _ name: UnsafeRawBufferPointer,
        _ reader: inout ByteReader,
        _ blocks: inout BlockAssembler
    ) throws(SnapshotError) {
        guard name.starts(with: SnapshotEntry.consumerPrefix), entry.headerLength == 0 else {
            throw .corrupt("a consumer is missing")
        }
        guard entry.payloadLength <= BlockAssembler.consumerLengthMax else {
            throw SnapshotProgress.tooLarge
        }
        var json = JSONReader(try reader.take(Int(entry.payloadLength)))
        blocks.work += 32 * Int(entry.payloadLength)
        var (settings, progress): ([UInt8]?, SnapshotProgress?) = (nil, nil)
        do throws(JSONError) {
            try json.object { (field, json) throws(JSONError) in
                switch field {
                case "config": settings = Array(try json.rawValue())
                case "state":
                    progress = SnapshotProgress()
                    try progress?.read(&json)
                case _: try json.skip()
                }
            }
            try json.end()
        } catch {
            throw .corrupt("a consumer is invalid: \(error)")
        }
        guard let settings, let progress else { throw .corrupt("a consumer is incomplete") }
        try blocks.addConsumer(
            named: ByteString(bytes: name.dropFirst(SnapshotEntry.consumerPrefix.count)),
            settings: settings,
            created: Timestamp(UInt64(clamping: entry.time)),
            progress
        )
    }
}
