public import WiberBase

extension CheckpointPiece {
    /// Returns the records of a piece, with another dead-letter topic for its consumers.
    ///
    /// - Throws: ``CodecError`` if a record cannot be decoded.
    public static func redirecting(
        _ records: UnsafeRawBufferPointer,
        deadLettersTo topic: ByteString
    ) throws(CodecError) -> [UInt8] {
        var reader = ByteReader(records)
        var bytes: [UInt8] = []
        while reader.remaining > 0 {
            let start = records.count - reader.remaining
            if case .define(var definition) = try ConsumerRecord.decode(&reader) {
                definition.configuration.deadLetterTopic = topic
                ConsumerRecord.define(definition).encode(into: &bytes)
            } else {
                bytes += records[start..<records.count - reader.remaining]
            }
        }
        return bytes
    }
}
