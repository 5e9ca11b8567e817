public import WiberBase
import WiberClientProtocols
public import WiberConsumer

extension Timestamp {
    /// The start of the year 2200, which stands for a pause that lasts until it is ended.
    ///
    /// The API has no other way to ask for such a pause.
    public static let endOfLongestPause = Timestamp(rawValue: 7_258_118_400 * 1_000_000_000)
}

extension ConsumerCondition {
    /// The value of `wiber_condition`.
    public var word: String {
        switch self {
        case .paused: "paused"
        case .deadLettersBlocked: "dead_letters_blocked"
        case .archiveUnreadable: "archive_unreadable"
        case .scanning: "scanning"
        case .noSubscriber: "no_subscriber"
        case .workerBusy: "worker_busy"
        case .ackPendingFull: "ack_pending_full"
        case .memoryFull: "memory_full"
        case .reordering: "reordering"
        case .keysBusy: "keys_busy"
        case .keysPaused: "keys_paused"
        case .standingBy: "standing_by"
        case .caughtUp: "caught_up"
        case .noPullRequest: "no_pull_request"
        case .flowControlStalled: "flow_control_stalled"
        case .congested: "congested"
        case .throttled: "throttled"
        case .delivering: "delivering"
        }
    }
}

extension ConsumerInfo {
    /// A few sentences that say why the consumer is or is not delivering, and what to do.
    public var explanation: String { losses + unscheduledText + reason }

    /// A sentence about the messages that get no turns, with a trailing space.
    private var unscheduledText: String {
        guard unscheduled > 0 else { return "" }
        return
            "The newest \(Self.messages(unscheduled, "gets", "get")) no turns until others are done,"
            + " because the consumer has no space for further keys. "
    }

    /// A sentence for each kind of recent loss, with a trailing space.
    private var losses: String {
        guard let activity else { return "" }
        func isRecent(_ age: UInt64?) -> Bool { age ?? .max < ActivityReport.recentMilliseconds }
        var text = ""
        if isRecent(activity.lastGivenUpMilliseconds), configuration.deadLetterTopic == nil {
            text +=
                "The consumer has given up on \(Self.messages(activity.outcomes.givenUp)) after"
                + " max_deliver attempts. "
        }
        if isRecent(activity.lastExpiredMilliseconds), configuration.isDurable {
            text +=
                "\(Self.messages(activity.outcomes.deleted, "was", "were")) deleted before the"
                + " consumer was done. "
        }
        return text
    }

    private var reason: String {
        if let culprit { return culprit }
        let push = configuration.push
        switch condition {
        case .paused(let until) where until >= .endOfLongestPause:
            return "The consumer is paused, with \(backlog). Resume it to continue."
        case .paused(let until):
            return "The consumer is paused until \(until.apiText), with \(backlog)."
                + " Resume it to deliver earlier."
        case .deadLettersBlocked:
            let most = configuration.ackPendingMax
            let effect = most > 0 && placesUsed >= most ? ", and delivery has stopped" : ""
            return "\(Self.messages(deadLetters.waiting, "waits", "wait")) for the dead-letter"
                + " topic\(effect). \(deadLetters.problem)"
        case .archiveUnreadable:
            return "The consumer has \(backlog), but the next one cannot be read. "
                + (activity?.archiveProblem ?? "")
        case .scanning:
            return "The leader is reading the stream to find the messages that match the filters,"
                + " and has found \(pending) so far. No action is needed."
        case .noSubscriber:
            let group = push.group.isEmpty ? "" : " in the queue group '\(push.group)'"
            return "No client subscribes to '\(push.subject)'\(group)."
                + " The consumer has \(backlog), and starts when a client subscribes."
        case .workerBusy:
            return
                "The workers are busy, with \(Self.messages(pending)) to deliver and \(ackPending) not"
                + " acknowledged.\(outlook)"
        case .ackPendingFull:
            return "Delivery has stopped, because \(Self.messages(placesUsed, "is", "are"))"
                + " not acknowledged and max_ack_pending is \(configuration.ackPendingMax)."
                + " Check that the clients acknowledge messages, or raise max_ack_pending."
        case .memoryFull:
            return "Delivery has stopped, because the leader has reached consumer_memory."
                + " Acknowledge messages, delete unused consumers or raise the limit."
        case .reordering(let held):
            let window = DurationText.format(nanoseconds: configuration.reorderWindow)
            return "\(Self.messages(held, "is", "are")) held until the event-time window of"
                + " \(window) has passed. No action is needed."
        case .keysPaused:
            return planned.explanation + " `wiber consumer keys` shows the paused keys."
        case .keysBusy(let held): return busyKeys(held: held)
        case .standingBy where pin != nil:
            return "The consumer has \(backlog), but the pinned client is not asking for messages."
                + " Wait until its pin expires, or unpin it."
        case .standingBy:
            return "The consumer has \(backlog), which is below the thresholds of all waiting"
                + " requests. Start a client that pulls without min_pending and min_ack_pending."
        case .caughtUp(let nextRedelivery): return caughtUp(nextRedelivery: nextRedelivery)
        case .noPullRequest:
            return "The consumer has \(backlog), but no client is asking for messages."
                + " Start a client that pulls from this consumer."
        case .flowControlStalled:
            return "The client has not answered a flow control request, so it is busy or stuck."
                + " The consumer has \(backlog), and continues when the client catches up."
        case .congested:
            return "The connection to the client or to its node is full, with \(backlog)."
                + " Check the client's speed and the network."
        case .throttled: return "The consumer has \(backlog), " + pace
        case .delivering:
            return "The consumer is delivering, with \(backlog) and \(ackPending) not acknowledged."
                + outlook
        }
    }

    private func busyKeys(held: UInt64) -> String {
        if planned.total >= max(1, held) {
            return planned.explanation + " `wiber consumer keys` shows what holds each key back."
        }
        let start = "\(Self.messages(held, "is", "are")) held"
        guard let most = configuration.scheduling.keyInFlightMax, most > 1 else {
            return "\(start) until earlier messages with the same key are acknowledged."
                + " If this lasts, look for a message that keeps failing."
        }
        return "\(start), because wiber.key.in_flight lets each key have \(most) unacknowledged."
            + " `wiber consumer keys` shows those keys."
    }

    private var planned: PlannedWaits { activity?.planned ?? PlannedWaits() }

    /// The end of a sentence about the limit that delays the next message, and the advice.
    private var pace: String {
        if !rateLimits.isEmpty {
            return "and is limited to \(rateLimits). Raise the limit to deliver faster."
        }
        if case let most = configuration.push.rateMax, most > 0 {
            return
                "at no more than \(most) bits per second. Raise rate_limit_bps to deliver faster."
        }
        if configuration.keySource != nil, configuration.replayPolicy != .original {
            return "and some keys have their own rates. `wiber consumer keys` shows them."
        }
        return "at the pace at which they were stored."
            + " A consumer with the replay policy instant delivers faster."
    }

    /// The limits on messages per second, such as `10/s for each key`; empty if there are none.
    private var rateLimits: String {
        [(Scheduling.keyRateKey, "for each key"), (Scheduling.rateKey, "in total")]
            .compactMap { key, scope in
                configuration.metadata[key].map {
                    "\($0)\($0.utf8.contains(0x2f) ? "" : "/s") \(scope)"
                }
            }
            .joined(separator: " and ")
    }

    /// Names the message at which the consumer is stuck, unless it has a cause other than a message.
    private var culprit: String? {
        guard let activity, activity.isStuck, let oldest = activity.oldestUnacked else {
            return nil
        }
        let causes: [ConsumerCondition] = [
            .noPullRequest, .noSubscriber, .deadLettersBlocked, .standingBy, .congested,
        ]
        guard !causes.contains(condition) else { return nil }
        let times = oldest.deliveries == 1 ? "once" : "\(oldest.deliveries) times"
        var text =
            "Message \(oldest.sequence) was delivered \(times), and is still not acknowledged."
        if oldest.isBlocking {
            let most = configuration.ackPendingMax
            text +=
                most > 0 && placesUsed >= most
                ? " It blocks \(Self.messages(pending)), because max_ack_pending is \(most)."
                : " It blocks the later messages with the same key."
        }
        return text + " Check the worker, then retry or terminate the message."
    }

    /// A sentence about the trend, with a leading space; empty if there is nothing to say.
    private var outlook: String {
        guard let activity else { return "" }
        // More workers do not help if most of the backlog waits on purpose.
        if planned.total > (pending &+ ackPending) / 2 { return " " + planned.explanation }
        if activity.trend == .growing {
            return " The backlog grows, because messages arrive faster than they are acknowledged."
                + " Add workers, or make them faster."
        }
        guard let drain = activity.drainMilliseconds, drain > 0 else { return "" }
        let unit: UInt64 = drain < 120_000 ? 1_000 : drain < 36_000_000 ? 60_000 : 3_600_000
        let rounded = Instant.Span.milliseconds(max(1, drain / unit) * unit).nanoseconds
        let time = DurationText.format(nanoseconds: min(rounded, UInt64(Int64.max)))
        return " At this rate, the backlog is gone in about \(time)."
    }

    /// The messages that wait for a first delivery, or else those that wait for another one.
    private var backlog: String {
        guard pending == 0, ackPending > 0 else { return "\(Self.messages(pending)) to deliver" }
        return "\(Self.messages(ackPending)) to deliver again"
    }

    private func caughtUp(nextRedelivery: UInt64?) -> String {
        guard ackPending > 0 else {
            guard delivered.consumer == 0, !configuration.filters.isEmpty else {
                return "The consumer has delivered all messages, and waits for new ones."
            }
            return "No message has matched the consumer's filters since its start position."
                + " If you expect messages, check the filters and the deliver policy."
        }
        let open =
            "The consumer has delivered all messages, and"
            + " \(Self.messages(ackPending, "is", "are")) not acknowledged yet."
        guard let nextRedelivery else { return open }
        let rounded = DurationText.format(nanoseconds: nextRedelivery / 1_000_000 * 1_000_000)
        return open + " The next redelivery is due in \(rounded)."
    }

    private static func messages(_ count: UInt64) -> String {
        count == 1 ? "1 message" : "\(count) messages"
    }

    fileprivate static func messages(
        _ count: UInt64,
        _ singular: String,
        _ plural: String
    ) -> String {
        "\(messages(count)) \(count == 1 ? singular : plural)"
    }
}

extension PlannedWaits {
    /// A sentence for each kind of wait that occurs.
    public var explanation: String {
        let kinds = [(paused, "a paused key"), (limited, "a rate limit"), (retrying, "a retry")]
        return kinds.filter { $0.0 > 0 }
            .map { "\(ConsumerInfo.messages($0.0, "waits", "wait")) for \($0.1)." }
            .joined(separator: " ")
    }
}
