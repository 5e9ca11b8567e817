public import WiberBase

/// A consumer as the records describe it.
public struct StoredConsumer: Sendable {
    /// The settings and the start.
    public internal(set) var definition: ConsumerDefinition
    /// The cursor and the open messages.
    public internal(set) var progress: ConsumerProgress

    /// Creates a consumer that has delivered nothing.
    public init(_ definition: ConsumerDefinition) {
        self.definition = definition
        progress = ConsumerProgress(start: definition.start)
    }
}

/// The consumers of a topic, as a function of the records that were applied.
///
/// Every replica keeps one for the state entries of its log (decision 33).
public struct ConsumerState: Sendable {
    private var consumers: [UInt64: StoredConsumer] = [:]
    private var idOfName: [String: UInt64] = [:]

    /// Creates a state without consumers.
    public init() {}

    /// The number of consumers.
    public var count: Int { consumers.count }

    /// The consumers, sorted by ID.
    public var all: [StoredConsumer] {
        consumers.values.sorted { $0.definition.id < $1.definition.id }
    }

    /// The consumer with this name.
    public subscript(name: String) -> StoredConsumer? { idOfName[name].flatMap { consumers[$0] } }

    /// Records that recreate this state, in pieces that each fit into a log entry.
    ///
    /// Equal states have equal checkpoints.
    public var checkpoint: [[UInt8]] {
        var writer = RecordWriter()
        for consumer in all { writer.restate(consumer.definition, consumer.progress) }
        return writer.pieces
    }

    /// Applies encoded records.
    ///
    /// - Throws: ``CodecError`` at the first invalid record. The earlier ones stay applied.
    public mutating func apply(_ records: UnsafeRawBufferPointer) throws(CodecError) {
        var reader = ByteReader(records)
        while reader.remaining > 0 { apply(try ConsumerRecord.decode(&reader)) }
    }

    private mutating func apply(_ record: ConsumerRecord) {
        switch record {
        case .define(let definition): define(definition)
        case .delete(let id):
            guard let old = consumers.removeValue(forKey: id) else { return }
            idOfName[old.definition.configuration.name] = nil
        case .progress(let id, let marks, let runs):
            guard let index = consumers.index(forKey: id) else { return }
            consumers.values[index].progress.marks = marks
            for run in runs { consumers.values[index].progress.apply(run) }
        }
    }

    private mutating func define(_ definition: ConsumerDefinition) {
        let name = definition.configuration.name
        guard idOfName[name] == definition.id, let index = consumers.index(forKey: definition.id)
        else {
            if let other = idOfName[name] { apply(.delete(id: other)) }
            apply(.delete(id: definition.id))
            consumers[definition.id] = StoredConsumer(definition)
            idOfName[name] = definition.id
            return
        }
        if consumers.values[index].definition.configuration.filters
            != definition.configuration.filters
        {
            consumers.values[index].progress.marks.scanFrom = .zero
        }
        consumers.values[index].definition = definition
    }
}
