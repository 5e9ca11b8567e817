import WiberAdminClient
import WiberBase
import WiberNode
import WiberPeerProtocol

/// The findings about consumers, from the activity that their leaders report.
enum ConsumerFindings {
    /// The work in a growing backlog from which it matters, in seconds.
    private static let growingSeconds = 10.0
    /// The work in any other backlog from which its consumer counts as slow, in seconds.
    private static let slowSeconds = 300.0

    static func all(in snapshot: HealthSnapshot, _ consumers: Diagnosis.Consumers) -> [Finding] {
        var all: [Finding] = []
        var unchecked: [TopicName] = []
        for topic in snapshot.topics where topic.hasLeader {
            if topic.messages > 0, let sources = consumers.scan?.deadLetterSources[topic.name] {
                all += deadLetters(
                    in: topic,
                    from: sources.filter { consumers.isVisible($0.topic) }
                )
            }
            guard !isExempt(topic.name), consumers.isVisible(topic.name) else { continue }
            all += unmatched(in: topic)
            guard topic.consumers > 0 else { continue }
            all += consumers.scan?.findings[topic.name] ?? []
            all += consumers.scan?.losses[topic.name]?.flatMap { $0.all(in: topic) } ?? []
            if consumers.scan?.unchecked.contains(topic.name) ?? true {
                unchecked.append(topic.name)
            }
        }
        guard let first = unchecked.min() else { return all }
        let others =
            unchecked.count > 1 ? " and \(Wording.count(unchecked.count - 1, "other topic"))" : ""
        let text = Finding.Text(
            title: "The consumers of \(first)\(others) could not be checked",
            cause: consumers.scan == nil
                ? "The check is still running." : "A leader did not answer in time.",
            remedy: "Try again. If this lasts, check the load and the logs of the nodes."
        )
        return all + [Finding(severity: .warning, kind: .consumersUnchecked, topic: first) { text }]
    }

    /// Whether a topic's consumers are MQTT sessions, which queue messages for absent clients.
    static func isExempt(_ topic: TopicName) -> Bool { topic.name.utf8.starts(with: "$MQTT_".utf8) }

    /// The worst finding about one consumer, from its explained info.
    static func finding(about info: EncodedObject, of topic: TopicName) -> Finding? {
        let backlog = (info.number("num_pending") ?? 0) &+ (info.number("num_ack_pending") ?? 0)

        guard backlog > 0, info.flag("paused") != true,
            let name = info.text("name"),
            let (kind, text) = problem(info, backlog: backlog, "Consumer \(name) of \(topic)")
        else { return nil }
        var causes = [Finding.Cause(kind: .archiveUnreadable, topic: topic)]
        if kind == .backlogGrowing || kind == .backlogSlow {
            causes.append(.init(kind: .messagesExpired, topic: topic, consumer: name))
        }
        return Finding(
            severity: .warning,
            kind: kind,
            topic: topic,
            consumer: name,
            weight: backlog,
            causes: kind == .deadLettersBlocked ? [] : causes
        ) { text }
    }

    private static func unmatched(in topic: HealthSnapshot.Topic) -> [Finding] {
        guard case let count = topic.trouble.unmatched, count > 0, !topic.isInternal else {
            return []
        }
        let finding = Finding(
            severity: .warning,
            kind: .jobsUnmatched,
            topic: topic.name,
            weight: count
        ) {
            .init(
                title:
                    "Work queue \(topic.name) has \(Wording.count(count, "job")) for no consumer",
                cause: topic.consumers == 0
                    ? "It has no consumer." : "No consumer's filters match their subjects.",
                remedy: "`wiber topic get \(topic.name.name) \(topic.trouble.firstUnmatched)` shows"
                    + " the first. Add a consumer for its subject, or delete that subject's jobs with"
                    + " `wiber topic purge \(topic.name.name) --subject SUBJECT`."
            )
        }
        return [finding]
    }

    private static func problem(
        _ info: EncodedObject,
        backlog: UInt64,
        _ subject: String
    ) -> (Finding.Kind, Finding.Text)? {
        let explanation = info.text("wiber_explanation") ?? ""
        if info.text("wiber_condition") == "dead_letters_blocked" {
            let text = Finding.Text(
                title: "\(subject) cannot store its dead letters",
                cause: explanation,
                remedy:
                    "Fix the dead-letter topic, or choose another one with `wiber consumer edit`."
            )
            return (.deadLettersBlocked, text)
        }
        guard let activity = info.object("wiber_activity") else { return nil }
        if info.text("wiber_condition") == "archive_unreadable" {
            let text = Finding.Text(
                title: "\(subject) is stuck",
                cause: explanation,
                remedy: "Its workers are not at fault."
            )
            return (.consumerStuck, text)
        }
        guard activity.flag("is_stuck") == true else {
            return keysFull(info, subject) ?? pace(info, activity, backlog: backlog, subject)
        }
        // The server deletes an ephemeral consumer whose client has gone.
        let isAbandoned = ["no_subscriber", "no_pull_request"].contains(
            info.text("wiber_condition")
        )
        guard !isAbandoned || info.object("config")?.text("durable_name") != nil else { return nil }
        // The advice, if there is any, is the last sentence.
        let sentences = explanation.split(separator: ". ")
        let hasAdvice = sentences.count > 1
        let text = Finding.Text(
            title: "\(subject) is stuck",
            cause: hasAdvice ? sentences.dropLast().joined(separator: ". ") + "." : explanation,
            remedy: hasAdvice ? String(sentences.last ?? "") : "Check its workers."
        )
        return (.consumerStuck, text)
    }

    private static func keysFull(
        _ info: EncodedObject,
        _ subject: String
    ) -> (Finding.Kind, Finding.Text)? {
        guard let count = info.number("wiber_unscheduled"), count > 0 else { return nil }
        let text = Finding.Text(
            title: "\(subject) has no space for further keys",
            cause:
                "Its newest \(Wording.count(count, "message gets", "messages get")) no turns until"
                + " others are done. A consumer has at most 262,144 keys, fewer if consumer_memory is"
                + " short, and 16,384 waiting messages during an upgrade from 0.1.",
            remedy: "Add workers, raise consumer_memory, or finish the upgrade."
        )
        return (.keysFull, text)
    }

    /// Judges a consumer that makes progress, by the time that its workers need for the backlog.
    private static func pace(
        _ info: EncodedObject,
        _ activity: EncodedObject,
        backlog: UInt64,
        _ subject: String
    ) -> (Finding.Kind, Finding.Text)? {
        let acks = max(activity.rate("ack_rate"), activity.rate("done_rate"))
        let arrivals = activity.rate("arrival_rate")
        guard acks > 0 else { return standstill(activity, backlog: backlog, subject) }
        let (trend, drain) = (activity.text("trend"), activity.number("drain_ms"))
        let (isGrowing, work) = (trend == "growing", Double(backlog) / acks)
        let isBehind =
            switch trend {
            case "growing": work >= growingSeconds
            case "shrinking": work >= slowSeconds
            // A burst makes no trend, and the rate from before it says nothing about the workers.
            case "steady": work >= slowSeconds && arrivals < 2 * acks
            default: false
            }
        guard isBehind else { return nil }
        let outlook =
            drain.map { " It needs about \(Wording.duration(milliseconds: $0)) to catch up." }
            ?? (arrivals > 0 ? " Publishers add \(Wording.rate(arrivals, beside: acks))." : "")
        let text = Finding.Text(
            title: "\(subject) " + (isGrowing ? "is falling behind" : "is slow"),
            cause:
                "Its backlog is \(Wording.count(backlog, "message")), and its workers finish \(Wording.rate(acks, beside: acks)).\(outlook)",
            remedy: remedy(for: info)
        )
        return (isGrowing ? .backlogGrowing : .backlogSlow, text)
    }

    /// More workers do not help a consumer that its own limits hold back.
    private static func remedy(for info: EncodedObject) -> String {
        let hasKey = info.object("config")?.object("metadata")?.text("wiber.key") != nil
        switch info.text("wiber_condition") {
        case "throttled" where !hasKey: return "Raise its rate limit with `wiber consumer edit`."
        case "throttled", "keys_busy":
            return "`wiber consumer keys` shows which limits hold its keys back. Raise them with"
                + " `wiber consumer edit`."
        default: return "Add workers, or make them faster."
        }
    }

    /// Judges a consumer whose oldest message is with a worker that may be slow or dead.
    private static func standstill(
        _ activity: EncodedObject,
        backlog: UInt64,
        _ subject: String
    ) -> (Finding.Kind, Finding.Text)? {
        let quiet = min(
            activity.object("oldest_unacked")?.number("age_ms") ?? 0,
            activity.number("last_ack_ms") ?? .max
        )
        guard activity.text("trend") == "growing", quiet >= 120_000 else { return nil }
        let text = Finding.Text(
            title: "\(subject) is falling behind",
            cause: "Its backlog is \(Wording.count(backlog, "message")) and grows, and its workers"
                + " have finished none for \(Wording.duration(milliseconds: quiet)).",
            remedy: "Check that its workers are running, or add some."
        )
        return (.backlogGrowing, text)
    }

    /// Points to the consumer, which can send its letters back, unless several share the topic.
    private static func deadLetters(
        in topic: HealthSnapshot.Topic,
        from sources: [ConsumerScan.DeadLetterSource]
    ) -> [Finding] {
        guard let first = sources.first else { return [] }
        let sole = sources.count == 1 ? first : nil
        let finding = Finding(
            severity: .warning,
            kind: .deadLetters,
            topic: sole?.topic ?? topic.name,
            consumer: sole?.consumer,
            weight: topic.messages
        ) {
            let others =
                sole == nil ? " and \(Wording.count(sources.count - 1, "other consumer"))" : ""
            return .init(
                title:
                    "\(Wording.count(topic.messages, "dead letter waits", "dead letters wait")) in \(topic.name)",
                cause: "Consumer \(first.consumer) of \(first.topic)\(others) gave up on messages.",
                remedy: "Fix the cause that their headers give, and then redrive or purge them."
            )
        }
        return [finding]
    }
}
