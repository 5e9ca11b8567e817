import WiberBase
import WiberSQS

/// The jobs of one request in one buffer, so that they can be borrowed together.
struct JobBuffer {
    private var bytes: [UInt8] = []
    /// The end of each part of each job.
    private var ends: [(subject: Int, headers: Int, payload: Int)] = []

    /// Creates an empty buffer with the usual capacity for some messages.
    init(for messages: some Collection<NewMessage>) {
        var capacity: Int = 512 * messages.count
        for message in messages { capacity += message.size }
        bytes.reserveCapacity(capacity)
        ends.reserveCapacity(messages.count)
    }

    /// Adds a job, whose header block `appendHeaders` appends.
    mutating func append(
        _ subject: [UInt8],
        payload: [UInt8],
        appendHeaders: (inout [UInt8]) -> Void
    ) {
        bytes += subject
        let subjectEnd: Int = bytes.count
        appendHeaders(&bytes)
        ends.append((subjectEnd, bytes.count, bytes.count + payload.count))
        bytes += payload
    }

    func withPublishes(_ body: ([NATSPublish]) -> Void) {
        bytes.withUnsafeBytes { bytes in
            var start: Int = 0
            let publishes: [NATSPublish] = ends.map { end in
                defer { start = end.payload }
                return NATSPublish(
                    subject: .init(rebasing: bytes[start..<end.subject]),
                    headers: .init(rebasing: bytes[end.subject..<end.headers]),
                    payload: .init(rebasing: bytes[end.headers..<end.payload])
                )
            }
            body(publishes)
        }
    }
}
