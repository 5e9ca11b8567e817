import WiberBase

/// Collects a body with the chunked transfer coding (RFC 9112 §7.1).
public struct ChunkedBody: Sendable {
    private enum Stage {
        case size
        /// This many bytes of the chunk are missing.
        case data(Int)
        case endOfData
        case trailer
        case complete
    }

    /// The longest line with a size, or of the trailer, in bytes.
    private static let lineLengthMax = 1_024
    private static let trailerLinesMax = 16

    /// The data so far.
    public private(set) var bytes: [UInt8] = []
    private var stage = Stage.size
    private var trailerLineCount = 0
    private let lengthMax: Int

    /// Starts a body that may have `lengthMax` bytes.
    public init(lengthMax: Int) { self.lengthMax = lengthMax }

    /// Whether the body has ended.
    public var isComplete: Bool { if case .complete = stage { true } else { false } }

    /// Reads as much of `input` as belongs to the body, and returns the number of bytes consumed.
    ///
    /// - Throws: The answer to a malformed or oversized body, after which the connection must end.
    public mutating func read(_ input: UnsafeRawBufferPointer) throws(Problem) -> Int {
        var offset = 0
        while offset < input.count, !isComplete {
            if case .data(let missing) = stage {
                let part = UnsafeRawBufferPointer(rebasing: input[offset...].prefix(missing))
                bytes.append(contentsOf: part)
                offset += part.count
                stage = part.count == missing ? .endOfData : .data(missing - part.count)
                continue
            }
            let window = UnsafeRawBufferPointer(
                rebasing: input[offset...].prefix(Self.lineLengthMax)
            )
            guard let end = ByteSearch.firstIndex(of: 10, in: window, from: 0) else {
                guard window.count < Self.lineLengthMax else { throw Self.malformed }
                break
            }
            guard end > 0, window[end - 1] == 13 else { throw Self.malformed }
            try read(line: window[..<(end - 1)])
            offset += end + 1
        }
        return offset
    }

    private mutating func read(line: Slice<UnsafeRawBufferPointer>) throws(Problem) {
        guard line.allSatisfy(\.isFieldText) else { throw Self.malformed }
        switch stage {
        case .size:
            let digits = line.prefix { $0.hexadecimalValue != nil }
            guard (1...15).contains(digits.count),
                line.dropFirst(digits.count).first ?? UInt8(ascii: ";") == UInt8(ascii: ";")
            else { throw Self.malformed }
            let size = digits.reduce(0) { $0 << 4 | Int($1.hexadecimalValue ?? 0) }
            guard size <= lengthMax - bytes.count else { throw .tooLarge(lengthMax) }
            stage = size == 0 ? .trailer : .data(size)
        case .endOfData:
            guard line.isEmpty else { throw Self.malformed }
            stage = .size
        case .trailer:
            trailerLineCount += 1
            guard trailerLineCount <= Self.trailerLinesMax else { throw Self.malformed }
            if line.isEmpty { stage = .complete }
        case .data, .complete: break
        }
    }

    private static var malformed: Problem {
        .malformed("The chunks of the body are malformed. Send the body with Content-Length.")
    }
}
