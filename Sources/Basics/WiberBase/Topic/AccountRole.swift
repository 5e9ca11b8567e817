/// The part that an account of this cluster plays between a primary and its standby
/// (docs/design/standby.md#roles-and-epochs).
///
///     standby ⇄ switching → promoting → primary ⇄ closed → standby
///
/// The meta log stores the role, and the clusters send it to each other.
public struct AccountRole: Equatable, Sendable {
    /// The step of a failover that the account is in.
    public enum State: UInt8, Sendable, CaseIterable {
        /// The account takes writes.
        case primary
        /// The account was a primary, and all its topics are frozen.
        case closed
        /// The account follows a primary.
        case standby
        /// A standby closes its primary, and waits for the last data.
        case switching
        /// A standby opens its primary again, because the switchover was undone.
        case cancelling
        /// A standby has stopped copying, and makes its topics consistent.
        case promoting
    }

    /// The relation of the account's stored users to those of its primary
    /// (docs/design/backups.md#copied-users).
    public enum Users: UInt8, Sendable {
        /// They are this cluster's own.
        case own
        /// They are this cluster's own, and those of the primary are missing.
        case missing
        /// They follow the primary's, but some may differ.
        case partial
        /// They follow the primary's, or did so until the promotion.
        case complete

        /// Whether the primary's users replace those here.
        public var areCopies: Bool { self == .partial || self == .complete }
    }

    /// The limit for an epoch from another cluster, which leaves space for counting on.
    public static let epochEnd: UInt64 = 1 << 48
    /// The sentence that must follow each advice to force a promotion.
    public static let forceRisk = "That can lose data which only the other cluster has."
    /// The maximum length of ``note``, in bytes.
    public static let noteLengthMax = 1_024

    /// The current step.
    public var state = State.primary
    /// The origin of the stored users.
    public var users = Users.own
    /// The number of changes so far, with which a command proves that it is not outdated.
    public var version: UInt64 = 0
    /// The number for this cluster and account, which never changes.
    public var site: UInt64
    /// The number for the data that the account has written, which each promotion changes.
    public var identity: UInt64
    /// The number that a primary shares with its standbys and their successors.
    public var family: UInt64
    /// The number of promotions before the account's data was written.
    public var epoch: UInt64 = 0
    /// The highest epoch of which the account has learned.
    public var newestEpoch: UInt64 = 0
    /// The ``identity`` of the primary that a standby follows.
    public var followed: UInt64 = 0
    /// The ``identity`` of a primary whose topics may replace those here, by an operator's choice.
    public var replacer: UInt64 = 0
    /// The ``site`` of the standby that has last closed or opened this primary.
    public var peer: UInt64 = 0
    /// The number of the last switchover, which the standby raises with each attempt.
    public var ticket: UInt64 = 0
    /// The number of topics that the last promotion could not make consistent.
    public var skippedCount: UInt64 = 0
    /// The time at which the last promotion began.
    public var promotedAt = Timestamp.zero
    /// The name of the remote that is or was followed; empty if there was none.
    public var remote: ByteString = ""
    /// The reason why the current step does not end; empty if none is known.
    public var note: ByteString = ""
    /// The name of the cluster that takes over a closed account's stored users; empty for none.
    ///
    /// In a message that closes an account, it is the name of the sender's cluster.
    public var usersOwner: ByteString = ""
    /// Whether the account has been closed since it was last a primary.
    public var isDemoted = false
    /// Whether a closed account knows that another cluster has been promoted.
    public var isSuperseded = false
    /// Whether the promotion lost nothing, so that the old primary may follow without a command.
    public var isPlanned = false
    /// Whether the promotion goes on without topics that have no leader.
    public var isForced = false
    /// Whether a promoted account has yet to close the old primary.
    public var owesNotice = false
    /// Whether the old primary was following when it confirmed the promotion.
    public var isFollowed = false

    /// Creates the role of an account that has never had a standby's command.
    public init(site: UInt64) {
        self.site = site
        identity = site
        family = site
    }

    /// Whether the account copies from a primary.
    public var isFollowing: Bool {
        state == .standby || state == .switching || state == .cancelling
    }

    /// The meaning of the state and the operator's next step; `nil` if the account is at rest.
    public var advice: String? {
        switch state {
        case .primary where owesNotice:
            "The old primary is not known to be closed, so keep clients away from it. If it is gone for"
                + " good, run `wiber standby stop`."
        case .primary, .standby: nil
        case .closed where isSuperseded:
            "Another cluster is the primary of epoch \(newestEpoch). To follow it, run `wiber standby start`"
                + " with its remote."
        case .closed:
            "A switchover has closed this account. Finish or undo it on the standby. If the standby is"
                + " lost, run `wiber standby promote --force` here. \(Self.forceRisk)"
        case .switching:
            "The standby closes its primary, and waits for the last data. To open the primary again, run"
                + " `wiber standby promote --undo`."
        case .cancelling: "The standby is opening its primary again."
        case .promoting:
            "The topics are being prepared. To go on without those that do not answer, run"
                + " `wiber standby promote --force`. \(Self.forceRisk)"
        }
    }

    /// Whether clients may not create topics, because a forgotten one would write to them.
    public var refusesTopics: Bool { isDemoted || state == .promoting }
}
