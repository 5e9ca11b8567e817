/// A version of MQTT.
public enum MQTTVersion: UInt8, Sendable {
    /// MQTT 3.1, which differs from 3.1.1 only in its name and in the flags of some packets.
    case v31 = 3
    /// MQTT 3.1.1.
    case v311 = 4
    /// MQTT 5.0.
    case v5 = 5

    /// The number, as in `3.1.1`.
    public var name: String {
        switch self {
        case .v31: "3.1"
        case .v311: "3.1.1"
        case .v5: "5.0"
        }
    }
}

/// The quality of service of a message or a subscription (MQTT 5 §4.3).
public enum QoS: UInt8, Comparable, Sendable {
    /// QoS 0.
    case atMostOnce = 0
    /// QoS 1.
    case atLeastOnce = 1
    /// QoS 2.
    case exactlyOnce = 2

    /// Orders the levels by their number.
    public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}
