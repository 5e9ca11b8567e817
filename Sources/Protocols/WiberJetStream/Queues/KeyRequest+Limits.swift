import WiberBase
public import WiberConsumer

extension KeyRequest {
    /// Returns the limits of the key after this request, which was sent to `endpoint`.
    ///
    /// - Throws: ``APIError`` if the request is invalid, or does not fit the consumer's settings.
    public func applied(
        to old: KeyLimits,
        by endpoint: Endpoint,
        in settings: Scheduling
    ) throws(APIError) -> KeyLimits {
        try Self.require(
            settings.keySource != nil,
            "The consumer has no key. Create a queue or a consumer with --key."
        )
        try Self.require(
            KeyRecords.keyLengths.contains(key.utf8.count),
            "The key must have 1 to \(KeyRecords.keyLengths.upperBound) bytes."
        )
        if case .token? = settings.keySource {
            try Self.require(
                key != "*" && key != ">" && !key.utf8.contains(where: ". ".utf8.contains),
                "The key is one token of a subject, so it has no dot or space, and is no wildcard."
            )
        }
        var new = old
        let hasLimits = !rate.isEmpty || !inFlight.isEmpty || !weight.isEmpty
        guard endpoint == .keyLimit else {
            try Self.require(!hasLimits, "Only CONSUMER.KEY.LIMIT takes a limit or a weight.")
            if endpoint != .keyInfo { new.isPaused = endpoint == .keyPause }
            return new
        }
        try Self.require(
            hasLimits,
            "Give the key a rate, a limit on messages in flight or a weight."
        )
        if !weight.isEmpty {
            new.weight = weight == "default" ? 1 : UInt8(weight) ?? 0
            try Self.require(
                KeyLimits.weights.contains(new.weight),
                "Invalid weight: use 1 to \(KeyLimits.weights.upperBound), or default."
            )
        }
        if !rate.isEmpty {
            new.rate = try Self.limit(rate, MessageRate(rate), "rate: use \(MessageRate.syntax)")
        }
        guard !inFlight.isEmpty else { return new }
        let number = Scheduling.inFlightLimit(ByteString(inFlight))
        new.inFlight = try Self.limit(inFlight, number, "in-flight limit: use 1 to 1000000")
        try Self.require(
            !settings.keepsKeyOrder || new.inFlight == .inherited || number == 1,
            "The keys are ordered, so each has only one message in flight. Change the rate instead."
        )
        return new
    }

    private static func limit<Value>(
        _ text: String,
        _ value: Value?,
        _ advice: String
    ) throws(APIError) -> KeyLimits.Limit<Value> {
        if let value { return .own(value) }
        if text == "default" { return .inherited }
        try require(Scheduling.unlimited == text, "Invalid \(advice), or unlimited or default.")
        return .unlimited
    }

    private static func require(_ holds: Bool, _ text: String) throws(APIError) {
        guard holds else { throw APIError(400, 10_003, text) }
    }
}

extension KeyStatus {
    /// Describes a key of a consumer with these settings, without its jobs.
    public init(key: String, _ limits: KeyLimits, in settings: Scheduling) {
        self.init()
        self.key = key
        isPaused = limits.isPaused
        rate = limits.rate(in: settings)?.description ?? Scheduling.unlimited.text
        inFlight = limits.inFlightMax(in: settings)?.description ?? Scheduling.unlimited.text
        weight = UInt64(limits.weight)
        hasOwnLimits = limits.rate != .inherited || limits.inFlight != .inherited || weight != 1
    }
}

extension APIError {
    /// The error for a change of a key for which its consumer has no space.
    public static let keyRecordsFull = APIError(
        400,
        10_003,
        "A consumer can pause or limit \(KeyRecords.countMax) keys, whose names and limits may take"
            + " \(KeyRecords.bytesMax >> 10) KiB. Resume other keys, or set their limits to default."
    )
}
