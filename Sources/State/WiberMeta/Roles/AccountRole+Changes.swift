public import WiberBase

/// The reason why an account cannot change its role.
public struct RoleRefusal: Error, Equatable, Sendable {
    /// The refusal of a primary that is not the one whose data a standby has.
    public static let replaced = RoleRefusal(
        "The remote is not the primary that this standby has followed."
    )

    /// The refusal of a switchover for which nothing would fetch the last data.
    public static let stopped = RoleRefusal(
        "The standby is stopped. Run `wiber standby start` first."
    )

    /// The reason and the remedy.
    public let text: String

    init(_ text: String) { self.text = text }
}

/// All changes of a role (docs/design/standby.md#roles-and-epochs).
///
/// Each may be repeated, and then changes nothing. The caller commits the result with
/// ``FailoverCommand/Action/setRole(_:)``.
extension AccountRole {
    /// Whether the meta leader must act before the account is at rest.
    public var hasTask: Bool {
        switch state {
        case .primary: owesNotice
        case .closed: isSuperseded && isPlanned
        case .standby: false
        case .switching, .cancelling, .promoting: true
        }
    }

    /// Whether this primary is closed for the current switchover of `standby`.
    ///
    /// If the standby copies the stored users, the primary must have stopped changing them too.
    public func isClosed(for standby: AccountRole) -> Bool {
        state == .closed && !isSuperseded && identity == standby.followed && peer == standby.site
            && ticket == standby.ticket && (standby.users == .own || !usersOwner.isEmpty)
    }

    /// Whether `other` must give way to this account; of equal epochs, the higher site wins.
    public func outranks(_ other: AccountRole) -> Bool {
        state == .primary && family == other.family && (epoch, site) > (other.epoch, other.site)
    }

    /// Returns whether `other` is the primary that this account must follow or close, or has given way to it.
    public func isPartner(_ other: AccountRole) -> Bool {
        guard other.family == family, other.site != site else { return false }
        if state == .closed { return other.outranks(self) }
        let hasGivenWay = other.state == .closed || other.followed == identity
        return other.state == .primary || state == .primary && hasGivenWay
    }

    // MARK: Following

    /// Makes the account a standby of `other`; it `hasCopies` if it has standby or frozen topics.
    ///
    /// - Throws: ``RoleRefusal`` if following could delete the only copy of the data.
    public mutating func follow(
        _ other: AccountRole,
        on remote: ByteString,
        hasCopies: Bool
    ) throws(RoleRefusal) {
        guard other.site != site else {
            throw RoleRefusal("The remote is this cluster. Correct its `urls`.")
        }
        guard state != .promoting else { throw RoleRefusal("This account is being promoted.") }
        let isKnown = isFollowing && other.identity == followed
        guard other.state == .primary || isKnown && other.state == .closed && !other.isSuperseded
        else {
            throw RoleRefusal(
                "Remote \(remote) is \(other.state == .closed ? "closed" : "itself a standby"), so it cannot be"
                    + " followed. Run `wiber standby status` on both clusters."
            )
        }
        if !isKnown {
            try checkNew(other, on: remote, hasCopies: hasCopies)
            isDemoted = isDemoted || state == .primary && other.family == family
            // Only a successor that had all users can tell that the others have been removed.
            users = other.family == family && other.users == .complete ? .partial : .own
            enter(.standby)
        }
        newestEpoch = max(other.family == family ? newestEpoch : 0, other.epoch)
        family = other.family
        epoch = other.epoch
        followed = other.identity
        self.remote = remote
    }

    private func checkNew(
        _ other: AccountRole,
        on remote: ByteString,
        hasCopies: Bool
    ) throws(RoleRefusal) {
        let isRelated = other.family == family
        if isFollowing {
            // A primary whose new identity comes from no promotion was recovered, and may lack data.
            let isSuccessor = other.identity != other.site || replacer == other.identity
            // Following an empty replacement of a lost primary would delete the only copy.
            guard state == .standby, !hasCopies || isRelated && isSuccessor && other.epoch >= epoch
            else {
                throw .replaced
            }
        } else if isRelated || state == .closed, !other.outranks(self), replacer != other.identity {
            throw RoleRefusal(
                "Remote \(remote) has not taken over from this cluster, so its data may be older. To"
                    + " follow it anyway, run `wiber standby start` with --replace."
            )
        }
    }

    /// Gives up on telling or finding the other cluster.
    ///
    /// - Throws: ``RoleRefusal`` if that would leave both clusters without writes.
    public mutating func stop() throws(RoleRefusal) {
        switch state {
        case .switching, .cancelling:
            throw RoleRefusal(
                "The primary may be closed for a switchover. Run `wiber standby promote` with --planned"
                    + " or --undo first."
            )
        case .promoting: throw RoleRefusal("This account is being promoted.")
        case .closed: isPlanned = false
        case .primary, .standby: owesNotice = false
        }
        replacer = 0
        note = ""
    }

    /// Makes a standby without any of its primary's topics an ordinary account.
    mutating func leave() {
        if isDemoted { renewIdentity() }
        enter(.primary)
        family = identity
        users = .own
        epoch = 0
        newestEpoch = 0
        version += 1
    }

    // MARK: Promoting

    /// Starts a planned switchover.
    ///
    /// - Throws: ``RoleRefusal`` unless the account follows a primary.
    public mutating func beginSwitchover() throws(RoleRefusal) {
        switch state {
        case .standby, .cancelling:
            enter(.switching)
            ticket = version + 1
        case .switching, .promoting: break
        case .primary, .closed:
            throw RoleRefusal("This account is no standby. Run the command against the standby.")
        }
    }

    /// Starts to undo a switchover.
    ///
    /// - Throws: ``RoleRefusal`` if it is too late, or the account is not the standby.
    public mutating func undoSwitchover() throws(RoleRefusal) {
        switch state {
        case .switching: enter(.cancelling)
        case .standby, .cancelling: break
        case .promoting, .primary:
            throw RoleRefusal(
                "This account is promoted. To switch back, run `wiber standby promote --planned` on the"
                    + " other cluster."
            )
        case .closed: throw Self.closedRefusal
        }
    }

    /// Ends a switchover whose primary is open.
    public mutating func abandonSwitchover() { enter(.standby) }

    /// Starts a promotion, or opens a primary whose standby is not known to be promoted.
    ///
    /// - Throws: ``RoleRefusal`` if the account is closed, and the promotion is not forced.
    public mutating func beginPromotion(
        isPlanned: Bool,
        isForced: Bool,
        at time: Timestamp
    ) throws(RoleRefusal) {
        guard state != .closed || isForced else { throw Self.closedRefusal }
        if state == .closed, !isSuperseded { return enter(.primary) }
        if state != .promoting {
            let wasFollowing = isFollowing
            enter(.promoting)
            self.isPlanned = isPlanned && wasFollowing
            promotedAt = time
        }
        self.isForced = self.isForced || isForced
    }

    /// Makes the account the primary of a new epoch.
    public mutating func finishPromotion(skipping count: Int) {
        let wasPlanned = isPlanned
        enter(.primary)
        renewIdentity()
        epoch = max(epoch, newestEpoch) + 1
        newestEpoch = epoch
        peer = 0
        ticket = 0
        skippedCount = UInt64(count)
        isPlanned = wasPlanned
        owesNotice = true
    }

    // MARK: Closing

    /// The limit for the lead of another cluster, so that a forged message cannot use up the epochs.
    private static let epochLeadMax: UInt64 = 1 << 16

    /// Closes or opens a primary as the role of `other` requires.
    ///
    /// A message that is outdated, or comes from an unrelated cluster, changes nothing.
    public mutating func learn(of other: AccountRole) {
        guard state == .primary || state == .closed, other.site != site,
            other.epoch < min(Self.epochEnd, epoch &+ Self.epochLeadMax)
        else { return }
        if other.outranks(self) { return giveWay(to: other) }
        let isSamePeer = other.site == peer
        guard other.followed == identity, !isSuperseded, isSamePeer || state == .primary else {
            return
        }
        switch other.state {
        case .switching where !isSamePeer || other.ticket > ticket:
            enter(.closed)
            if other.users != .own { handUsers(to: other) }
        case .switching where state == .closed && other.ticket == ticket && usersOwner.isEmpty:
            // The standby can begin to copy the users during its switchover.
            if other.users != .own { handUsers(to: other) }
        case .cancelling where !isSamePeer || other.ticket >= ticket:
            if state == .closed { enter(.primary) }
        case .switching, .cancelling, .primary, .closed, .standby, .promoting: return
        }
        peer = other.site
        ticket = other.ticket
    }

    private mutating func giveWay(to other: AccountRole) {
        guard !isSuperseded || other.epoch > newestEpoch else { return }
        enter(.closed)
        isSuperseded = true
        users = .own
        isPlanned = other.isPlanned
        newestEpoch = max(newestEpoch, other.epoch)
        peer = other.site
        remote = ""
        // Without a plan, a stopped standby may be promoted with copies that count as its own.
        if other.users != .own || !other.isPlanned { handUsers(to: other) }
    }

    private mutating func handUsers(to other: AccountRole) {
        let name = other.usersOwner.utf8.prefix(64).filter { (0x21..<0x7f).contains($0) }
        usersOwner = name.isEmpty ? "\(other.site)" : ByteString(bytes: name)
    }

    // MARK: Helpers

    private static let closedRefusal = RoleRefusal(
        "This account is closed, and the other cluster may take writes. Run the command there. If that"
            + " cluster is lost, run `wiber standby promote --force` here. \(forceRisk)"
    )

    /// Changes the state, and clears what belonged to the old one.
    private mutating func enter(_ new: State) {
        state = new
        usersOwner = ""
        note = ""
        isSuperseded = false
        isPlanned = false
        isForced = false
        owesNotice = false
        isFollowed = false
        guard new == .primary || new == .closed else { return }
        isDemoted = new == .closed
        followed = 0
        replacer = 0
    }

    private mutating func renewIdentity() {
        identity = TopicConfiguration.Origin(name: "\(site)/\(version)").key | 1
    }
}
