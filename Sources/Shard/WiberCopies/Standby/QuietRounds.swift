import WiberBase

/// Counts a standby's rounds in which neither cluster has changed, so that later ones can skip the topics.
struct QuietRounds {
    /// The number of rounds within which the copiers have reported their problems.
    private static let settling = 20
    /// The interval at which two rounds visit the topics nevertheless, to notice a lost replica.
    private static let checkInterval = 60

    private var count = 0
    private var metadata = LogIndex.zero

    /// Returns whether the next round may skip the topics, given the last entry of the meta log.
    func maySkip(at index: LogIndex) -> Bool {
        index == metadata && count >= Self.settling && count % Self.checkInterval >= 2
    }

    mutating func add(isQuiet: Bool, at index: LogIndex) {
        count = isQuiet && index == metadata ? count + 1 : 0
        metadata = index
    }
}
