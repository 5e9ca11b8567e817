/// The sentences with which errors point to the recovery procedure.
public enum RecoveryAdvice {
    /// The how-to page.
    public static let page = "docs/how-to/recover-from-a-lost-majority.md"

    /// The advice for an error that a missing majority can cause.
    public static let lostMajority = "If a majority is lost permanently, see \(page)."

    /// The refusal that a recovered cluster gives to a member of the cluster that it replaced.
    public static func formerMember(_ node: String) -> String {
        "The data directory of \(node) belongs to a cluster that was replaced by `wiber data"
            + " recover`. Move the directory aside, and add \(node) as a new node. See \(page)."
    }
}
