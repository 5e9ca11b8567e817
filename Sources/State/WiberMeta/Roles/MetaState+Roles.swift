public import WiberBase

/// The roles of accounts (docs/design/standby.md#roles-and-epochs).
extension MetaState {
    /// The reason why an account that was a primary refuses a write.
    public static let closedText =
        "This account takes no writes in this cluster. Connect to its primary. `wiber standby status`"
        + " shows the role."

    /// Returns the role of an account, which is that of a primary unless a standby has changed it.
    public func role(of account: AccountName) -> AccountRole {
        if let role = roles[account] { return role }
        func site(_ cluster: UniqueID) -> UInt64 {
            TopicConfiguration.Origin(name: "\(cluster)/\(account)").key | 1
        }
        var role = AccountRole(site: site(clusterID ?? .zero))
        // A standby that was promoted meanwhile must be able to close a recovered primary.
        if let first = formerClusters.first { role.family = site(first) }
        // A recovery can lose the role of a standby. Its topics still name their primary, which keeps
        // the standby from following a replacement and deleting them.
        guard let remote = supervisor(of: account).flatMap(topic)?.configuration.primary,
            let primary = lowestHistory(in: account)
        else { return role }
        role.state = .standby
        role.followed = primary
        role.family = primary
        role.remote = remote
        return role
    }

    /// Returns the topic whose leader makes an account follow a primary.
    public func supervisor(of account: AccountName) -> GroupID? {
        let group = group(named: TopicName(TopicConfiguration.supervisorName, in: account))
        return group.flatMap(topic)?.configuration.primary == nil ? nil : group
    }

    /// Returns the topics of an account, oldest first, and by default without its supervisor.
    public func topics(of account: AccountName, withSupervisor: Bool = false) -> [TopicRecord] {
        let own = unsortedTopics.lazy.filter {
            $0.configuration.account == account
                && (withSupervisor || $0.configuration.primary == nil)
        }
        return own.map(\.group).sorted().compactMap(topic)
    }

    /// Returns whether an account has a standby topic of a primary, or a frozen topic.
    public func hasCopies(in account: AccountName) -> Bool {
        unsortedTopics.contains {
            $0.configuration.account == account && $0.configuration.history != nil
        }
    }

    /// Returns the identity of a topic's log: its time of creation, and that of its account's data.
    public func identity(of record: TopicRecord) -> UniqueID {
        record.configuration.history
            ?? UniqueID(
                high: record.created.rawValue,
                low: role(of: record.configuration.account).identity
            )
    }

    private func lowestHistory(in account: AccountName) -> UInt64? {
        unsortedTopics.lazy.filter { $0.configuration.account == account }.compactMap {
            $0.configuration.history?.low
        }.min()
    }

    mutating func apply(_ command: FailoverCommand) -> [MetaChange] {
        guard let plan = try? FailoverPlan(command, in: self) else { return [] }
        if let role = plan.role {
            // A standby that is switching applies its outlines, whatever a backup needs.
            if role.state != self.role(of: command.account).state {
                notes.backupHolds.end(on: command.account)
            }
            roles[command.account] = role
        }
        let updates = replace(plan.changed)
        return plan.deleted.flatMap { delete($0) } + updates
    }

    /// Makes an account ordinary once its standby is stopped, and has no topics left.
    mutating func endUnusedStandby(of account: AccountName) {
        guard roles[account]?.state == .standby, supervisor(of: account) == nil,
            !hasCopies(in: account)
        else { return }
        roles[account]?.leave()
    }

    func refusal(of command: FailoverCommand) -> String? {
        do { _ = try FailoverPlan(command, in: self) } catch { return error.text }
        return nil
    }

    /// Refuses a topic that the role of its account does not allow.
    public func refusal(byRoleOf new: TopicConfiguration) -> String? {
        guard let role = roles[new.account] else { return nil }
        if new.isSupervised {
            return role.isFollowing && new.history?.low == role.followed
                ? nil : "This account no longer follows that primary."
        }
        let isHarmless = new.primary != nil || new.startsParked && role.state == .standby
        return role.refusesTopics && !isHarmless ? Self.closedText : nil
    }

    /// Refuses a topic that a publish or the configuration file would create outside a primary.
    ///
    /// On a standby, such a topic would take writes, and the name of one of the primary's.
    public func refusal(byRoleOfImplicit new: TopicConfiguration) -> String? {
        guard let role = roles[new.account], role.state != .primary else { return nil }
        return new.stream.isDelayQueue ? refusal(byRoleOf: new) : Self.closedText
    }

    /// Refuses to delete a supervisor that a switchover or a promotion needs.
    func refusal(ofStopping group: GroupID) -> String? {
        guard let topic = topic(group)?.configuration, topic.primary != nil else { return nil }
        var role = role(of: topic.account)
        do { try role.stop() } catch { return error.text }
        return nil
    }
}
