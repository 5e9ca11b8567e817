import WiberAuth
import WiberBase
import WiberFrontend
import WiberJetStreamService
import WiberReplica
import WiberShardContext

/// Disconnects the text subscribers that may no longer read their topics.
final class SubscriptionReview {
    private let groups: GroupTable
    private let sessions: SessionTable
    private let frontend: Frontend

    init(_ lower: FrontendDependencies, _ frontend: Frontend) {
        (groups, sessions, self.frontend) = (lower.replicas.groups, frontend.sessions, frontend)
    }

    /// Disconnects the subscribers of topics that can now store subjects they are denied.
    func topicsChanged() {
        guard sessions.policy.isEnabled else { return }
        let readers = sessions.values.filter {
            $0.permissions != nil && $0.existingText?.subscribedTopics.isEmpty == false
        }
        // Connections with the same permissions share their verdicts, so that each topic is checked
        // once for each user.
        var allowed: [(access: TopicAccess, topics: Set<GroupID>)] = []
        for session in readers.sorted(by: { $0.connection.rawValue < $1.connection.rawValue }) {
            guard let permissions = session.permissions else { continue }
            let index =
                allowed.firstIndex {
                    $0.access.account == session.account && $0.access.permissions == permissions
                } ?? allowed.count
            if index == allowed.count {
                allowed.append((TopicAccess(permissions, groups, in: session.account), []))
            }
            let topics = session.text.subscribedTopics.subtracting(allowed[index].topics)
            if review(topics, of: session, allowed[index].access) {
                allowed[index].topics.formUnion(topics)
            }
        }
    }

    /// Disconnects a client unless it may read these topics, and returns whether it may.
    @discardableResult
    func review(_ topics: Set<GroupID>, of session: Session) -> Bool {
        guard let permissions = session.permissions else { return true }
        return review(topics, of: session, TopicAccess(permissions, groups, in: session.account))
    }

    private func review(_ topics: Set<GroupID>, of session: Session, _ access: TopicAccess) -> Bool
    {
        do {
            for group in topics.sorted() {
                guard let slot = groups.slotOfGroup[group] else { continue }
                try access.checkSubscription(to: groups[slot].configuration.name)
            }
        } catch {
            sessions.accessLog.denied(session, error.text)
            frontend.expel(
                session,
                CloseNotice(.authentication, title: error.text, .forbidden, error.text)
            )
            return false
        }
        return true
    }
}
