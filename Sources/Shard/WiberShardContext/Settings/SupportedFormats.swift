public import WiberBase

/// The formats on disk and on the wire that a node supports.
public struct SupportedFormats: Sendable {
    /// The feature levels at which the node works, which the configuration may cap.
    public var levels = LevelRange.supported
    /// The levels that the release supports, before the configuration caps them.
    public var releaseLevels = LevelRange.supported
    /// The versions of the peer protocol that the node supports.
    public var wire = WireVersions.supported
}
