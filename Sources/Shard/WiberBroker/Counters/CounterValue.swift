/// An integer of up to ``digitsMax`` decimal digits.
struct CounterValue: Equatable {
    /// The limit keeps a frame with the replies to 4,096 increments small.
    static let digitsMax = 256
    static let zero = CounterValue(digits: [], isNegative: false)

    /// The digits from the lowest one on, without leading zeros.
    private let digits: [UInt8]
    private let isNegative: Bool

    private init(digits: [UInt8], isNegative: Bool) {
        self.digits = Array(digits.prefix((digits.lastIndex { $0 != 0 } ?? -1) + 1))
        self.isNegative = isNegative && !self.digits.isEmpty
    }

    /// Parses decimal digits with an optional sign.
    init?(_ text: [UInt8]) {
        let isNegative = text.first == UInt8(ascii: "-")
        let number = text.dropFirst(isNegative || text.first == UInt8(ascii: "+") ? 1 : 0)
        guard (1...Self.digitsMax).contains(number.count),
            number.allSatisfy({ (48...57).contains($0) })
        else { return nil }
        self.init(digits: number.reversed().map { $0 - 48 }, isNegative: isNegative)
    }

    var isTooLong: Bool { digits.count > Self.digitsMax }
    var negated: CounterValue { Self(digits: digits, isNegative: !isNegative) }

    var text: String {
        let number = String(decoding: digits.reversed().map { $0 + 48 }, as: UTF8.self)
        return digits.isEmpty ? "0" : isNegative ? "-" + number : number
    }

    static func + (left: Self, right: Self) -> Self {
        let isLeftSmaller =
            left.digits.count == right.digits.count
            ? left.digits.reversed().lexicographicallyPrecedes(right.digits.reversed())
            : left.digits.count < right.digits.count
        let (large, small) = isLeftSmaller ? (right, left) : (left, right)
        let sign = left.isNegative == right.isNegative ? 1 : -1
        var (digits, carry) = (large.digits + [0], 0)
        for index in digits.indices {
            let other = index < small.digits.count ? Int(small.digits[index]) : 0
            let sum = Int(digits[index]) + sign * other + carry
            carry = sum < 0 ? -1 : sum / 10
            digits[index] = UInt8(sum - 10 * carry)
        }
        return Self(digits: digits, isNegative: large.isNegative)
    }
}
