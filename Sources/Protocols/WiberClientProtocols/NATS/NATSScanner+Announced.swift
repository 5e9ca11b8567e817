import WiberBase

extension NATSScanner {
    /// The size that the `PUB` or `HPUB` at the start of `bytes` announces, in bytes.
    ///
    /// The result is `nil` if the first line is incomplete. It is meaningful only for input that
    /// ``next(in:takesHeaders:payloadMax:)`` has found valid but incomplete.
    public static func announcedSize(in bytes: UnsafeRawBufferPointer) -> Int? {
        let start = UnsafeRawBufferPointer(rebasing: bytes.prefix(2 * NATSLimits.controlLineMax))
        guard let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: start, from: 0),
            let digits = start[..<end].split(whereSeparator: { $0 <= UInt8(ascii: " ") }).last
        else { return nil }
        return Int(String(decoding: digits, as: UTF8.self))
    }
}
