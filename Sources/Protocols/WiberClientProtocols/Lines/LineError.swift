public import WiberBase

/// The error for an invalid request line.
public struct LineError: Error, Equatable, Sendable {
    /// The machine-readable code.
    public var code: ErrorCode
    /// The problem and its remedy, for a person.
    public var text: String
}
