import WiberBase

/// What is in a topic, counted message by message: headers must say the same.
extension Ledger {
    /// Whether all these messages have left the topic, from its front or its middle.
    func areGone(_ topic: String, _ first: UInt64, before end: UInt64) -> Bool {
        guard let topic = topics[topic] else { return first >= end }
        var sequence = max(first, topic.first)
        while sequence < end {
            guard topic.gone[sequence] != nil else { return false }
            sequence += 1
        }
        return true
    }

    /// When a message went from the middle.
    func removal(of sequence: UInt64, _ topic: String) -> Int? { topics[topic]?.gone[sequence] }

    /// A chunk is committed; returns what is wrong with what it says and takes away.
    ///
    /// `limit` is how many messages of a subject the topic keeps.
    func counted(_ name: String, _ chunk: Chunk, limit: UInt64?) -> String? {
        applied += 1
        let topic = self.topic(name)
        var time = max(topic.lastTime, chunk.header.baseTime.rawValue)
        topic.leaving = []
        topic.expired = []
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
                    guard topic.asked.contains(sequence) else {
                        return "message \(sequence) of \(name) was erased without a request"
                    }
                    topic.erased.insert(sequence)
                    if topic.live[sequence] == nil { continue }  // It had gone before.
                }
                if let problem = remove(sequence, topic, limit, time) {
                    return "\(problem) of \(name)"
                }
            }
        }
        let left = passFront(topic, chunk)
        if let last = left.last, name != "short", last >= topic.rolledUpAll {
            return "message \(last) of \(name) should have been removed"
        }
        for dependent in dependents {
            if let problem = brokenCondition(of: dependent, topic) { return problem }
        }
        return statisticsProblem(name, topic, chunk)
    }

    /// What is before the first message has left; returns which was there until now.
    func passFront(_ topic: Topic, _ chunk: Chunk) -> [UInt64] {
        let first = chunk.header.firstSequence.rawValue
        guard topic.first < first else { return [] }
        return (topic.first..<first).filter { sequence in
            guard let message = topic.live.removeValue(forKey: sequence) else { return false }
            topic.liveBytes -= message.length
            return true
        }
    }

    /// What is wrong with how much a chunk says that there is.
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

    /// What may separate the leader's clock when it decides from that of the chunk which says so, in
    /// nanoseconds: a process may stand still between the two.
    private var timeSlack: UInt64 { 1_000_000_000 + longestPause }

    /// A message goes because somebody wanted it, because its time is over, or because there are newer ones
    /// of its subject; and never if the floor keeps it.
    private func remove(
        _ sequence: UInt64,
        _ topic: Topic,
        _ limit: UInt64?,
        _ time: UInt64
    ) -> String? {
        guard let message = topic.live.removeValue(forKey: sequence) else {
            return "removal of nonexistent message \(sequence)"
        }
        topic.liveBytes -= message.length
        let newer = topic.bySubject[message.subject, default: []].filter { $0 > sequence }
        topic.bySubject[message.subject]?.removeAll { $0 == sequence }
        topic.gone[sequence] = applied
        let isTooMuch = limit.map { UInt64(newer.count) >= $0 } ?? false
        if let floor = topic.floor, sequence >= floor {
            return "removal of message \(sequence) despite the retention hold at \(floor)"
        }
        let isOver = message.end.map { $0 < time + timeSlack } ?? false
        let isAsked = topic.asked.contains(sequence)
        if isOver || isAsked { topic.leaving.insert(sequence) }
        if isTooMuch || isAsked || topic.takenAlong.contains(sequence) { return nil }
        guard message.end != nil else { return "unrequested removal of message \(sequence)" }
        // An entry's own time lags after a restart, so `ExpiryChecker` judges by the majority's.
        topic.leaving.insert(sequence)
        topic.expired.append(sequence)
        return nil
    }

    /// Whether no subject has more messages than it may have, but for those from `floor` on.
    func isWithin(_ limit: UInt64?, _ name: String, floor: UInt64?) -> Bool {
        guard let limit, let topic = topics[name] else { return true }
        return topic.bySubject.values.allSatisfy { sequences in
            let live = sequences.filter { $0 >= topic.first }
            return UInt64(live.count) <= limit || live.allSatisfy { $0 >= floor ?? .max }
        }
    }

    /// Somebody asks for a floor.
    func raiseFloor(_ name: String, to floor: UInt64) {
        topic(name).floor = max(topic(name).floor ?? 0, floor)
    }
}
