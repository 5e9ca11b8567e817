/// The ID of a job in a queue with `ids: uuid`: a version 7 UUID (RFC 9562 §5.7,
/// docs/design/sqs.md#queue-features).
///
/// The timestamps of a topic are strictly increasing, so no two of its jobs have the same UUID.
///
///     bit  size  field
///     0    48    the job's first timestamp, in Unix milliseconds
///     48   4     the version 7
///     52   12    the high bits of the nanoseconds within that millisecond
///     64   2     the variant 2
///     66   8     the low bits of those nanoseconds
///     74   54    the ``Source``
public struct JobUUID: Hashable, Sendable {
    /// The part of its UUIDs that stands for a queue.
    ///
    /// It is a hash of the name, which a restore and a standby keep, also in another account. The
    /// reply to a duplicate is made from it again, and must name the same job.
    public struct Source: Hashable, Sendable {
        fileprivate let bits: UInt64

        /// Creates the source of a queue with `ids: uuid`, or returns `nil` for any other topic.
        public init?(_ topic: borrowing TopicConfiguration) {
            guard topic.stream.queue?.usesUUIDs == true else { return nil }
            self.init(queue: topic.name)
        }

        /// Creates the source of any queue.
        public init(queue: ByteString) {
            // FNV-1a
            var hash: UInt64 = 0xcbf2_9ce4_8422_2325
            for byte in queue.utf8 {
                hash = (hash ^ UInt64(byte)) &* 0x100_0000_01b3
            }
            bits = (hash ^ hash >> 54) & (1 << 54 - 1)
        }
    }

    /// The length of the ``text``, in bytes.
    public static let textLength = 36

    /// The first 64 bits.
    public let high: UInt64
    /// The last 64 bits.
    public let low: UInt64

    /// Creates the UUID of the job whose first timestamp is `created`.
    public init(created: Timestamp, in source: Source) {
        let (milliseconds, rest) = created.rawValue.quotientAndRemainder(dividingBy: 1_000_000)
        high = milliseconds << 16 | 0x7000 | rest >> 8
        low = 1 << 63 | (rest & 0xff) << 54 | source.bits
    }

    /// Creates a UUID from its bits.
    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// Reads the ``text`` of a version 7 UUID, or returns `nil` for any other ID.
    public init?(text: some Collection<UInt8>) {
        let digits = text.filter { $0 != UInt8(ascii: "-") }
        guard digits.count == 32,
            let high = UInt64(String(decoding: digits[..<16], as: UTF8.self), radix: 16),
            let low = UInt64(String(decoding: digits[16...], as: UTF8.self), radix: 16)
        else { return nil }
        self.init(high: high, low: low)
        guard high >> 12 & 15 == 7, self.text.elementsEqual(text) else { return nil }
    }

    /// The job's first timestamp.
    public var created: Timestamp {
        Timestamp((high >> 16) &* 1_000_000 &+ ((high & 0xfff) << 8 | low >> 54 & 0xff))
    }

    /// The usual form, with lowercase digits and four hyphens.
    public var text: [UInt8] {
        [UInt8](unsafeUninitializedCapacity: Self.textLength) { text, count in
            for index in 0..<32 {
                if index == 8 || index == 12 || index == 16 || index == 20 {
                    text[count] = UInt8(ascii: "-")
                    count += 1
                }
                let bits: UInt64 = (index < 16 ? high : low) &>> UInt64(60 - 4 * (index & 15))
                text[count] = Hexadecimal.digit(UInt8(bits & 15))
                count += 1
            }
        }
    }
}
