import WiberPeerProtocol

extension [Frame] {
    /// The frames in a stream, up to the first invalid one.
    init(decoding bytes: [UInt8]) {
        var reader = FrameReader()
        var frames: [Frame] = []
        _ = bytes.withUnsafeBytes { reader.read($0, into: &frames) }
        self = frames
    }

    var encoded: [UInt8] {
        reduce(into: []) { FrameWriter.write($1, sequence: 0, into: &$0) }
    }
}
