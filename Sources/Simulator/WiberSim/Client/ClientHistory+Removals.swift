import WiberBase

/// Tracks a topic's contents message by message, and compares them with the chunk headers.
extension ClientHistory {
    /// Whether all messages in `first..<end` have been deleted, from the head or from the middle.
    func areDeleted(_ topic: String, _ first: UInt64, before end: UInt64) -> Bool {
        guard let topic = topics[topic] else { return first >= end }
        var sequence = max(first, topic.first)
        while sequence < end {
            guard topic.deleted[sequence] != nil else { return false }
            sequence += 1
        }
        return true
    }

    /// The value of ``applied`` when the message was deleted from the middle, or `nil`.
    func removal(of sequence: UInt64, _ topic: String) -> Int? { topics[topic]?.deleted[sequence] }

    /// Records a committed chunk, and returns a violation in its statistics or deletions, or `nil`.
    ///
    /// `limit` is the topic's maximum number of messages per subject.
    func counted(_ name: String, _ chunk: Chunk, limit: UInt64?) -> String? {
        applied += 1
        let topic = self.topic(name)
        var time = max(topic.lastTime, chunk.header.baseTime.rawValue)
        topic.leaving = []
        topic.expired = []
        topic.released?.removeAll()
        var dependents: [Dependent] = []
        chunk.forEachMessage { message in
            let subject = message.body.subject.map { String(decoding: $0, as: UTF8.self) } ?? name
            if name == "keys", let publish = publish(Array(message.body.payload), in: name) {
                dependents.append(
                    Dependent(publish, at: message.sequence.rawValue, topic, subject)
                )
                rollUp(topic, subject, before: message.sequence.rawValue, publish)
            }
            let end = message.body.timeToLive.map { message.time.rawValue &+ $0 }
            topic.live[message.sequence.rawValue] = (subject, UInt64(message.length), end)
            time = max(time, message.time.rawValue)
            topic.liveBytes += UInt64(message.length)
            topic.bySubject[subject, default: []].append(message.sequence.rawValue)
            if name == "keys" {
                var body: [UInt8] = []
                message.body.encode(into: &body)
                topic.bodies[message.sequence.rawValue] = body
            }
            return true
        }
        for removal in chunk.removals {
            for sequence in removal.first.rawValue..<removal.end.rawValue {
                if removal.isErasing {
                    guard topic.deletionRequests.contains(sequence) else {
                        // An erasure covers the deleted messages that may be copies
                        // (docs/design/segments.md#erasing-copies).
                        if topic.live[sequence] == nil, !topic.deletionRequests.isEmpty { continue }
                        return "message \(sequence) of \(name) was erased without a request"
                    }
                    topic.erased.insert(sequence)
                    if topic.live[sequence] == nil { continue }  // It was already deleted.
                }
                if let problem = remove(sequence, topic, limit, time) {
                    return "\(problem) of \(name)"
                }
            }
        }
        // A rollup of the entire topic moves the head, so the chunk omits earlier deletions.
        for sequence in topic.first..<max(topic.first, chunk.header.firstSequence.rawValue) {
            noteIfLeaving(sequence, topic, time)
        }
        let left = advanceHead(topic, chunk)
        if let last = left.last, name != "short", last >= topic.rolledUpAll {
            return "message \(last) of \(name) should have been removed"
        }
        for dependent in dependents {
            if let problem = brokenCondition(of: dependent, topic) { return problem }
        }
        return statisticsProblem(name, topic, chunk)
    }

    /// Deletes the messages before the chunk's first sequence, and returns their sequences.
    func advanceHead(_ topic: Topic, _ chunk: Chunk) -> [UInt64] {
        let first = chunk.header.firstSequence.rawValue
        guard topic.first < first else { return [] }
        return (topic.first..<first).filter { sequence in
            guard let message = topic.live.removeValue(forKey: sequence) else { return false }
            topic.liveBytes -= message.length
            return true
        }
    }

    /// Checks the statistics in a chunk's header, and returns a violation or `nil`.
    func statisticsProblem(_ name: String, _ topic: Topic, _ chunk: Chunk) -> String? {
        let header = chunk.header
        let isRight =
            header.liveMessages == UInt64(topic.live.count) && header.liveBytes == topic.liveBytes
            && (topic.live.isEmpty || topic.live[header.firstSequence.rawValue] != nil)
        return isRight
            ? nil
            : "\(chunk.id) of \(name) says \(header.liveMessages) messages of \(header.liveBytes) bytes"
                + " from \(header.firstSequence) on, but there are \(topic.live.count) of"
                + " \(topic.liveBytes)"
    }

    /// The maximum difference between the leader's clock at a decision and the time of the chunk
    /// that records it, in nanoseconds.
    ///
    /// The process may be paused between the two.
    private var timeSlack: UInt64 { 1_000_000_000 + longestPause }

    /// Adds a message to ``Topic/leaving`` if its deletion was requested, or its TTL may be over.
    private func noteIfLeaving(_ sequence: UInt64, _ topic: Topic, _ time: UInt64) {
        let isOver = topic.live[sequence]?.end.map { $0 < time + timeSlack } ?? false
        if isOver || topic.deletionRequests.contains(sequence) { topic.leaving.insert(sequence) }
    }

    /// Records a deletion, and returns a violation or `nil`.
    ///
    /// A deletion needs a request, an expired TTL, a rollup or the per-subject limit as its cause.
    /// It must never affect a message under a retention hold.
    private func remove(
        _ sequence: UInt64,
        _ topic: Topic,
        _ limit: UInt64?,
        _ time: UInt64
    ) -> String? {
        noteIfLeaving(sequence, topic, time)
        guard let message = topic.live.removeValue(forKey: sequence) else {
            return "removal of nonexistent message \(sequence)"
        }
        topic.liveBytes -= message.length
        let newer = topic.bySubject[message.subject, default: []].filter { $0 > sequence }
        topic.bySubject[message.subject]?.removeAll { $0 == sequence }
        topic.deleted[sequence] = applied
        let isTooMuch = limit.map { UInt64(newer.count) >= $0 } ?? false
        if let hold = topic.hold, sequence >= hold {
            return "removal of message \(sequence) despite the retention hold at \(hold)"
        }
        let isAsked = topic.deletionRequests.contains(sequence)
        if isTooMuch || isAsked || topic.replacedByRollup.contains(sequence) { return nil }
        topic.released?.append(sequence)
        guard topic.released == nil else { return nil }
        guard message.end != nil else { return "unrequested removal of message \(sequence)" }
        // An entry's own time lags after a restart, so `ExpiryChecker` uses the majority's time
        // instead.
        topic.leaving.insert(sequence)
        topic.expired.append(sequence)
        return nil
    }

    /// Whether every subject is within `limit`, except for messages that the retention hold `hold`
    /// keeps.
    func isWithin(_ limit: UInt64?, _ name: String, hold: UInt64?) -> Bool {
        guard let limit, let topic = topics[name] else { return true }
        return topic.bySubject.values.allSatisfy { sequences in
            let live = sequences.filter { $0 >= topic.first }
            return UInt64(live.count) <= limit || live.allSatisfy { $0 >= hold ?? .max }
        }
    }

    /// Records a request for a retention hold.
    func raiseHold(_ name: String, to hold: UInt64) {
        topic(name).hold = max(topic(name).hold ?? 0, hold)
    }
}
