import WiberAppProtocol
import WiberBase

/// Collects the body of an SQS request in either framing.
struct RequestBody {
    /// The longest body, in bytes, because escapes can make a message six times larger.
    static let lengthMax = 8 << 20
    static let tooLarge = Problem(.tooLong, "The request's body exceeds 8 MiB. Send less at once.")

    private let framing: RequestHead.Framing
    private var plain: [UInt8] = []
    private var chunks = ChunkedBody(lengthMax: lengthMax)

    /// The caller has checked a length that the head states.
    init(_ framing: RequestHead.Framing) { self.framing = framing }

    /// The data so far.
    var bytes: [UInt8] { framing == .chunked ? chunks.bytes : plain }

    var isComplete: Bool {
        switch framing {
        case .length(let length): plain.count == length
        case .chunked: chunks.isComplete
        }
    }

    /// Reads as much of `input` as belongs to the body, and returns the number of bytes consumed.
    mutating func read(_ input: UnsafeRawBufferPointer) throws(Problem) -> Int {
        guard case .length(let length) = framing else { return try chunks.read(input) }
        let part = UnsafeRawBufferPointer(rebasing: input.prefix(length - plain.count))
        plain.append(contentsOf: part)
        return part.count
    }
}

extension [UInt8] {
    /// Like `withUnsafeBytes`, which would lose the type of the error.
    func withRawBytes<Value>(
        _ body: (UnsafeRawBufferPointer) throws(Problem) -> Value
    ) throws(Problem) -> Value {
        try withUnsafeBufferPointer { (bytes) throws(Problem) in
            try body(UnsafeRawBufferPointer(bytes))
        }
    }
}
