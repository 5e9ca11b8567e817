import WiberBase

/// The result with which a worker finishes a job (docs/design/jobs.md#results).
public enum JobOutput: Equatable, Sendable {
    /// One JSON value in UTF-8.
    case json([UInt8])
    /// Any bytes, which a queue stores from feature level 2 on.
    case bytes([UInt8])
    /// The job has had a result, which cannot be stored.
    case dropped

    /// The size of the largest result, in bytes.
    ///
    /// It shares one chunk with its key, its ID and the job's remnants.
    public static let lengthMax = ChunkHeader.bodiesTarget - (4 << 10)
    /// No JSON starts with this byte, so a node of version 0.4 reports such a result as dropped.
    private static let bytesMark: UInt8 = 0

    /// Reads the ``stored`` form, and does not check its JSON.
    public init(stored: [UInt8]) {
        self = stored.first == Self.bytesMark ? .bytes(Array(stored.dropFirst())) : .json(stored)
    }

    /// The value of the job's `JobResult`: the JSON, or the byte 0 and the bytes.
    public var stored: [UInt8]? {
        switch self {
        case .json(let json): json
        case .bytes(let bytes): [Self.bytesMark] + bytes
        case .dropped: nil
        }
    }

    /// The size in bytes.
    public var length: Int {
        switch self {
        case .json(let bytes), .bytes(let bytes): bytes.count
        case .dropped: 0
        }
    }
}
