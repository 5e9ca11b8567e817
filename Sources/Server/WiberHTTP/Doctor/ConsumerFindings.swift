import WiberBase
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberNode
import WiberPeerProtocol

/// The findings about consumers, from the activity that their leaders report.
enum ConsumerFindings {
    /// The work in a growing backlog from which it matters, in seconds.
    private static let growingSeconds = 10.0
    /// The work in any other backlog from which its consumer counts as slow, in seconds.
    private static let slowSeconds = 300.0
    /// The number of waiting retries from which a consumer without acknowledgements gets a notice.
    private static let failingMin: UInt64 = 10

    static func all(in snapshot: HealthSnapshot, _ consumers: Diagnosis.Consumers) -> [Finding] {
        var all: [Finding] = []
        var unchecked: [TopicName] = []
        for topic in snapshot.topics where topic.hasLeader {
            // A job queue is its own dead-letter topic, and has its own finding for dead jobs.
            if topic.messages > 0, topic.kind != .queue { all += deadLetters(in: topic, consumers) }
            guard !isExempt(topic.name), consumers.isVisible(topic.name) else { continue }
            all += unmatched(in: topic)
            guard topic.consumers > 0 else { continue }
            all += consumers.scan?.findings[topic.name] ?? []
            all += consumers.scan?.losses[topic.name]?.flatMap { $0.all(in: topic) } ?? []
            let queue = consumers.scan?.jobs.queues[topic.name]
            let isQueueUnchecked = queue.map { $0.info == nil && !$0.lacksConsumer } ?? false
            if isQueueUnchecked || consumers.scan?.unchecked.contains(topic.name) ?? true {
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
    static func isExempt(_ topic: TopicName) -> Bool { TopicKind(name: topic.name) == .mqtt }

    /// The worst finding about one consumer, from its explained info.
    static func finding(about info: JSONObject, of topic: TopicName) -> Finding? {
        let backlog = (info.number("num_pending") ?? 0) &+ (info.number("num_ack_pending") ?? 0)

        guard backlog > 0, info.flag("paused") != true,
            let name = info.text("name"),
            let (kind, text) = problem(info, backlog: backlog, "Consumer \(name) of \(topic)")
        else { return nil }
        var causes = [Finding.Cause(kind: .archiveUnreadable, topic: topic)]
        if kind != .backlogHeld { causes.append(.init(kind: .noWorkers, topic: topic)) }
        if kind == .backlogGrowing || kind == .backlogSlow {
            causes.append(.init(kind: .messagesExpired, topic: topic, consumer: name))
        }
        return Finding(
            severity: kind == .backlogHeld ? .notice : .warning,
            kind: kind,
            topic: topic,
            consumer: name,
            weight: backlog,
            causes: kind == .deadLettersBlocked ? [] : causes
        ) { text }
    }

    /// The finding about messages without a key, which also applies if the workers keep up.
    static func missingKeys(in info: JSONObject, of topic: TopicName) -> Finding? {
        guard let count = info.number("wiber_keyless"), count > 0, let name = info.text("name")
        else { return nil }
        let source = info.object("config")?.object("metadata")?.text("wiber.key") ?? ""
        return Finding(
            severity: .warning,
            kind: .keysMissing,
            topic: topic,
            consumer: name,
            weight: count
        ) {
            .init(
                title: "Consumer \(name) of \(topic) gets messages without a key",
                cause: "Its newest \(Wording.count(count, "message")) lack the key \(source), so"
                    + " they keep no order, and no limit for keys applies to them.",
                remedy: source.hasPrefix("header:")
                    ? "Make the publishers set this header. Over HTTP, they must send it as"
                        + " \(Header.httpOwn)NAME, and each proxy must pass it on."
                    : "Publish to subjects with this token, or use a consumer with another key."
            )
        }
    }

    /// The finding about failed messages that still count towards `max_ack_pending`.
    static func fullRetryTable(in info: JSONObject, of topic: TopicName) -> Finding? {
        guard info.flag("wiber_retries_lack_memory") == true, let name = info.text("name")
        else { return nil }
        return Finding(
            severity: .warning,
            kind: .retriesFull,
            topic: topic,
            consumer: name
        ) {
            .init(
                title: "Consumer \(name) of \(topic) has no memory for further retries",
                cause: "Further failed messages count"
                    + " towards max_ack_pending until the next attempt, which can hold back others.",
                remedy: "Fix the cause of the failures, or raise consumer_memory."
            )
        }
    }

    private static func unmatched(in topic: HealthSnapshot.Topic) -> [Finding] {
        guard case let count = topic.trouble.unmatched, count > 0, !topic.isInternal else {
            return []
        }
        let finding = Finding(
            severity: .warning,
            kind: .jobsUnmatched,
            topic: topic.name,
            weight: count,
            causes: [.init(kind: .queueIncomplete, topic: topic.name)]
        ) {
            .init(
                title:
                    "Work queue \(topic.name) has \(Wording.count(count, "job")) for no consumer",
                cause: topic.consumers == 0
                    ? "It has no consumer." : "No consumer's filters match their subjects.",
                remedy:
                    "`\(shell: "wiber topic get \(topic.name.name) \(topic.trouble.firstUnmatched)")`"
                    + " shows the first. Add a consumer for its subject, or delete that subject's"
                    + " jobs with"
                    + " `\(shell: "wiber topic purge \(topic.name.name) --subject SUBJECT")`."
            )
        }
        return [finding]
    }

    private static func problem(
        _ info: JSONObject,
        backlog: UInt64,
        _ subject: String
    ) -> (Finding.Kind, Finding.Text)? {
        let explanation = info.text("wiber_explanation") ?? ""
        if info.text("wiber_condition") == "dead_letters_blocked" {
            let letters = info.object("config")?.object("metadata")?.text("wiber.dlq")
            let isQueue = letters == info.text("stream_name")
            let text = Finding.Text(
                title: "\(subject) cannot store its dead letters",
                cause: explanation,
                remedy: isQueue
                    ? "Free space, for example with `wiber job cancel QUEUE --state dead`."
                    : "Fix the dead-letter topic, or choose another one with `wiber consumer edit`."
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
            let waits = PlannedWaits(info)
            var rest = backlog - min(backlog, waits.total)
            // At a low rate, even the running messages would look like minutes of work.
            let running =
                (info.number("num_ack_pending") ?? 0) &- (info.number("wiber_retrying") ?? 0)
            if waits.limited > 0 { rest -= min(rest, running) }
            let isBehind = pace(info, activity, backlog: backlog, subject) != nil
            return keysFull(info, subject) ?? pace(info, activity, backlog: rest, subject)
                ?? held(waits, isBehind: isBehind, activity, subject)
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
        _ info: JSONObject,
        _ subject: String
    ) -> (Finding.Kind, Finding.Text)? {
        guard let count = info.number("wiber_unscheduled"), count > 0 else { return nil }
        let text = Finding.Text(
            title: "\(subject) has no space for further keys",
            cause:
                "Its newest \(Wording.count(count, "message gets", "messages get")) no turns until"
                + " others are done. A consumer has at most 262,144 keys, fewer if consumer_memory is"
                + " short.",
            remedy: "Add workers, or raise consumer_memory."
        )
        return (.keysFull, text)
    }

    /// Names the planned waits that an operator may have forgotten or underestimated.
    private static func held(
        _ waits: PlannedWaits,
        isBehind: Bool,
        _ activity: JSONObject,
        _ subject: String
    ) -> (Finding.Kind, Finding.Text)? {
        let isFailing = waits.retrying >= failingMin && activity.rate("ack_rate") == 0
        guard isBehind || isFailing || waits.paused > 0 else { return nil }
        let advice: [(count: UInt64, text: String)] = [
            (waits.paused, "`wiber consumer keys` shows the paused keys."),
            (waits.limited, "Raise the rate to deliver faster."),
            (waits.retrying, "Check why the workers report failures."),
        ]
        let text = Finding.Text(
            title: "\(subject) holds back \(Wording.count(waits.total, "message"))",
            cause: waits.explanation,
            remedy: "No action is needed if that is intended. "
                + advice.filter { $0.count > 0 }.map(\.text).joined(separator: " ")
        )
        return (.backlogHeld, text)
    }

    /// Judges a consumer that makes progress, by the time that its workers need for the backlog.
    private static func pace(
        _ info: JSONObject,
        _ activity: JSONObject,
        backlog: UInt64,
        _ subject: String
    ) -> (Finding.Kind, Finding.Text)? {
        guard backlog > 0 else { return nil }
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
    private static func remedy(for info: JSONObject) -> String {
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
        _ activity: JSONObject,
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
        _ consumers: Diagnosis.Consumers
    ) -> [Finding] {
        guard let sources = consumers.scan?.deadLetterSources[topic.name],
            sources.contains(where: { consumers.isVisible($0.topic) })
        else { return [] }
        let suspect: ConsumerScan.DeadLetterSource? = sources.count == 1 ? sources[0] : nil
        // The letters may belong to a consumer that another node leads.
        let isPartial: Bool = consumers.scan?.partialAccounts.contains(topic.name.account) == true
        let sole: ConsumerScan.DeadLetterSource? = isPartial ? nil : suspect
        let cause: String
        if let sole {
            cause = "Consumer \(sole.consumer) of \(sole.topic) gave up on messages."
        } else if let oldest = consumers.scan?.oldestLetters[topic.name],
            consumers.isVisible(oldest.topic)
        {
            cause =
                "Consumer \(oldest.consumer) of \(oldest.topic) gave up on the oldest message."
                + " Several consumers share the topic."
        } else {
            cause = "Several consumers share the topic, and the headers of a letter name its own."
        }
        let finding = Finding(
            severity: .warning,
            kind: .deadLetters,
            topic: sole?.topic ?? topic.name,
            consumer: sole?.consumer,
            suspect: suspect,
            weight: topic.messages
        ) {
            .init(
                title:
                    "\(Wording.count(topic.messages, "dead letter waits", "dead letters wait")) in \(topic.name)",
                cause: cause,
                remedy: "Fix the cause that their headers give, and then redrive or purge them."
            )
        }
        return [finding]
    }
}

extension PlannedWaits {
    /// Reads a consumer's explained info.
    fileprivate init(_ info: JSONObject) {
        self.init()
        guard let activity = info.object("wiber_activity") else { return }
        paused = activity.number("held_by_pause") ?? 0
        limited = activity.number("held_by_rate") ?? 0
        retrying = activity.number("held_by_retry") ?? 0
    }
}
