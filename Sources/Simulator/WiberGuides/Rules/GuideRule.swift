import WiberJSON

/// The rule behind an event, for a reader who has never heard of Raft.
struct GuideRule {
    let name: String
    let reason: String

    init(_ name: String, _ reason: String) {
        self.name = name
        self.reason = reason
    }

    func write(into json: inout JSONWriter) {
        json.field("name", name)
        json.field("why", reason)
    }

    /// Creates the rule for a kind of event.
    static func rule(
        _ kind: GuideEvent.Kind,
        _ name: String,
        _ reason: String
    ) -> (kind: GuideEvent.Kind, rule: GuideRule) {
        (kind, GuideRule(name, reason))
    }

    /// The rule that explains a kind of event.
    static func of(_ kind: GuideEvent.Kind) -> GuideRule? { all.first { $0.kind == kind }?.rule }

    /// One rule for each kind of event.
    static let all = ofCluster + ofConsumers

    private static let ofCluster = [
        rule(
            .began,
            "Leaders send heartbeats",
            """
            Every node sends a heartbeat to every other node each 50 ms. While the followers hear \
            their leader, none of them starts an election.
            """
        ),
        rule(
            .crashed,
            "A crash is noticed quickly",
            """
            When a process dies, the operating system closes its connections. The other nodes see \
            that and need not wait for a timeout. The node loses its memory and keeps its disk.
            """
        ),
        rule(
            .powerCut,
            "A power cut is silent",
            """
            A machine without power tells nobody. The other nodes only notice that its heartbeats \
            stop. Data that was not synced to disk may be lost.
            """
        ),
        rule(
            .restarted,
            "A node restarts as a follower",
            """
            The node reads its term, its vote and its log from disk. Even a former leader must \
            win a new election before it leads again.
            """
        ),
        rule(
            .gaveUp,
            "Stop rather than guess",
            """
            A node that cannot trust its disk stops. An operator must rebuild it from the other \
            replicas.
            """
        ),
        rule(
            .cut,
            "Silence is ambiguous",
            """
            A node cannot tell a broken link from a dead peer. Every rule must therefore be safe \
            even if the silent node is still running.
            """
        ),
        rule(
            .healed,
            "Nodes reconnect by themselves",
            """
            Each node keeps dialing the nodes that it cannot reach. The next attempt succeeds \
            within about a second.
            """
        ),
        rule(
            .skewed,
            "A system clock can jump",
            """
            An operator or a time server can set it at any moment. Timeouts therefore measure \
            only elapsed time, and timestamps come from the hybrid clock.
            """
        ),
        rule(
            .corrupted,
            "Disks can change data silently",
            """
            The node does not know yet. It notices when it next reads these bytes, for example \
            after a restart.
            """
        ),
        rule(
            .preVote,
            "Ask before calling an election",
            """
            A follower that has lost its leader first asks whether the others would vote for it. \
            This pre-vote changes nothing, so one badly connected node cannot disturb a working \
            cluster.
            """
        ),
        rule(
            .preVoteGranted,
            "Agree only if the leader is gone",
            """
            A node supports an election if it has also lost the leader, and the asking node's log \
            is at least as up to date as its own.
            """
        ),
        rule(
            .voteGranted,
            "One vote per term",
            """
            A node votes once in each term, and only for a log that is at least as up to date as \
            its own. It syncs the vote to disk first, so that a restart cannot make it vote \
            twice.
            """
        ),
        rule(
            .voteRefused,
            "A vote must be safe",
            """
            A node refuses if it still hears a leader, has already voted in this term, or has a \
            newer log than the candidate. A node that lacks a committed entry can therefore never \
            win.
            """
        ),
        rule(
            .candidate,
            "Every election has a new term",
            """
            A term is the number of an election. The candidate raises it, votes for itself and \
            asks the others for their votes. A higher term always overrules a lower one.
            """
        ),
        rule(
            .elected,
            "A majority elects the leader",
            """
            Any two majorities share a node, and that node votes only once per term. A term can \
            therefore never have two leaders.
            """
        ),
        rule(
            .followed,
            "Follow the leader of the newest term",
            """
            A node accepts a leader whose term is at least its own. From then on it takes log \
            entries only from that leader.
            """
        ),
        rule(
            .steppedDown,
            "A higher term wins",
            """
            A leader that sees a higher term knows that a newer election has started. It becomes \
            a follower at once.
            """
        ),
        rule(
            .lostMajority,
            "A leader needs a majority",
            """
            A leader that has not heard from a majority for 800 ms cannot commit anything. It \
            steps down, so that clients get an error and can try another node.
            """
        ),
        rule(
            .transferred,
            "A leader can hand over",
            """
            The leader tells an up-to-date follower to start an election at once. No node has to \
            wait for a timeout.
            """
        ),
        rule(
            .published,
            "Clients can use any node",
            """
            The client does not need to know the leader. It must wait for the acknowledgement \
            before it treats the message as stored.
            """
        ),
        rule(
            .forwarded,
            "Only the leader writes",
            """
            A follower passes each publish to the leader. With a single writer, all replicas get \
            the same order.
            """
        ),
        rule(
            .appended,
            "The leader decides the order",
            """
            The leader gives the message a sequence and a timestamp, and adds it to the end of \
            its log. It writes to its disk and sends to the followers at the same time.
            """
        ),
        rule(
            .termEntry,
            "A new leader starts with an empty entry",
            """
            A leader may count copies only for entries of its own term. Committing this empty \
            entry also commits all entries before it.
            """
        ),
        rule(
            .replicated,
            "Logs grow only where they match",
            """
            The leader names the entry that precedes the new ones. The follower accepts them only \
            if it has that entry, so both logs are identical up to this point.
            """
        ),
        rule(
            .synced,
            "Sync before confirming",
            """
            The node writes the entry to its write-ahead log and calls fsync, which waits until \
            the disk has stored it. Only then does this copy count.
            """
        ),
        rule(
            .committed,
            "A majority on disk means committed",
            """
            Every future leader needs a vote from this majority, and gets it only if it has the \
            entry. A committed entry therefore survives any change of leader.
            """
        ),
        rule(
            .learned,
            "Followers learn what is committed",
            """
            The leader tells the followers how far the log is committed. Only then do they \
            deliver those messages to their subscribers.
            """
        ),
        rule(
            .acknowledged,
            "Acknowledge only after the commit",
            """
            OK means that a majority has the message on disk. The number is the message's \
            sequence: its position in the topic.
            """
        ),
        rule(
            .duplicate,
            "One message per ID",
            """
            The leader remembers message IDs for two minutes by default. It answers a repeated ID \
            with the original sequence, and stores nothing.
            """
        ),
        rule(
            .refused,
            "A refusal is final",
            """
            Any error except UNKNOWN guarantees that the message was not stored. The client can \
            safely publish it again.
            """
        ),
        rule(
            .unknown,
            "No answer means unknown",
            """
            The message may or may not be stored. The client should retry with the same message \
            ID, so that it cannot be stored twice.
            """
        ),
        rule(
            .mismatch,
            "Search backward for a match",
            """
            The follower lacks the entry that precedes the new ones. The leader tries again from \
            an earlier entry, until the logs match.
            """
        ),
        rule(
            .truncated,
            "The leader's log wins",
            """
            A follower deletes entries that conflict with the leader's log. Such entries were \
            never committed, so no client was told OK for them.
            """
        ),
        rule(
            .expired,
            "Retention deletes the oldest messages",
            """
            The leader records the topic's new first sequence in the log. Every replica therefore \
            deletes the same messages. Sequences are never reused.
            """
        ),
        rule(
            .snapshot,
            "Skip what has expired",
            """
            The follower needs entries that retention has deleted. The leader tells it to \
            continue from the oldest entry that is left.
            """
        ),
        rule(
            .recovered,
            "Recover from the write-ahead log",
            """
            The node reads its log and verifies each checksum. It discards a write that was cut \
            short, which is safe because it never confirmed that write.
            """
        ),
        rule(
            .damageFound,
            "A damaged replica stays silent",
            """
            The checksum does not match the data. The replica neither votes nor confirms entries \
            until it is repaired, because it may have lost something that it promised to keep.
            """
        ),
        rule(
            .repairSent,
            "Repair from another replica",
            """
            Replicas store identical bytes for each entry. Any replica with an intact copy can \
            supply it.
            """
        ),
        rule(
            .repaired,
            "Verify, rewrite and rejoin",
            """
            The node checks the copy against the checksum, writes it to its own disk, and takes \
            part in the group again.
            """
        ),
        rule(
            .measured,
            "Heartbeats measure clocks",
            """
            A heartbeat and its reply carry four timestamps, as in NTP. They give the other \
            clock's offset to within half a round trip. Cluster time is the median of all clocks.
            """
        ),
        rule(
            .stamped,
            "Stamp later than everything seen",
            """
            Every message between nodes carries the sender's Lamport and hybrid clocks, and the \
            receiver catches up with them. An effect therefore gets higher values than its cause.
            """
        ),
        rule(
            .outlier,
            "The majority decides the time",
            """
            A clock that is far from the median is an outlier. Its node still stores messages and \
            votes, but leaves leadership to the others.
            """
        ),
        rule(
            .clockRecovered,
            "Trust returns slowly",
            """
            A corrected clock must agree with the majority for 10 seconds before its node may \
            lead again.
            """
        ),
        rule(
            .timeEntry,
            "A quiet topic releases everything",
            """
            One second after the last event time, the leader writes a time entry. Every \
            subscriber then releases all messages that it still holds.
            """
        ),
        rule(
            .held,
            "Hold until the watermark passes",
            """
            The watermark is the newest event time so far, minus the window. The subscriber holds \
            newer messages, because an older one may still arrive.
            """
        ),
        rule(
            .released,
            "Release in event-time order",
            """
            The watermark has reached this event time. The subscriber expects nothing older, and \
            delivers the message.
            """
        ),
        rule(
            .late,
            "Behind the watermark means late",
            """
            The message is older than the watermark, so its place in the order has passed. It is \
            delivered at once and marked as late.
            """
        ),
    ]
}
