public import WiberBase

/// The rules for standby topics (docs/design/standby.md#following-a-primary).
extension MetaState {
    /// Returns the name of a topic that captures a subject which a standby needs at its promotion.
    public func rival(ofStandby group: GroupID) -> ByteString? {
        guard let settings = topic(group)?.configuration.storedSettings,
            case .found(_, let other) = overlap(
                of: settings.subjects,
                in: settings.account,
                except: group
            )
        else { return nil }
        return topic(other)?.configuration.name
    }

    /// Keeps a device on a standby from taking the names that the primary's MQTT will need.
    func refusal(ofInternal new: TopicConfiguration) -> String? {
        guard new.isInternal, !new.isHidden, !new.hasStoredSettings,
            group(named: TopicName(TopicConfiguration.supervisorName, in: new.account)) != nil
        else { return nil }
        return "This account is a standby, and takes MQTT clients only after its promotion."
    }

    /// Whether a standby topic comes from a supervisor that a promotion has ended meanwhile.
    func hasLostSupervisor(_ new: TopicConfiguration) -> Bool {
        new.supervisor.map { topic($0) == nil } ?? false
    }

    func refusal(ofPromoting groups: [GroupID]) -> CommandRefusal? {
        guard groups.allSatisfy({ topic($0) != nil }) else {
            return .topicDeleted
        }
        // The promotion of an account also makes the topics consistent, and starts a new epoch.
        for topic in groups.compactMap({ self.topic($0)?.configuration })
        where topic.primary != nil || roles[topic.account]?.refusesTopics == true {
            return CommandRefusal(
                .badState,
                "Promote the whole account with `wiber standby promote`."
            )
        }
        for group in Set(groups).sorted() {
            guard let old = topic(group)?.configuration else { continue }
            guard old.isProvisional, let new = old.promoted else {
                return CommandRefusal(.badState, "Topic \(old.name) is not a standby.")
            }
            if let cause = refusal(ofSubjects: new.subjects, in: new.account, group) {
                return CommandRefusal(
                    cause.code,
                    "Nothing was promoted, because of topic \(old.name). \(cause.text)"
                )
            }
        }
        return nil
    }

    /// Refuses an update after which a standby would not be what its origin's settings ask for.
    static func refusal(
        ofStandby before: TopicConfiguration,
        changedTo topic: TopicConfiguration
    ) -> String? {
        guard before.primary == topic.primary else {
            return "Topic \(topic.name) belongs to `wiber standby`. Use that command."
        }
        guard before.hasStoredSettings || topic.hasStoredSettings else { return nil }
        if before.isDormant { return before.inertText }
        if before.isStandby, var expected = topic.standby(replacing: before) {
            expected.keepLocalState(of: before)
            expected.replicas = topic.replicas
            expected.replicaGoal = topic.replicaGoal
            if topic == expected { return nil }
        }
        return "Topic \(topic.name) follows the settings of its origin. Change them there, or"
            + " promote it first."
    }
}

extension TopicConfiguration {
    /// Returns the standby topic that results from the phase alone, in the place of `old`.
    fileprivate func standby(replacing old: TopicConfiguration) -> TopicConfiguration? {
        let identity = old.restoredFrom ?? .zero
        switch phase {
        case .following(let origin, let remote, let supervisor, let seed):
            return TopicConfiguration(
                following: origin,
                on: remote,
                supervisor: supervisor,
                seed: seed,
                identity: identity,
                in: old.account
            )
        case .migrating(let origin, let remote, let verified):
            return TopicConfiguration(
                migrating: origin,
                on: remote,
                verifiedBefore: verified,
                identity: identity,
                in: old.account
            )
        case .active, .restoring, .frozen, .parked, .saved: return nil
        }
    }
}
