public import WiberBase

/// The settings that decide which message a consumer delivers next, and when
/// (docs/design/consumers.md#keys-and-priorities).
///
/// They are stored as metadata. A value that is invalid counts as absent, and the API refuses it.
public struct Scheduling: Equatable, Sendable {
    /// The metadata key of ``keyInFlightMax``: a number, or ``unlimited``.
    public static let keyInFlightKey: ByteString = "wiber.key.in_flight"
    /// The metadata key of ``keyRate``.
    public static let keyRateKey: ByteString = "wiber.key.rate"
    /// The metadata key of ``rate``.
    public static let rateKey: ByteString = "wiber.rate"
    /// The metadata key of ``hasPriorities``: `true` or `false`.
    public static let prioritiesKey: ByteString = "wiber.priorities"
    /// The value of ``keyInFlightKey`` that sets no limit.
    public static let unlimited: ByteString = "unlimited"

    /// The key by which messages take turns, if any.
    public private(set) var keySource: KeySource?
    /// The most unacknowledged messages of one key; `nil` for no limit, and without a key.
    public private(set) var keyInFlightMax: UInt32?
    /// The limit on the deliveries of each key, including redeliveries.
    public private(set) var keyRate: MessageRate?
    /// The limit on all deliveries, including redeliveries.
    public private(set) var rate: MessageRate?
    /// Whether messages with a higher ``MessagePriority`` go first.
    public private(set) var hasPriorities = false

    /// Reads the settings from a consumer's metadata.
    public init(metadata: [ByteString: ByteString]) {
        guard !metadata.isEmpty else { return }
        rate = metadata[Self.rateKey].flatMap { MessageRate($0) }
        hasPriorities = metadata[Self.prioritiesKey] == "true"
        keySource = metadata[KeySource.metadataKey].flatMap { KeySource($0) }
        guard keySource != nil else { return }
        keyRate = metadata[Self.keyRateKey].flatMap { MessageRate($0) }
        let limit = metadata[Self.keyInFlightKey]
        if limit != Self.unlimited { keyInFlightMax = limit.flatMap(Self.inFlightLimit) ?? 1 }
    }

    /// Parses a value of ``keyInFlightKey`` that is a number from 1 to 1,000,000.
    public static func inFlightLimit(_ text: ByteString) -> UInt32? {
        UInt32(text.text).flatMap { (1...1_000_000).contains($0) ? $0 : nil }
    }

    /// Whether the messages of a key are delivered in log order, one at a time.
    public var keepsKeyOrder: Bool { keyInFlightMax == 1 }

    /// Whether a message may be delivered before older ones.
    public var reorders: Bool { keySource != nil || hasPriorities }

    /// Whether there is a limit that a failover must not break.
    public var hasLimits: Bool { keyInFlightMax != nil || keyRate != nil || rate != nil }
}

extension ConsumerConfiguration {
    /// The settings for turns among keys, rate limits and priorities.
    public var scheduling: Scheduling { Scheduling(metadata: metadata) }
}
