import WiberSubject

/// The facts about subscriptions that the JetStream layer needs.
struct InterestWatch {
    /// The number of changed subjects beyond which they are no longer listed.
    private static let changesMax = 1_024

    /// The subjects that gained or lost a subscription; `nil` if any subject may have.
    private var changes: [[UInt8]]? = []
    /// The number of subscriptions that may match a subject below `$JS.`.
    ///
    /// Without any, an acknowledgement needs no lookup in the subject table.
    private(set) var jetStreamCount = 0

    /// Records that a subscription was added (`step` 1) or removed (`step` -1).
    mutating func record(_ subject: [UInt8], step: Int, in space: AccountSpace) {
        let first = subject.prefix { $0 != UInt8(ascii: ".") }
        if ["$JS", "*", ">"].contains(where: { first.elementsEqual($0.utf8) }) {
            jetStreamCount += step
        }
        // An exporter knows an imported subject by another name.
        guard !space.importsStreams, let count = changes?.count, count < Self.changesMax,
            subject.withUnsafeBytes({ Subject.isLiteral($0) })
        else {
            changes = nil
            return
        }
        changes?.append(subject)
    }

    /// Records that an unknown set of subscriptions has ended.
    mutating func recordAll() { changes = nil }

    mutating func takeChanges() -> [[UInt8]]? {
        defer { changes = [] }
        return changes
    }
}
