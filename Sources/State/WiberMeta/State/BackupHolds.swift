public import WiberBase

/// The backups in progress that need jobs to stay in the queues that they leave
/// (docs/design/jobs.md#dead-letter-queues).
///
/// A backup captures its queues one after another. A job that moved from a later queue to an earlier
/// one in between would otherwise be in neither.
public struct BackupHolds: Equatable, Sendable {
    /// The hold of one backup.
    public struct Hold: Hashable, Sendable {
        /// A random number.
        public let id: UInt64
        /// The account of the queues, or `nil` for all accounts.
        public let account: AccountName?

        /// Creates a hold.
        public init(id: UInt64, account: AccountName?) {
            self.id = id
            self.account = account
        }
    }

    /// A step in the life of a hold.
    public enum Change: UInt8, Sendable {
        /// Adds the hold.
        case begin = 1
        /// Shows that the backup goes on, and is refused if the hold has ended.
        case renew = 2
        /// Removes the hold.
        case end = 3
    }

    /// The most holds for one account, or for all accounts together.
    private static let countMax = 16

    /// The number of renewals of each hold since this state was loaded.
    private var renewals: [Hold: UInt64] = [:]

    /// Compares the holds alone, because a checkpoint does not have their renewals.
    public static func == (left: Self, right: Self) -> Bool { left.all == right.all }

    /// The holds, in the order of their IDs.
    public var all: [Hold] { renewals.keys.sorted { $0.id < $1.id } }

    /// Returns a number that changes with each renewal of a hold, or `nil` if the hold has ended.
    public func renewalCount(of hold: Hold) -> UInt64? { renewals[hold] }

    /// Returns the holds that apply to the queues of an account.
    public func holds(on account: AccountName) -> [Hold] {
        renewals.isEmpty ? [] : all.filter { $0.account ?? account == account }
    }

    func refusal(of change: Change, to hold: Hold) -> String? {
        switch change {
        case .begin:
            return renewals.keys.count { $0.account == hold.account } < Self.countMax
                ? nil : "Too many backups are in progress. Try again when one has finished."
        case .renew:
            guard renewals[hold] == nil else { return nil }
            return "The backup could lack jobs that have moved between queues, because it was"
                + " silent for a minute or the account's role has changed. Run it again."
        case .end: return nil
        }
    }

    /// - Precondition: There is no ``refusal(of:to:)``.
    mutating func apply(_ change: Change, to hold: Hold) {
        renewals[hold] = change == .end ? nil : (renewals[hold] ?? 0) &+ 1
    }

    /// Ends the holds that apply to an account, whose backups then fail.
    mutating func end(on account: AccountName) {
        for hold in holds(on: account) { renewals[hold] = nil }
    }
}
