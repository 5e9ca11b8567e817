/// The rules that a story names for a caption, when the rule of its event would miss the point.
extension GuideRule {
    static let copies = GuideRule(
        "Copies outlive machines",
        """
        Any machine can fail, and take its disk with it. With five copies, a topic stays available \
        when any two of them fail.
        """
    )

    static let splitVote = GuideRule(
        "Random pauses break a tie",
        """
        If no candidate gets a majority, the term has no leader. Each candidate waits for a random \
        time and tries again, so one of them soon goes first.
        """
    )

    static let sameLogs = GuideRule(
        "The same log on every node",
        """
        Only the leader adds entries, and the followers copy them. An entry has the same position \
        in every log.
        """
    )

    static let writeAhead = GuideRule(
        "Write ahead, answer afterward",
        """
        A node adds each entry to the end of one file before it confirms the entry. After a crash, \
        it reads that file to restore its memory.
        """
    )

    static let volatile = GuideRule(
        "Memory is not storage",
        """
        A power cut erases everything that has not reached the disk. A copy in memory therefore \
        does not count.
        """
    )

    static let topic = GuideRule(
        "A topic keeps its messages in order",
        """
        Publishers add messages to the end. Subscribers read from any position, and only the \
        limits of the topic remove old messages.
        """
    )

    static let sequence = GuideRule(
        "Sequences only rise",
        """
        The leader numbers the messages of a topic from 1. Entries without a message get no \
        sequence, and no sequence is used twice.
        """
    )

    static let limit = GuideRule(
        "Limits bound a topic",
        """
        A topic at its limit still accepts messages. It makes space by deleting the oldest ones.
        """
    )

    static let consumer = GuideRule(
        "A consumer remembers what is done",
        """
        The server keeps the state of each message, and the workers keep none. Workers can \
        therefore be added, removed and restarted at any time.
        """
    )

    static let majority = GuideRule(
        "Only a majority can decide",
        """
        A commit and an election each need more than half of the nodes. However the network \
        splits, at most one part is that large.
        """
    )

    static let twoLeaders = GuideRule(
        "Two leaders, but only one can commit",
        """
        A leader learns of a newer term only from a message. Until then it calls itself the \
        leader, but the majority has moved on, and accepts nothing from it.
        """
    )

    static let catchUp = GuideRule(
        "The leader fills the gaps",
        """
        The leader knows how far each log has come. It sends a returning follower the entries that \
        it lacks.
        """
    )

    static let clocksDiffer = GuideRule(
        "Never trust one clock",
        """
        System clocks drift, and jump when they are corrected. A timestamp from one of them cannot \
        say which of two events came first.
        """
    )

    static let lamport = GuideRule(
        "Count every stamp and send",
        """
        A node adds one to its Lamport clock for each message that it stamps or sends. The value \
        orders events, but says nothing about the time of day.
        """
    )

    static let catchUpClocks = GuideRule(
        "Catch up with the sender",
        """
        Messages between nodes carry the clocks of the sender, and the receiver raises its own to \
        match. An effect therefore gets higher values than its cause.
        """
    )

    static let hybrid = GuideRule(
        "Near real time, and in order",
        """
        A stamp or a send takes cluster time, or just after the highest value seen if that is \
        later. Between events, the hybrid clock stands still.
        """
    )

    static let oneWrongClock = GuideRule(
        "One wrong clock is outvoted",
        """
        Cluster time can step forward or back when the middle clock changes. One wrong clock \
        cannot pull it beyond the good clocks, as far as the nodes can measure them.
        """
    )

    static let handOverClocks = GuideRule(
        "A new leader continues the clocks",
        """
        The log contains the stamps of every message. A new leader starts above the last of them, \
        whatever its own clocks say.
        """
    )

    static let twoTimes = GuideRule(
        "A message has two times",
        """
        The log is in the order of arrival. The event time comes from the publisher, and says when \
        the event really happened.
        """
    )

    static let window = GuideRule(
        "Order costs time",
        """
        A longer window waits for slower messages. Every message pays for that with a longer wait.
        """
    )
}
