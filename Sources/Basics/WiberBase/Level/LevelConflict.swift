/// The error of a node that does not support the cluster's feature level.
///
/// The description makes sense in the log of either side.
public struct LevelConflict: Error, Hashable, Sendable, CustomStringConvertible {
    /// The node's name.
    public var node: String
    /// The node's release, or an empty string if it is unknown.
    public var software: String
    /// The levels that the node supports.
    public var levels: LevelRange
    /// The cluster's level.
    public var level: FeatureLevel
    /// Whether only `feature_level_max` keeps the node below the cluster's level.
    public var isHeld: Bool

    /// Creates a conflict, or returns `nil` if `levels` includes `level`.
    public init?(
        node: String,
        software: String,
        levels: LevelRange,
        at level: FeatureLevel,
        isHeld: Bool = false
    ) {
        guard !levels.contains(level) else { return nil }
        self.node = node
        self.software = software
        self.levels = levels
        self.level = level
        self.isHeld = isHeld
    }

    /// The problem and its remedy.
    public var description: String {
        let release = software.isEmpty ? "" : " (wiber \(software))"
        let start =
            "The cluster is at feature level \(level), but node \(node)\(release) supports"
            + " only \(levels)"
        if isHeld {
            return start + " because of its configuration. The level cannot be lowered. Set"
                + " feature_level_max to \(level) or higher, or remove it."
        }
        return level > levels.max
            ? start + ". The level cannot be lowered. Start \(node) with a release that supports"
                + " level \(level)."
            : start + ". Run \(node) with an older release that supports level \(level) until the"
                + " cluster's level has risen."
    }
}
