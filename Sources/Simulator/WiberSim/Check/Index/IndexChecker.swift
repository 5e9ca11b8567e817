import WiberBase

/// Checks the publishes and lookups of one ``IndexedTopic`` against its committed log
/// (docs/design/subject-index.md#lookups-by-subject).
///
/// ``ClientHistory`` checks that each deletion has a cause.
final class IndexChecker {
    /// A publish, whose payload is its position among all of them.
    struct Put {
        let key: KeyPattern
        /// The sequence that the key's newest message must have.
        var expected: UInt64?
        var isRollup = false
        fileprivate var sequence: UInt64?
        fileprivate var isRefused = false

        init(_ key: KeyPattern) { self.key = key }
    }

    let topic: IndexedTopic
    let ledger = KeyLedger()
    let record: ClientHistory.Topic
    /// The lowest limit per subject that has been requested.
    var lowestLimit: UInt64?
    private(set) var puts: [Put] = []

    init(_ topic: IndexedTopic, in world: World) {
        self.topic = topic
        record = world.history.topic(topic.rawValue)
        lowestLimit = topic.firstLimit(seed: world.settings.seed)
    }

    var name: String { topic.rawValue }

    // MARK: Publishes

    /// Records a publish that a client is about to send, and returns its ID.
    func add(_ put: Put) -> Int {
        puts.append(put)
        return puts.count - 1
    }

    /// Checks an entry, when the first node applies it.
    func committed(_ chunk: Chunk, _ world: World) {
        var stored: [(put: Put, sequence: UInt64)] = []
        chunk.forEachMessage { message in
            let sequence = message.sequence.rawValue
            guard let id = Int(String(decoding: message.body.payload, as: UTF8.self)),
                puts.indices.contains(id), puts[id].sequence == nil, !puts[id].isRefused
            else {
                let text = "message \(sequence) of \(name) is unknown, repeated or refused"
                world.checker.require(false, "log and clients", text)
                return false
            }
            puts[id].sequence = sequence
            record.texts[sequence] = Array(message.body.payload)
            record.bodies[sequence] = puts[id].key.secret.map { Array($0.utf8) }
            stored.append((puts[id], sequence))
            return true
        }
        let before = ledger.index
        ledger.apply(chunk, keys: stored.map(\.put.key))
        for (put, sequence) in stored where put.expected != nil || put.isRollup {
            let earlier = ledger.possible(put.key, since: before).filter { $0 < sequence }
            if let expected = put.expected {
                checkCondition(expected, at: sequence, earlier, world)
            }
            guard put.isRollup else { continue }
            record.rolledUp[put.key.subject(in: topic)] = sequence
            record.replacedByRollup.formUnion(earlier)
            world.statistics.index.largestRollup = max(
                world.statistics.index.largestRollup,
                earlier.count
            )
        }
        let problem = world.history.counted(name, chunk, limit: lowestLimit)
        world.checker.require(problem == nil, "statistics", problem ?? "")
    }

    /// Checks a stored publish, where `earlier` has its key's messages before this entry's deletions.
    private func checkCondition(
        _ expected: UInt64,
        at sequence: UInt64,
        _ earlier: [UInt64],
        _ world: World
    ) {
        world.history.conditionsMet += 1
        let newer = earlier.filter { $0 > expected && !record.replacedByRollup.contains($0) }
        // A requested deletion in the same entry may have come before the publish.
        let areDeleted =
            newer.suffix(1).allSatisfy(record.deletionRequests.contains)
            && !newer.contains { ledger.messages[$0].isLive }
        world.checker.require(
            areDeleted && (expected == 0 || earlier.contains(expected)),
            "conditions",
            "message \(sequence) of \(name) had to follow \(expected), but its subject had"
                + " \(earlier.suffix(8))"
        )
    }

    /// Checks the reply to a publish that was sent after the entry `start`.
    func published(_ id: Int, since start: LogIndex, _ reply: NATSSession.Message, _ world: World) {
        let put = puts[id]
        puts[id].isRefused = reply.isRefusal
        world.checker.require(
            put.sequence == (puts[id].isRefused ? nil : UInt64(reply.number("seq") ?? 0)),
            "log and clients",
            "publish \(id) to \(name) is not where its reply says"
        )
        guard puts[id].isRefused, reply.number("err_code") == 10_071 else { return }
        world.statistics.index.conflicts += 1
        let words = jsonField("description", in: reply.payload)?.split(separator: " ")
        let actual = words?.last.flatMap { UInt64($0) } ?? .max
        let possible = ledger.possible(put.key, since: start)
        // The leader also considers the deletions that it has not logged yet.
        let kept = possible.last {
            ledger.isCertain($0, since: start) && !record.deletionRequests.contains($0)
                && !record.replacedByRollup.contains($0)
        }
        world.checker.require(
            put.expected != nil && actual != put.expected && actual >= kept ?? 0
                && (actual == 0 || possible.contains(actual)),
            "conditions",
            "a publish that expected \(put.expected ?? 0) was told that \(actual) is the last of"
                + " \(put.key.subject(in: topic)), which had \(possible.suffix(8))"
        )
    }

    // MARK: Lookups

    /// Checks the result of a get, which is 0 for "not found".
    ///
    /// The get has asked for the first match from `first` on, or without it for the newest one.
    func found(
        _ sequence: UInt64,
        for pattern: KeyPattern,
        from first: UInt64?,
        since start: LogIndex,
        _ world: World
    ) {
        world.statistics.index.gets += 1
        var possible = ledger.possible(pattern, since: start).filter { $0 >= first ?? 0 }
        if first == nil { possible.reverse() }
        // A walk over several subjects sees each of them at another moment.
        let certain = possible.firstIndex { ledger.isCertain($0, since: start) }
        let allowed =
            pattern.isLiteral
            ? ledger.firsts(of: possible, since: start)
            : certain.map { Array(possible[...$0]) } ?? possible + [0]
        world.checker.require(
            allowed.contains(sequence),
            "lookups",
            "a get of \(pattern.subject(in: topic)) from \(first?.description ?? "the end") found"
                + " \(sequence), and not one of \(Set(allowed).sorted().prefix(8))"
        )
    }

    /// Checks the subjects and their counts in the response to `STREAM.INFO`.
    func listed(_ json: [UInt8], for pattern: KeyPattern, since start: LogIndex, _ world: World) {
        world.statistics.index.listings += 1
        var unlisted = Dictionary(grouping: ledger.possible(pattern, since: start)) {
            ledger.key(of: $0).subject(in: topic)
        }
        func check(_ subject: String, count: Int) {
            let counts = ledger.counts(
                of: unlisted.removeValue(forKey: subject) ?? [],
                since: start
            )
            world.checker.require(
                counts.contains(count),
                "lookups",
                "a list of \(pattern.subject(in: topic)) has \(count) messages of \(subject), and"
                    + " not \(counts)"
            )
        }
        let prefix = Array("\"\(name).".utf8)
        for field in json.split(whereSeparator: ",{}".utf8.contains)
        where field.starts(with: prefix) {
            let words = field.split(whereSeparator: "\":".utf8.contains)
                .map { String(decoding: $0, as: UTF8.self) }
            if words.count == 2, let count = Int(words[1]) { check(words[0], count: count) }
        }
        for subject in unlisted.keys.sorted() { check(subject, count: 0) }
    }
}
