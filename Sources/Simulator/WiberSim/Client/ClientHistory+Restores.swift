import WiberBase

/// A message in a backup.
struct BackedUp: Equatable {
    var time: UInt64
    /// The subject, headers, ID, TTL and payload, encoded as in the log.
    var body: [UInt8]

    var text: [UInt8] {
        body.withUnsafeBytes { body in
            (try? MessageBody.decode(body)).map { Array($0.payload) } ?? []
        }
    }

    /// Whether this is only the ID of a deleted message.
    var isRemnant: Bool {
        body.withUnsafeBytes { (try? MessageBody.decode($0))?.isRemnant ?? false }
    }
}

/// Checks that a restored topic contains exactly the messages of its backup.
extension ClientHistory {
    /// Records a committed chunk of a restored topic, and returns a violation or `nil`.
    func restored(_ name: String, _ chunk: Chunk) -> String? {
        applied += 1
        let topic = self.topic(name)
        var problem: String?
        var remnants: [UInt64] = []
        chunk.forEachMessage { message in
            let sequence = message.sequence.rawValue
            var found = BackedUp(time: message.time.rawValue, body: [])
            message.body.encode(into: &found.body)
            guard restores[name]?[sequence] == found else {
                problem = "message \(sequence) of \(name) differs from the backup"
                return false
            }
            if message.body.isRemnant { remnants.append(sequence) }
            topic.texts[sequence] = found.text
            topic.live[sequence] = (name, UInt64(message.length), nil)
            topic.liveBytes += UInt64(message.length)
            return true
        }
        var left: [UInt64] = []
        for removal in chunk.removals {
            for sequence in removal.first.rawValue..<removal.end.rawValue {
                topic.deleted[sequence] = applied
                guard let message = topic.live.removeValue(forKey: sequence) else { continue }
                topic.liveBytes -= message.length
                left.append(sequence)
            }
        }
        left += advanceHead(topic, chunk)
        if let kept = remnants.first(where: { topic.live[$0] != nil }) {
            problem = "the remnant \(kept) has become a message of \(name)"
        }
        // Retention limits apply only after the restore has finished.
        if let lost = Set(left).subtracting(remnants).min(), unfinishedRestores.contains(name) {
            problem = "message \(lost) is removed from \(name) before its restore has finished"
        }
        return problem ?? statisticsProblem(name, topic, chunk)
    }

    /// The first sequence of the backup that the restored topic has never contained.
    func missing(in name: String) -> UInt64? {
        let texts = topics[name]?.texts ?? [:]
        return restores[name, default: [:]].keys.filter { texts[$0] == nil }.min()
    }
}
