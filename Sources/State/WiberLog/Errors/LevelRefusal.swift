public import WiberBase

/// The reason why this binary cannot open a directory at the directory's feature level.
public struct LevelRefusal: Hashable, Sendable, CustomStringConvertible {
    /// The release that last wrote the directory, or empty if it is unknown.
    public var writer: String
    /// The release that tries to open the directory.
    public var reader: String
    /// The feature levels that this binary supports in its configuration.
    public var levels: LevelRange
    /// The mismatch between the directory's level and ``levels``.
    public var conflict: LevelConflict

    /// Returns `nil` if the directory's level is supported.
    init?(
        _ superblock: Superblock,
        _ levels: LevelRange = .supported,
        releaseLevels: LevelRange = .supported,
        software: String = ""
    ) {
        let level = superblock.level
        let isHeld = releaseLevels.contains(level) && level > levels.max
        guard
            let conflict = LevelConflict(
                node: superblock.nodeName,
                software: software,
                levels: levels,
                at: level,
                isHeld: isHeld
            )
        else { return nil }
        writer = SoftwareName.isValid(superblock.software) ? superblock.software : ""
        reader = software
        self.levels = levels
        self.conflict = conflict
    }

    /// The cause, with advice for the operator.
    public var description: String {
        let level = conflict.level
        let writer = writer.isEmpty ? "another release" : "wiber \(self.writer)"
        let reader = self.reader.isEmpty ? "this binary" : "this binary (\(self.reader))"
        let start =
            "The data directory of \(conflict.node) was written by \(writer) at feature"
            + " level \(level), but \(reader) supports only \(levels)"
        if conflict.isHeld {
            return start + " because of its configuration. The level cannot be lowered. Set"
                + " feature_level_max to \(level) or higher, or remove it."
        }
        return level > levels.max
            ? start
                + ". Use \(writer) or a newer release. To downgrade, restore a backup into"
                + " a new cluster that runs this release."
            : start + ". First run a release that supports level \(level) until the cluster's"
                + " level rises, then upgrade to this release."
    }
}
