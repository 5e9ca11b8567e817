package import WiberAuth
package import WiberBase
import WiberJetStream
import WiberMeta
package import WiberReplica
import WiberShardContext
import WiberSubject

/// A request that a user's permissions forbid.
package struct Forbidden: Error {
    /// The reason and the remedy.
    package let text: String

    package init(_ reason: String) { text = "Permissions Violation: \(reason)" }

    /// A request needs the permission to publish to `subject`.
    package init(publishTo subject: ByteString) {
        self.init(
            "this user may not publish to \(subject.text.prefix(256)). Ask an administrator to allow it."
        )
    }

    /// A request could return messages that match the denied pattern.
    init(reading denied: [UInt8], in topic: ByteString) {
        self.init(
            "the request could read \(String(decoding: denied, as: UTF8.self)) in \(topic), which"
                + " this user is denied. Use a consumer whose filter excludes it, or another user."
        )
    }

    var apiError: APIError { APIError(403, 10_003, text) }
}

/// Applies a user's permissions to whole topics, from this node's metadata
/// (docs/design/security.md#permissions).
///
/// A value serves one request, because it remembers results and limits the work.
package struct TopicAccess {
    private static let everything = Array(">".utf8)
    private static let forms = JobForm.subjectRoot.utf8 + everything

    package let permissions: Permissions
    package let account: AccountName
    private let groups: GroupTable
    private let comparisons: PatternComparisons
    /// A deliver subject that needs no permission, because only the requester subscribes to it.
    var privateInbox: ByteString?
    /// The metadata after the earlier steps of a plan, which replaces that of this node.
    var planned: MetaState?

    package init(_ permissions: Permissions, _ groups: GroupTable, in account: AccountName) {
        self.account = account
        self.permissions = permissions
        self.groups = groups
        comparisons = PatternComparisons(groups.work)
    }

    // MARK: Reading

    /// The denied patterns that messages of a topic can match; all of them if it is unknown.
    func hidden(in topic: ByteString) -> [[UInt8]] {
        let patterns = hidden(among: denied, in: topic)
        // A job queue stores delayed and dead jobs under subjects that no rule names.
        return !patterns.isEmpty && isJobQueue(topic) ? patterns + [Self.forms] : patterns
    }

    private func isJobQueue(_ topic: ByteString) -> Bool {
        configuration(of: topic)?.intended.isJobQueue == true
    }

    /// The user's denied patterns, and those on which topics republish denied messages.
    private var denied: [[UInt8]] { comparisons.denied(findDenied) }

    private func findDenied() -> [[UInt8]] {
        var patterns = permissions.unreadable
        guard !patterns.isEmpty else { return [] }
        groups.work.charge(steps: groups.count)
        func rule(of topic: TopicConfiguration) -> (ByteString, TopicConfiguration.Transform)? {
            (topic.storedSettings?.stream.copying.republish ?? topic.stream.copying.republish).map {
                (topic.name, $0.transform)
            }
        }
        var republishers =
            planned?.topics(of: account).compactMap { rule(of: $0.configuration) }
            ?? groups.filter { $0.account == account }.compactMap { rule(of: $0.configuration) }
        var added = patterns
        // Republished messages may be captured and republished again.
        while !added.isEmpty, !republishers.isEmpty {
            let leaking = republishers.partition { name, rule in
                // Few sources overlap the new patterns, which is cheaper to tell than what a topic stores.
                let source = rule.source.isEmpty ? Self.everything : rule.source.utf8
                return comparisons.first(of: added, overlapping: source) != nil
                    && comparisons.first(of: hidden(among: added, in: name), overlapping: source)
                        != nil
            }
            added = republishers[leaking...].map { results(of: $1) }
            republishers.removeSubrange(leaking...)
            patterns += added
        }
        return patterns
    }

    private func results(of rule: TopicConfiguration.Transform) -> [UInt8] {
        guard !comparisons.isExhausted else { return Self.everything }
        comparisons.charge(comparisons: 64 + rule.source.utf8.count + rule.destination.utf8.count)
        return rule.results.utf8
    }

    private func hidden(among denied: [[UInt8]], in topic: ByteString) -> [[UInt8]] {
        guard !denied.isEmpty else { return [] }
        guard !comparisons.isExhausted else { return [Self.everything] }
        // The subjects in a delay queue have prefixes, so no filter can exclude a denied one.
        let settings = configuration(of: topic)
        if settings?.saved?.name.starts(with: DelayQueue.namePrefix) == true {
            return [Self.everything]
        }
        if let target = settings?.owner {
            return hidden(among: denied, in: target).isEmpty ? [] : [Self.everything]
        }
        let stored = storedSubjects(of: topic, withNames: true)
        let found = denied.filter { comparisons.first(of: stored, overlapping: $0) != nil }
        return comparisons.isExhausted ? [Self.everything] : found
    }

    /// Refuses a read whose filters overlap a denied subject of the topic.
    ///
    /// An empty filter or an empty list selects all messages.
    func checkRead(of topic: ByteString, filters: [ByteString]) throws(Forbidden) {
        try comparisons.check(filters, against: hidden(in: topic), in: topic)
    }

    /// Like ``checkRead(of:filters:)``, for a request that selects jobs by their own subjects.
    func checkRead(ofJobsIn topic: ByteString, filters: [ByteString]) throws(Forbidden) {
        try comparisons.check(filters, against: hidden(among: denied, in: topic), in: topic)
    }

    /// Refuses a read outside the JetStream API, for which the `allow` list counts too.
    package func checkSubscription(
        to topic: ByteString,
        subject: ByteString? = nil
    ) throws(Forbidden) {
        try checkRead(of: topic, filters: [subject ?? ""])
        guard permissions.subscribe.allow != nil else { return }
        // A delayed or dead job can have any of its queue's subjects.
        let own = subject.flatMap {
            isJobQueue(topic) && Subject.overlaps($0.utf8, Self.forms) ? nil : [Array($0.utf8)]
        }
        let patterns = own ?? storedSubjects(of: topic, withNames: false)
        comparisons.charge(comparisons: patterns.count * permissions.subscribeRuleCount / 2)
        try comparisons.checkLimit()
        for pattern in patterns.isEmpty ? [Array(topic.utf8)] : patterns
        where !pattern.withUnsafeBytes({ permissions.maySubscribe(to: $0, queue: nil) }) {
            throw Forbidden(
                "reading topic \(topic) needs the permission to subscribe to"
                    + " \(String(decoding: pattern, as: UTF8.self)). Ask an administrator to allow it."
            )
        }
    }

    /// Whether the text protocol shows a topic's settings and size to the user.
    package func maySee(_ topic: TopicConfiguration) -> Bool {
        if permissions.mayPublish(to: Endpoint.streamInfo.subject(topic.name)) { return true }
        return (try? checkSubscription(to: topic.name)) != nil
            || topic.subjects.contains { subject in
                permissions.publish.permitsPart(of: subject.utf8)
                    || permissions.subscribe.permitsPart(of: subject.utf8)
            }
    }

    /// Patterns that match every subject that a topic's messages can have.
    ///
    /// Without `withPast`, those that the topic has only inherited are left out.
    private func storedSubjects(
        of topic: ByteString,
        withNames: Bool,
        withPast: Bool = true
    ) -> [[UInt8]] {
        guard let first = id(of: topic) else { return [Self.everything] }
        var patterns: [[UInt8]] = []
        var (waiting, seen) = ([(first, topic)], Set([first]))
        while let (next, name) = waiting.popLast() {
            guard var settings = configuration(of: name) else { return [Self.everything] }
            if next == first, !withPast { settings.stream.inheritedSubjects = [] }
            if let rule = settings.stream.copying.transform.take() {
                patterns.append(results(of: rule))
            }
            let own = settings.localSubjects + (withNames ? settings.nameSubjects : [])
            comparisons.charge(
                comparisons: 16 + 2 * own.count + 4 * settings.stream.copying.origins.count
            )
            guard !comparisons.isExhausted else { return [Self.everything] }
            patterns += own.map(\.utf8)
            for origin in settings.stream.copying.origins {
                // Only an older topic is certain to be the one from which all copies came.
                guard origin.filter.isEmpty, origin.transforms.isEmpty, !origin.isRemote,
                    settings.restoredFrom == nil,
                    let source = id(of: origin.name), source < next
                else {
                    patterns += origin.rules.map(results)
                    continue
                }
                if seen.insert(source).inserted { waiting.append((source, origin.name)) }
            }
        }
        return patterns
    }

    // MARK: Writing

    package func checkPublish(to subject: ByteString) throws(Forbidden) {
        guard permissions.mayPublish(to: subject) else { throw Forbidden(publishTo: subject) }
    }

    /// Refuses to put messages into a topic by name, unless all its subjects are permitted.
    ///
    /// Dead letters keep the subjects of their `source` topic, so they could pose as the messages
    /// that the topic copies or transforms. If it captures no subject, no rule grants the topic as a
    /// whole, so everything that it has or would get must be permitted.
    package func checkWrite(
        to topic: ByteString,
        lettersOf source: ByteString? = nil
    ) throws(Forbidden) {
        if permissions.mayPublish(toAll: Self.everything) { return }
        guard var patterns = configuration(of: topic)?.subjects.map(\.utf8) else {
            throw Forbidden(
                "topic \(topic.text.prefix(256)) does not exist, so this user's permissions for its"
                    + " subjects cannot be checked. Create the topic first."
            )
        }
        if patterns.isEmpty {
            patterns = storedSubjects(of: topic, withNames: false) + [topic.utf8]
            if let source { patterns += storedSubjects(of: source, withNames: false) }
        } else if source != nil {
            patterns = storedSubjects(of: topic, withNames: false, withPast: false)
        }
        try checkPublish(toAll: patterns)
    }

    func checkPublish(toAll patterns: [[UInt8]]) throws(Forbidden) {
        let ruleCount = permissions.publish.deny.count + (permissions.publish.allow?.count ?? 0)
        comparisons.charge(comparisons: patterns.count * ruleCount / 2)
        try comparisons.checkLimit()
        if let pattern = patterns.first(where: { !permissions.mayPublish(toAll: $0) }) {
            throw Forbidden(publishTo: ByteString(bytes: pattern))
        }
    }

    /// Refuses the topic that a first publish would create, which captures only its name.
    package func checkCreation(of topic: ByteString) throws(Forbidden) {
        try checkPublish(to: ByteString(Endpoint.streamCreate.subject(topic)))
        try checkSettings(StreamConfiguration.table.blank, of: topic, isNew: true)
    }

    /// Refuses topic settings that would capture, copy or rename denied messages.
    func checkSettings(
        _ given: StreamConfiguration,
        of topic: ByteString,
        isNew: Bool
    ) throws(Forbidden) {
        if topic == TopicConfiguration.supervisorName { try checkStandby() }
        let denied = denied
        try comparisons.check(given.subjects + [topic], against: denied, in: topic)
        if !isNew { try checkRead(of: topic, filters: []) }
        var settings = given
        if let old = configuration(of: topic) {
            settings.inheritModes(of: old)
        }
        let renames = settings.copying.transform != nil || settings.copying.republish != nil
        for origin in settings.copying.origins {
            // No later check could recognize a renamed message, whatever the origin stores then.
            let hidden =
                renames || !origin.transforms.isEmpty || origin.isRemote
                ? denied : hidden(among: denied, in: origin.name)
            try comparisons.check(origin.rules.map(\.source), against: hidden, in: origin.name)
        }
        try check(settings.destinations, of: topic)
    }

    /// Refuses the settings of a topic, or of its consumer, that send where the user may not.
    func check(_ destinations: [Destination], of topic: ByteString) throws(Forbidden) {
        for destination in destinations {
            switch destination {
            case .subjects(let pattern):
                guard permissions.mayPublish(toAll: pattern.utf8) else {
                    throw Forbidden(publishTo: pattern)
                }
            case .deliveries(let subject):
                guard
                    subject == privateInbox
                        || subject.utf8.withUnsafeBytes(permissions.mayDirectReplies)
                else { throw Forbidden(publishTo: subject) }
            case .deadLetters(let target):
                // A job queue keeps its dead jobs itself.
                let isOwn = target == topic && isJobQueue(topic)
                if !isOwn { try checkWrite(to: target, lettersOf: topic) }
            case .deadJobs(let queue):
                guard configuration(of: topic)?.stream.queue?.deadQueue != queue else { continue }
                try checkMove(from: topic, to: queue)
            case .api(let origin, let isMirror):
                // The node reads a remote with its own credentials, which not every user may borrow.
                let onlyReads =
                    !origin.remote.isEmpty
                    && groups.remotes.isPassive(origin, isMirror: isMirror, in: account)
                let endpoint: Endpoint = onlyReads ? .messageGet : .consumerCreate
                try checkPublish(to: "\(origin.apiPrefix).\(endpoint.path(origin.name))")
            }
        }
    }

    /// Refuses to move a queue's jobs where the user may not publish; no name stands for its sources.
    func checkMove(from queue: ByteString, to destination: ByteString) throws(Forbidden) {
        var names = [destination]
        if destination.isEmpty {
            groups.work.charge(steps: groups.count)
            let sources = groups.filter {
                $0.account == account && $0.configuration.intended.stream.queue?.deadQueue == queue
            }
            names = sources.map(\.configuration.name)
        }
        let patterns = names.map { configuration(of: $0)?.intended.movedSubjects ?? "\($0).>" }
        try checkPublish(toAll: patterns.map(\.utf8))
    }

    /// Refuses to set up or promote a standby, which brings any settings, messages and consumers.
    func checkStandby() throws(Forbidden) {
        guard permissions.mayPublish(toAll: Self.everything), permissions.unreadable.isEmpty else {
            throw Forbidden(
                "a standby, a migration or an activation needs a user without `permissions`."
            )
        }
    }

    func configuration(of topic: ByteString) -> TopicConfiguration? {
        if let planned {
            return planned.record(named: TopicName(topic, in: account))?.configuration
        }
        return slot(topic).map { groups[$0].configuration }
    }

    private func id(of topic: ByteString) -> GroupID? {
        if let planned { return planned.group(named: TopicName(topic, in: account)) }
        return slot(topic).map { groups[$0].id }
    }

    private func slot(_ topic: ByteString) -> GroupSlot? {
        groups.slot(named: topic.utf8, in: account)
    }
}
