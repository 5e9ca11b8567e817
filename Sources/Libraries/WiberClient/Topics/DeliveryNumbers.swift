/// The numbers in the reply subject of a delivery, which are read without an allocation.
///
/// The subject is `$JS.ACK.[domain.account.]topic.consumer.count.sequence.number.time.pending`. The
/// longer form can have further tokens.
struct DeliveryNumbers {
    private static let prefix: StaticString = "$JS.ACK."
    private static let dot: UInt8 = UInt8(ascii: ".")

    let deliveryCount: UInt64
    let sequence: UInt64
    let consumerSequence: UInt64
    let time: UInt64
    let pending: UInt64

    /// Fails unless the subject has five valid numbers in their places.
    init?(_ bytes: UnsafeBufferPointer<UInt8>) {
        guard bytes.count <= Subjects.lineLengthMax,
            Self.prefix.withUTF8Buffer({ bytes.starts(with: $0) })
        else { return nil }
        var dotsAhead: Int = bytes.count { $0 == Self.dot } == 8 ? 4 : 6
        var offset: Int = 0
        while dotsAhead > 0, offset < bytes.count {
            if bytes[offset] == Self.dot { dotsAhead -= 1 }
            offset += 1
        }
        guard let deliveryCount = Self.number(in: bytes, &offset),
            let sequence = Self.number(in: bytes, &offset),
            let consumerSequence = Self.number(in: bytes, &offset),
            let time = Self.number(in: bytes, &offset),
            let pending = Self.number(in: bytes, &offset)
        else { return nil }
        (self.deliveryCount, self.sequence) = (deliveryCount, sequence)
        (self.consumerSequence, self.time, self.pending) = (consumerSequence, time, pending)
    }

    /// Reads the token at `offset`, and moves that to the next token.
    private static func number(in bytes: UnsafeBufferPointer<UInt8>, _ offset: inout Int) -> UInt64?
    {
        var (number, end): (UInt64, Int) = (0, offset)
        while end < bytes.count, bytes[end] != dot {
            let digit: UInt64 = UInt64(bytes[end] &- UInt8(ascii: "0"))
            guard digit < 10, number <= (.max - digit) / 10 else { return nil }
            number = number * 10 + digit
            end += 1
        }
        guard end > offset else { return nil }
        offset = end + 1
        return number
    }
}
