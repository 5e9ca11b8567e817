import WiberBase

/// The waiting retries that a checkpoint has yet to state, because they are too many for one turn.
public struct DeferredRetries: Sendable {
    private var rest: [(name: ByteString, from: Sequence)]

    /// Lists the retries that ``ConsumerState/checkpointWithoutRetries`` lacks.
    public init(of state: ConsumerState) {
        rest = state.all.reversed().filter { $0.progress.retryingCount > 0 }.map {
            ($0.definition.configuration.name, .zero)
        }
    }

    /// Whether the checkpoint is complete.
    public var isEmpty: Bool { rest.isEmpty }

    /// Returns the records for one more log entry, or `nil` if the checkpoint is complete.
    ///
    /// The state may have changed since the last call, if the reader also gets those changes.
    public mutating func nextPiece(of state: ConsumerState) -> [UInt8]? {
        guard let (name, start) = rest.popLast() else { return nil }
        guard let consumer = state[name] else { return [] }
        var writer = RecordWriter()
        let id = consumer.definition.id
        if let next = writer.restateRetries(of: consumer.progress, id: id, from: start) {
            rest.append((name, next))
        }
        return Array(writer.pieces.joined())
    }
}
