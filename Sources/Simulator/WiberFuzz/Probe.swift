import WiberJetStream

/// The entry point that the fuzzer and the corpus tests share.
public enum Probe {
    /// Passes an input to the probe that its first bytes select, and traps if a property fails.
    public static func check(_ bytes: UnsafeRawBufferPointer) {
        if JetStreamSubject.isJetStream(bytes) {
            JetStreamProbe.check(bytes)
        } else if bytes.starts(with: ConsumerStateProbe.prefix) {
            let records = bytes.dropFirst(ConsumerStateProbe.prefix.count)
            ConsumerStateProbe.check(UnsafeRawBufferPointer(rebasing: records))
        } else if bytes.starts(with: CheckpointProbe.prefix) {
            let contents = bytes.dropFirst(CheckpointProbe.prefix.count)
            CheckpointProbe.check(UnsafeRawBufferPointer(rebasing: contents))
        } else {
            NATSProbe.check(bytes)
        }
    }
}
