public import WiberBase

/// The progress of a mirror or of one source, as the leader of the copy sees it.
public struct OriginStatus: Sendable, Equatable {
    /// The reason why nothing is copied at present.
    public enum Problem: UInt8, Sendable, CaseIterable {
        /// No topic has the origin's name.
        case missing = 1
        /// The origin has no leader, or cannot be read.
        case unavailable
        /// The origin of a mirror was replaced with a topic that reuses its sequences.
        case recreated
        /// The copy has reached its quota.
        case full
        /// The next message is larger than the copy allows.
        case tooLarge
        /// The copy is sealed.
        case sealed
        /// The copy's leader lacks memory or disk space, or does not trust its clock.
        case resources
        /// The next message is a rollup of messages under the copy's retention hold.
        case kept
        /// The origin removes acknowledged messages, and refuses a consumer for the copy.
        case consumerRefused
        /// No remote has the name that the origin gives, and no JetStream domain of that name answers.
        case unknownRemote
        /// The remote cannot be reached, or its stream has no leader.
        case unreachable
        /// The remote refuses the credentials or a request, or TLS has failed.
        case denied
        /// The remote's stream ends before the last message that was copied from it.
        case behind
        /// The next message of a remote is newer than this cluster's time.
        case future
        /// The origin has no consumer of the name that the copy's settings give.
        case consumerMissing
        /// That consumer has another ack policy than `flow_control`.
        case consumerPolicy
        /// That consumer is paused.
        case consumerPaused
        /// The account does not import the origin from another account.
        case notImported
        /// An external origin has created the consumer, but its messages do not arrive.
        case undelivered
        /// The acknowledgements do not reach an external origin.
        case unconfirmed
        /// The server of an external origin lacks a feature without which messages could be lost.
        case outdated
        /// A standby lacks some topics of its primary, or is far behind.
        case incomplete
        /// The primary of a standby is another cluster or account than before.
        case replaced
        /// The log of a former primary cannot take the next message.
        case diverged

        /// An explanation that says what to do.
        public var text: String {
            switch self {
            case .missing: "The origin does not exist. Create it, or remove it from this topic."
            case .unavailable:
                "The origin has no leader or cannot be read. Check `wiber cluster status`."
            case .recreated:
                "The origin was recreated, and its sequences no longer continue the mirror's."
                    + " Recreate the mirror, or run `wiber topic promote`."
            case .full:
                "This topic is full, or its account is. Raise the topic's limits or the account's"
                    + " max_disk or max_memory, or delete messages."
            case .tooLarge:
                "The next message or its subject is too large for this topic, or is invalid. Raise"
                    + " max_msg_size, or delete the message from the origin."
            case .sealed: "This topic is sealed."
            case .resources:
                "This topic's leader lacks memory or disk space, or does not trust its clock."
                    + " Check `wiber cluster status`."
            case .kept: "The next message is a rollup. Remove this topic's keep_from."
            case .consumerRefused:
                "The origin refuses a consumer for this topic. Check its max_consumers, and in a"
                    + " work queue remove the consumers with overlapping filters. Such an origin"
                    + " in this cluster cannot be copied without consuming it."
            case .unknownRemote:
                "The origin's domain is not connected, or its remote is not configured. Check the leaf"
                    + " connection and its user's permissions, or add the remote to `remotes` on every node, with the topic's `account`."
            case .notImported:
                "The account does not import the origin. Import its CONSUMER.CREATE subject as a"
                    + " service with this API prefix, and a stream from the same account. If the"
                    + " origin is in another domain, also check the leaf connection."
            case .unreachable:
                "The origin's cluster cannot be reached, or the origin has no leader there. Run"
                    + " `wiber leaf ls` or `wiber remote ls`."
            case .denied:
                "The remote refuses this cluster. Check the remote's credentials, permissions and"
                    + " TLS settings. The log of this topic's leader has the reason."
            case .behind:
                "The origin ends before the last copied message. Check whether it has lost data."
            case .future:
                "The next message has a timestamp in the future. Correct the clocks of both"
                    + " clusters."
            case .consumerMissing:
                "The origin lacks the consumer that this topic names. Create it with the ack policy"
                    + " flow_control."
            case .consumerPolicy:
                "The consumer that this topic names needs the ack policy flow_control. Recreate it."
            case .consumerPaused: "The origin's consumer for this topic is paused. Resume it."
            case .undelivered:
                "The origin's messages do not arrive. Check that permissions and imports let the"
                    + " deliver subject and the origin's subjects through, and that all servers have the same max_payload."
            case .unconfirmed:
                "The origin gets no acknowledgements. Permit or import `$JS.FC.>` on the way to it."
            case .outdated:
                "The origin's server is too old for this copy. A work queue or an interest stream"
                    + " needs nats-server 2.14. Before 2.15, STREAM.INFO must also be permitted."
            case .incomplete:
                "The standby lacks data of the primary. `wiber standby status` names the topics or users."
            case .diverged: "The topic has diverged from its primary, and is being rebuilt."
            case .replaced:
                "The remote is no longer the cluster and the account that this standby has followed."
                    + " Run `wiber standby promote`, or `wiber standby stop --delete-topics`."
            }
        }
    }

    /// The key of the origin among the copy's settings.
    public var key: UInt64
    /// The number of the origin's messages that have not been examined and copied yet.
    public var lag: UInt64 = 0
    /// The last sequence of the origin that has been examined.
    public var sequence = Sequence.zero
    /// The time of the origin's last reply; zero if there was none.
    public var lastContact = Timestamp.zero
    /// The reason why nothing is copied, if there is one.
    public var problem: Problem?

    /// Creates the status of an origin that has not replied yet.
    public init(key: UInt64) { self.key = key }

    /// Returns each origin with its status among `reported`, or with an empty one.
    ///
    /// The lag behind an external origin is at least 1 while it is unknown.
    public static func list(
        _ origins: [TopicConfiguration.Origin],
        _ reported: [OriginStatus]
    ) -> [(origin: TopicConfiguration.Origin, status: OriginStatus)] {
        let byKey = Dictionary(reported.map { ($0.key, $0) }) { first, _ in first }
        return origins.map { origin in
            var status = byKey[origin.key] ?? OriginStatus(key: origin.key)
            if origin.isRemote, status.problem != nil || status.lastContact == .zero {
                status.lag = max(1, status.lag)
            }
            return (origin, status)
        }
    }

    func encode(into bytes: inout [UInt8]) {
        for number in [key, lag, sequence.rawValue, lastContact.rawValue] {
            bytes.appendInteger(number)
        }
        bytes.append(problem?.rawValue ?? 0)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> OriginStatus {
        var status = OriginStatus(key: try reader.integer())
        status.lag = try reader.integer()
        status.sequence = try reader.identifier()
        status.lastContact = try reader.identifier()
        status.problem = try problem(&reader)
        return status
    }

    static func problem(_ reader: inout ByteReader) throws(CodecError) -> Problem? {
        let number = try reader.integer(UInt8.self)
        let problem = Problem(rawValue: number)
        guard number == 0 || problem != nil else {
            throw .invalid(field: "problem", value: UInt64(number))
        }
        return problem
    }
}
