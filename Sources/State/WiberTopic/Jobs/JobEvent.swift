public import WiberBase

/// A fact about a job that its queue's deduplication window has (docs/design/jobs.md#outcomes).
///
/// The digest is that of the job's ``JobIdentity/indexName``, with another first byte. A time follows
/// the name, in little-endian order. ``DedupRule`` uses the bytes 3 and 4.
///
///     first byte  event
///     .           published
///     1, 2        ended
///     5           died
///     6           canceledWhileDead
///     7, 8        endedJob
///     9           canceledDeadJob
public enum JobEvent: Equatable, Sendable {
    /// A job was published with its ID as `Nats-Msg-Id`.
    case published
    /// The newest job with the ID has ended.
    case ended(JobOutcome)
    /// The newest job with the ID has died.
    case died
    /// A dead job was canceled, which need not be the newest with its ID.
    case canceledWhileDead
    /// The job that was published at this time has ended.
    case endedJob(JobOutcome, created: Timestamp)
    /// The job that has died at this time was canceled.
    case canceledDeadJob(died: Timestamp)

    /// The way in which the job has ended, or `nil` if the event is not an end.
    public var outcome: JobOutcome? {
        switch self {
        case .published, .died: nil
        case .ended(let outcome), .endedJob(let outcome, _): outcome
        case .canceledWhileDead, .canceledDeadJob: .canceled
        }
    }

    /// The number of rows from the event to the last one of its end, which may be a result.
    public var distanceToLastRow: UInt64 {
        switch self {
        case .published, .ended, .died, .canceledWhileDead: 0
        case .endedJob: 1
        case .canceledDeadJob: 2
        }
    }

    fileprivate var code: (firstByte: UInt8, time: Timestamp?) {
        switch self {
        case .published: (UInt8(ascii: "."), nil)
        case .ended(let outcome): (outcome.rawValue, nil)
        case .died: (5, nil)
        case .canceledWhileDead: (6, nil)
        case .endedJob(let outcome, let created): (6 + outcome.rawValue, created)
        case .canceledDeadJob(let died): (9, died)
        }
    }

    /// Returns the event's digest for the job with this ``JobIdentity/indexName``.
    public func digest(ofName name: UnsafeRawBufferPointer, _ digester: Digester) -> Digest128 {
        let (firstByte, time) = code
        let length: Int = name.count + (time == nil ? 0 : 8)
        return withUnsafeTemporaryAllocation(byteCount: length, alignment: 1) { bytes in
            bytes.copyMemory(from: name)
            bytes[0] = firstByte
            if let number = time?.rawValue.littleEndian {
                bytes.storeBytes(of: number, toByteOffset: name.count, as: UInt64.self)
            }
            return digester(UnsafeRawBufferPointer(rebasing: bytes[..<length]))
        }
    }
}

extension JobIdentity {
    /// Returns the digest of an event of the job.
    public func digest(of event: JobEvent, _ digester: Digester) -> Digest128 {
        indexName.withUnsafeBytes { event.digest(ofName: $0, digester) }
    }
}
