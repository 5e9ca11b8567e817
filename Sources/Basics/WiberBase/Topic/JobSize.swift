/// The rules for the size of a new job (docs/design/sqs.md#queue-features).
public enum JobSize {
    /// The longest header block of a publish in bytes, which leaves space for the server's headers.
    public static let headersMax = 48 << 10

    /// Returns the bytes of a header block that count toward a limit on the size of a job.
    ///
    /// `Nats-Msg-Id` and the headers whose names start with `Wiber-` are free. A block that has
    /// no other header counts as absent.
    public static func countedLength(ofHeaders headers: UnsafeRawBufferPointer) -> Int {
        var free = 0
        var start = 0
        while let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: headers, from: start) {
            let line = UnsafeRawBufferPointer(rebasing: headers[start...end])
            if line.isHeader(.wiberNames) || line.isHeader(.id) { free += line.count }
            start = end + 1
        }
        let counted = headers.count - free
        return counted <= "NATS/1.0\r\n\r\n".utf8.count ? 0 : counted
    }
}
