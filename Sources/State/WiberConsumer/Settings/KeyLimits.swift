import WiberBase

/// The pause and the limits that an operator has set for one key of a consumer
/// (docs/design/consumers.md#limits-and-weights).
///
///     field     encoding
///     flags     u8: 1 paused, 2 no rate, 4 own rate, 8 no in-flight limit,
///               16 own in-flight limit, 32 own weight
///     rate      only with flag 4: count u32, period in milliseconds u32
///     inFlight  only with flag 16: u32
///     weight    only with flag 32: u8
public struct KeyLimits: Equatable, Sendable {
    /// One limit of a key.
    public enum Limit<Value: Equatable & Sendable>: Equatable, Sendable {
        /// The consumer's limit for each key applies.
        case inherited
        /// The key has no limit.
        case unlimited
        /// The key has this limit.
        case own(Value)

        /// The limit as the API writes it; empty if it is inherited.
        var text: String {
            switch self {
            case .inherited: ""
            case .unlimited: Scheduling.unlimited.text
            case .own(let value): "\(value)"
            }
        }

        fileprivate var code: UInt8 {
            switch self {
            case .inherited: 0
            case .unlimited: 1
            case .own: 2
            }
        }

        fileprivate func value(inheriting inherited: Value?) -> Value? {
            switch self {
            case .inherited: inherited
            case .unlimited: nil
            case .own(let value): value
            }
        }
    }

    /// The weights that a key may have.
    public static let weights: ClosedRange<UInt8> = 1...100

    /// Whether no message of the key is delivered.
    public var isPaused = false
    /// The limit on the key's deliveries, including redeliveries.
    public var rate = Limit<MessageRate>.inherited
    /// The limit on the key's unacknowledged messages.
    public var inFlight = Limit<UInt32>.inherited
    /// The number of the key's turns in each round, which is among the ``weights``.
    public var weight: UInt8 = 1

    /// Creates the limits of a key that follows its consumer's settings.
    public init() {}

    /// Returns the rate that is in effect, if there is one.
    public func rate(in settings: Scheduling) -> MessageRate? {
        rate.value(inheriting: settings.keyRate)
    }

    /// Returns the limit on messages in flight that is in effect, which is 1 for an ordered key.
    public func inFlightMax(in settings: Scheduling) -> UInt32? {
        settings.keepsKeyOrder ? 1 : inFlight.value(inheriting: settings.keyInFlightMax)
    }

    var encoded: [UInt8] {
        let pause: UInt8 = isPaused ? 1 : 0
        let weighted: UInt8 = weight == 1 ? 0 : 32
        var bytes: [UInt8] = [pause | rate.code << 1 | inFlight.code << 3 | weighted]
        if case .own(let rate) = rate {
            bytes.appendInteger(UInt32(rate.count))
            bytes.appendInteger(UInt32(rate.period / 1_000_000))
        }
        if case .own(let most) = inFlight { bytes.appendInteger(most) }
        if weight != 1 { bytes.append(weight) }
        return bytes
    }

    init(_ reader: inout ByteReader) throws(CodecError) {
        let flags = try reader.integer(UInt8.self)
        let invalid = CodecError.invalid(field: "key limits", value: UInt64(flags))
        isPaused = flags & 1 != 0
        if flags & 2 != 0 { rate = .unlimited }
        if flags & 4 != 0 {
            let count = try reader.integer(UInt32.self)
            let period = try reader.integer(UInt32.self)
            guard let own = MessageRate("\(count)/\(period)ms") else { throw invalid }
            rate = .own(own)
        }
        if flags & 8 != 0 { inFlight = .unlimited }
        if flags & 16 != 0 { inFlight = .own(try reader.integer(UInt32.self)) }
        if flags & 32 != 0 { weight = try reader.integer() }
        guard encoded.first == flags, inFlight != .own(0), Self.weights.contains(weight) else {
            throw invalid
        }
    }
}
