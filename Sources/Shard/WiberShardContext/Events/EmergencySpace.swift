/// The state of the disk space that the host sets aside, and gives to jobs that find the disk full.
public struct EmergencySpace: Sendable, Equatable {
    /// The bytes that are set aside.
    public var held: UInt64
    /// Whether a part is missing, and the disk has no space to replace it.
    public var isInUse: Bool

    /// Creates the state, by default that of a host that sets nothing aside.
    public init(held: UInt64 = 0, isInUse: Bool = false) {
        self.held = held
        self.isInUse = isInUse
    }
}
