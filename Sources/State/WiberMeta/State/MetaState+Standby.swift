public import WiberBase

/// The rules for standby topics (decision 94).
extension MetaState {
    /// Returns the name of a topic that captures a subject which a standby needs at its promotion.
    public func rival(ofStandby group: GroupID) -> ByteString? {
        guard let settings = topic(group)?.configuration.standby?.settings,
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
        guard new.isInternal, !new.isHidden, new.standby == nil,
            group(named: TopicName(TopicConfiguration.supervisorName, in: new.account)) != nil
        else { return nil }
        return "This account is a standby, and takes MQTT clients only after its promotion."
    }

    /// Whether a standby topic comes from a supervisor that a promotion has ended meanwhile.
    func hasLostSupervisor(_ new: TopicConfiguration) -> Bool {
        new.isSupervised && new.standby.flatMap { topic($0.supervisor) } == nil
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
        guard let standby = topic.standby ?? before.standby else { return nil }
        if before.standby?.remote.isEmpty == true { return before.inertText }
        var expected = TopicConfiguration(
            standby,
            identity: before.restoredFrom ?? .zero,
            in: before.account
        )
        expected.keepLocalState(of: before)
        (expected.replicas, expected.replicaGoal) = (topic.replicas, topic.replicaGoal)
        guard before.standby == nil || topic != expected else { return nil }
        return "Topic \(topic.name) follows the settings of its origin. Change them there, or"
            + " promote it first."
    }
}
