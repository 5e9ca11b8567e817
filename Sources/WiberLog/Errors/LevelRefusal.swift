public import WiberBase

/// A directory that a binary must not open: the cluster's feature level was another when it was
/// written.
public struct LevelRefusal: Hashable, Sendable, CustomStringConvertible {
    /// The release that wrote it last; empty if it did not say.
    public var writer: String
    /// The release that is to open it.
    public var reader: String
    /// The levels that this one can work at.
    public var levels: LevelRange
    /// What is in the way.
    public var conflict: LevelConflict

    /// Why a directory is refused; `nil` if it is not.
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

    /// What is wrong, and what to do.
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
