public import WiberBase

/// The number that the owner of a ``SubjectTable`` assigns to a subscription.
///
/// The table lists subscriptions by ID. If IDs increase and are never reused, that is the order in
/// which the subscriptions were created.
public struct SubscriptionID: Identifier {
    /// The numeric value.
    public let rawValue: UInt64
    /// Wraps a raw number.
    public init(rawValue: UInt64) { self.rawValue = rawValue }
}
