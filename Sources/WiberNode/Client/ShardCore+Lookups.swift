import WiberBase
import WiberLog
import WiberWire

/// Somebody who asks for a topic that this node does not know.
enum TopicLookup {
    /// What a line asks for.
    enum Request {
        case history(from: Sequence?, limit: UInt64?)
        case stats
        case subscribe(SubscribeOptions)
    }

    /// A command, by its number.
    case command(UInt64, AdminCommand)
    /// A line, answered at a slot of its connection.
    case line(Request, topic: [UInt8], ConnectionID, slot: UInt64)
}

/// Nobody hears that there is no topic before the meta group's leader has confirmed how far its log must
/// be applied here: the topic may have been made, and used, through another node just now
/// (docs/invariants.md, "Linearizable reads").
extension ShardCore {
    /// The most that are being looked up at a time.
    static let lookupsMax = 4_096

    func lookUp(
        _ topic: UnsafeRawBufferPointer,
        _ request: TopicLookup.Request,
        _ connection: ConnectionID
    ) {
        let slot = sessions[connection]?.replies.add() ?? 0
        guard sessions[connection]?.isRelayed != true else {
            return fail(connection, slot, .noTopic, noTopicText(Array(topic)))  // It asks others.
        }
        lookUp(.line(request, topic: Array(topic), connection, slot: slot))
    }

    func lookUp(_ lookup: TopicLookup) {
        let id = token()
        lookups[id] = lookup
        guard lookups.count <= Self.lookupsMax else {
            let text =
                "Too many requests for unknown topics are in progress. Try again in a moment."
            return lookupFailed(id, text, isBusy: true)
        }
        requestRead(.meta, .lookup(id))
    }

    /// This node knows all topics now that there were when it was asked.
    func lookedUp(_ id: UInt64) {
        switch lookups.removeValue(forKey: id) {
        case .command(let token, let command): perform(token, command)
        case .line(let request, let topic, let connection, let replySlot):
            guard let slot = topic.withUnsafeBytes({ slot(named: $0) }) else {
                if case .subscribe(let options) = request, TopicConfiguration.isValidName(topic) {
                    return subscribeLater(topic, options, connection, at: replySlot)
                }
                return fail(connection, replySlot, .noTopic, noTopicText(topic))
            }
            switch request {
            case .subscribe(let options):
                beginSubscription(slot, options, connection, at: replySlot)
            case .history(let from, let limit):
                answerHistory(slot, from, limit, connection, at: replySlot)
            case .stats: answerStats(slot, connection, at: replySlot)
            }
        case nil: break
        }
    }

    private func noTopicText(_ topic: [UInt8]) -> String {
        let name = String(decoding: topic, as: UTF8.self)
        let isMadeByUse = configuration.autoCreateTopics && TopicConfiguration.isValidName(topic)
        let how = isMadeByUse ? "PUB \(name) <text>" : "`wiber topic add`"
        return "Topic '\(name)' does not exist. List the topics with TOPICS, or create it with"
            + " \(how)."
    }

    /// No leader has confirmed it in time.
    func lookupFailed(_ id: UInt64) {
        lookupFailed(
            id,
            "This node's topic list may be out of date, and the meta leader is not"
                + " responding. Try again in a moment, or check `wiber cluster status`. "
                + leaderlessAdvice,
            isBusy: false
        )
    }

    private func lookupFailed(_ id: UInt64, _ text: String, isBusy: Bool) {
        switch lookups.removeValue(forKey: id) {
        case .command(let token, _): emit(.adminDone(token, isBusy ? .busy(text) : .late(text)))
        case .line(_, _, let connection, let slot):
            fail(connection, slot, isBusy ? .overloaded : .noLeader, text)
        case nil: break
        }
    }

    /// Commands that wait here, and are no reads.
    var commandLookupCount: Int {
        lookups.values.count { lookup in
            if case .command(_, let command) = lookup { !command.isRead } else { false }
        }
    }
}
