import WiberBase

/// Decides which key's message is delivered next (docs/design/consumers.md#keys-and-priorities).
///
/// The keys that have a message and are within their limits take turns, one message at a time. A key
/// stands in the line of its most urgent message, and goes to its end after as many turns as its
/// weight allows (docs/design/consumers.md#limits-and-weights). A key with more than its share of the
/// running messages lets the others pass. At a turn, a redelivery goes first, which in a job queue
/// holds only within its priority. Messages without a key share their turns, and have no limits.
struct FairScheduler {
    /// A message whose turn it is.
    struct Turn {
        let sequence: Sequence
        let isRetry: Bool
        let slot: Int
        let level: Int
        /// The line in which the key stood; `nil` if only redeliveries were allowed.
        let line: Int?
        /// Whether the message is a due entry of the ``RetryTable``, which must first be opened.
        var isFromTable = false
        /// Whether the job follows the previous one of its key into a pull, and stood in no line.
        var continuesBatch = false
    }

    /// A message that has had a turn, and is not finished.
    private struct Taken {
        let slot: Int32
        let level: UInt8
        /// The values that ``giveBack(_:now:)`` restores.
        var before = (seconds: UInt32(0), share: PriorityShare(), ownShare: PriorityShare())
        var usedTurnsBefore: UInt8 = 0
        var isUnsent = false
        var isListedAsRetry = false
    }

    struct Timer: Comparable {
        let time: Instant
        let slot: Int

        static func < (left: Self, right: Self) -> Bool {
            (left.time, left.slot) < (right.time, right.slot)
        }
    }

    /// The number of keys above which each round is sorted.
    private static let sortedKeyCount = 1_024

    private(set) var settings: Scheduling
    /// How early a key with a rate limit gets its turn.
    var lead = RateLimiter.Lead()
    let levelCount: Int
    private(set) var keys: [Key] = []
    private(set) var slots = KeySlots()
    /// The pauses and limits of single keys, by their hash.
    private(set) var ownLimits: [Int: KeyLimits] = [:]
    private(set) var queues = KeyQueues()
    private var taken: [Sequence: Taken] = [:]
    private var takenRoom = CapacityEstimate()
    /// `nil` unless this is a FIFO queue.
    private(set) var batches: KeyBatches?
    /// The messages in flight that are due again, and some that no longer are.
    private(set) var retries: RetryLists
    /// The due entries of the ``RetryTable``, which need a place.
    private(set) var due: RetryLists
    /// The keys that may have a turn, by level, and those among them that have a redelivery.
    private var ready = FairLines()
    private var retrying = WaitingLines()
    private var share = PriorityShare()
    private var round = (number: UInt32(1), turnsLeft: FairScheduler.sortedKeyCount)
    private(set) var timers = Heap<Timer>()
    /// The key that ``prune(steps:isWaiting:now:)`` examines next.
    private var pruneSlot = 0

    init(_ settings: Scheduling, isJobQueue: Bool, isFIFO: Bool = false) {
        self.settings = settings
        batches = isFIFO ? KeyBatches() : nil
        levelCount = settings.hasPriorities ? MessagePriority.allCases.count : 1
        retries = RetryLists(levelCount: isJobQueue ? levelCount : 1)
        due = retries
    }

    /// The number of listed redeliveries.
    var retryCount: Int { retries.count }
    /// The number of keys that have messages, or whose rate limit still remembers a delivery.
    var keyCount: Int { slots.count }
    /// The number of keys for which memory is allocated.
    var slotCount: Int { keys.count }
    /// The number of waiting messages, including some deleted ones.
    var waitingCount: UInt64 { queues.totalCount }
    /// Whether any key may have a rate limit.
    var hasRates: Bool { settings.keyRate != nil || !ownLimits.isEmpty }
    /// The time at which ``runTimers(at:)`` is due.
    var deadline: Instant { timers.first?.time ?? .distantFuture }

    var memoryBytes: Int {
        CapacityEstimate().slots(for: keys.count) * MemoryLayout<Key>.stride + slots.memoryBytes
            + takenRoom.slots(for: taken.count) * 32 + timers.count * MemoryLayout<Timer>.stride
            + queues.memoryBytes + retries.memoryBytes + due.memoryBytes + ready.memoryBytes
            + retrying.memoryBytes + (batches?.memoryBytes ?? 0)
    }

    /// Applies other limits, while the key and the use of priorities stay the same.
    mutating func changeLimits(to new: Scheduling, now: Instant) {
        let isNewRate = new.keyRate != settings.keyRate
        settings = new
        for slot in keys.indices where keys[slot].isUsed {
            if isNewRate, limits(of: slot).rate == .inherited { keys[slot].limiter = RateLimiter() }
            update(slot, now)
        }
    }

    /// Applies the pause and the limits of one key.
    mutating func setLimits(_ new: KeyLimits, of key: ByteString, now: Instant) {
        let hash = MessageKey.hash(of: key.utf8)
        let old = ownLimits[hash] ?? KeyLimits()
        ownLimits[hash] = new == KeyLimits() ? nil : new
        guard let slot = slots.slot(ofHash: hash) else { return }
        keys[slot].hasRecord = new != KeyLimits()
        if new.weight != old.weight { keys[slot].usedTurns = 0 }
        if new.rate(in: settings) != old.rate(in: settings) { keys[slot].limiter = RateLimiter() }
        update(slot, now)
    }

    // MARK: Messages

    /// Returns whether a message can be added without memory for another key.
    mutating func hasSlot(for key: MessageKey) -> Bool {
        slots.hasFree || slots.slot(of: key) != nil
    }

    /// Lets one queue take at most a small share of this many bytes.
    mutating func limitQueues(toShareOf bytes: Int) { queues.lengthMax = bytes >> 17 }

    /// Adds a waiting message that is newer than all others.
    mutating func add(_ sequence: Sequence, _ key: MessageKey, now: Instant) {
        let slot = makeSlot(for: key)
        let queue = slot * levelCount + level(of: key)
        queues.append(KeyQueues.Entry(sequence: sequence, seconds: key.seconds), to: queue)
        if queues.count(of: queue) == 1 { update(slot, now) }
    }

    /// Adds a message that was in flight before the scheduler existed.
    mutating func add(inFlight sequence: Sequence, _ key: MessageKey, now: Instant) {
        let slot = makeSlot(for: key)
        taken[sequence] = Taken(slot: Int32(slot), level: UInt8(level(of: key)))
        keys[slot].inFlight += 1
        batches?.add(sequence, to: slot)
        update(slot, now)
    }

    /// Lets a message in flight have another turn.
    mutating func retry(_ sequence: Sequence, now: Instant) {
        guard var message = taken[sequence], !message.isListedAsRetry else { return }
        let slot = Int(message.slot)
        if message.isUnsent { keys[slot].unsent -= 1 }
        message.isUnsent = false
        message.isListedAsRetry = batches?.holdsBack(sequence, of: slot) != true
        taken[sequence] = message
        if message.isListedAsRetry { retries.append(sequence, to: slot, level: Int(message.level)) }
        update(slot, now)
    }

    /// Notes that a message is no longer in flight.
    mutating func close(_ sequence: Sequence, now: Instant) {
        takenRoom.willShrink(from: taken.count)
        guard let message = taken.removeValue(forKey: sequence) else { return }
        if taken.isEmpty, takenRoom.slots(for: 0) > 4_096 { (taken, takenRoom) = ([:], .init()) }
        let slot = Int(message.slot)
        keys[slot].inFlight -= 1
        batches?.remove(sequence, from: slot)
        if message.isUnsent { keys[slot].unsent -= 1 }
        let level = Int(message.level)
        while let first = retries.first(of: slot, level: level), taken[first] == nil {
            retries.popFirst(of: slot, level: level)
        }
        update(slot, now)
    }

    func slot(ofInFlight sequence: Sequence) -> Int? { taken[sequence].map { Int($0.slot) } }

    /// Returns whether a message in flight keeps others of its key waiting.
    func isBlocking(_ sequence: Sequence) -> Bool {
        guard let slot = slot(ofInFlight: sequence) else { return false }
        return isFull(slot) && waitingLevels(of: slot) != 0
    }

    /// Returns whether the key of a message in flight has more of them than its limit allows.
    func exceedsLimit(_ sequence: Sequence) -> Bool {
        guard batches == nil, let slot = slot(ofInFlight: sequence), isFull(slot) else {
            return false
        }
        return keys[slot].inFlight > limits(of: slot).inFlightMax(in: settings) ?? .max
    }

    // MARK: Waiting retries

    func key(ofInFlight sequence: Sequence) -> MessageKey? {
        guard let message = taken[sequence] else { return nil }
        let priority = levelCount > 1 ? MessagePriority(rawValue: message.level) : nil
        return MessageKey(hash: slots.keyHash(of: Int(message.slot)), priority: priority ?? .normal)
    }

    /// Notes whether the table has messages of a key, for which an ordered key's later ones wait.
    mutating func setHasWaitingRetries(_ hasAny: Bool, for key: MessageKey, now: Instant) {
        guard let slot = slots.slot(of: key), keys[slot].hasWaitingRetries != hasAny else { return }
        keys[slot].hasWaitingRetries = hasAny
        if !hasAny { due.removeAll(of: slot) }
        update(slot, now)
    }

    /// Lets a due entry of the table go before the key's waiting messages.
    mutating func add(due retry: WaitingRetry, now: Instant) {
        let slot = makeSlot(for: retry.key)
        let others = due.hasAny(of: slot) ? keys[slot].dueLevel : .max
        keys[slot].dueLevel = min(others, UInt8(level(of: retry.key)))
        keys[slot].hasWaitingRetries = true
        due.append(retry.sequence, to: slot, level: level(of: retry.key))
        update(slot, now)
    }

    /// Returns whether a waiting retry keeps other messages of its key waiting.
    mutating func isBlocked(_ key: MessageKey) -> Bool {
        guard let slot = slots.slot(of: key) else { return false }
        return awaitsRetry(slot) && waitingLevels(of: slot) != 0
    }

    // MARK: Turns

    /// Lets the keys with more than their share of the running messages give up the next turn.
    mutating func passOverBusyKeys() { ready.passOverBusyMembers() }

    /// Returns the message whose turn it is; without `allowsFirst`, only a redelivery has one.
    ///
    /// The message may have been deleted or acknowledged, in which case the caller discards it.
    func next(allowsFirst: Bool) -> Turn? {
        let line = allowsFirst && !ready.isEmpty ? share.choice(among: ready.occupied) : nil
        guard let slot = line.flatMap(ready.first) ?? retrying.first() else { return nil }
        let level = retryLevel(of: slot, allowsFirst: line != nil)
        if let sequence = retries.first(of: slot, level: level) {
            return Turn(sequence: sequence, isRetry: true, slot: slot, level: level, line: line)
        }
        if let first = due.first(of: slot, level: level) {
            var turn = Turn(sequence: first, isRetry: false, slot: slot, level: level, line: line)
            turn.isFromTable = true
            return turn
        }
        return nextWaiting(of: slot).map {
            Turn(sequence: $1.sequence, isRetry: false, slot: slot, level: $0, line: line)
        }
    }

    /// Drops the message that `next` has just returned, and lets its key keep the turn.
    mutating func discard(_ turn: Turn, now: Instant) {
        if turn.isRetry {
            removeRetry(of: turn)
        } else if turn.isFromTable {
            due.popFirst(of: turn.slot, level: turn.level)
        } else {
            queues.removeFirst(of: turn.slot * levelCount + turn.level)
        }
        update(turn.slot, now)
        if turn.isFromTable { ready.moveToFront(turn.slot) }  // Opening it may have filled the key.
    }

    /// Ends the turn that `next` has just returned, which ``didSend(_:now:)`` follows now or later.
    mutating func take(_ turn: Turn, now: Instant) {
        let slot = turn.slot
        var message = Taken(slot: Int32(slot), level: UInt8(turn.level))
        let seconds = queues.first(of: slot * levelCount + turn.level)?.seconds ?? 0
        message.before = (seconds, share, keys[slot].share)
        message.usedTurnsBefore = keys[slot].usedTurns
        if let line = turn.line { share.didChoose(line, among: ready.occupied) }
        if !turn.isRetry || ranksRetries, !turn.continuesBatch {
            keys[slot].share.didChoose(turn.level, among: competingLevels(of: slot))
        }
        if keys[slot].hasRecord {
            keys[slot].usedTurns = (keys[slot].usedTurns + 1) % weight(of: slot)
        }
        if turn.isRetry {
            if !turn.continuesBatch { removeRetry(of: turn) }
            message = taken[turn.sequence] ?? message
        } else {
            queues.removeFirst(of: slot * levelCount + turn.level)
            keys[slot].inFlight += 1
            batches?.add(turn.sequence, to: slot)
        }
        message.isUnsent = rate(of: slot) != nil
        if message.isUnsent { keys[slot].unsent += 1 }
        taken[turn.sequence] = message
        leaveLines(slot)
        update(slot, now)
        if Mutant.keyKeepsTurn.isOn { ready.moveToFront(slot) }
        keys[slot].round = round.number
        round.turnsLeft -= 1
        if round.turnsLeft <= 0 { beginRound() }
    }

    /// Undoes the last turn that is not a retry, because its message was never sent.
    mutating func giveBack(_ sequence: Sequence, now: Instant) {
        guard let message = taken[sequence] else { return }
        let slot = Int(message.slot)
        let entry = KeyQueues.Entry(sequence: sequence, seconds: message.before.seconds)
        queues.putBack(entry, into: slot * levelCount + Int(message.level))
        (share, keys[slot].share) = (message.before.share, message.before.ownShare)
        keys[slot].usedTurns = message.usedTurnsBefore % weight(of: slot)
        close(sequence, now: now)
        ready.moveToFront(slot)
    }

    /// Sorts the keys that have had their turn by their next message, if there are many.
    ///
    /// A round then reads the log from front to back, instead of jumping with each delivery.
    private mutating func beginRound() {
        round.turnsLeft = max(Self.sortedKeyCount, keyCount)
        defer { round.number &+= 1 }
        guard keyCount > Self.sortedKeyCount else { return }
        for line in 0..<levelCount {
            let served = ready.members(ofLine: line)
                .filter { keys[$0].round == round.number && keys[$0].usedTurns == 0 }
                .map { (start: nextWaiting(of: $0)?.entry.sequence ?? .zero, slot: $0) }
            for (_, slot) in served.sorted(by: { $0.start < $1.start }) { ready.moveToEnd(slot) }
        }
    }

    /// Returns the time from which the key of a reserved message has a token, if it needs one.
    func tokenTime(of sequence: Sequence) -> Instant? {
        guard hasRates, let slot = slot(ofInFlight: sequence) else { return nil }
        return rate(of: slot).map { keys[slot].limiter.earliest(at: $0, after: 0) }
    }

    /// Charges a delivery to the rate limit of its key.
    mutating func didSend(_ sequence: Sequence, now: Instant) {
        guard hasRates, let message = taken[sequence], message.isUnsent else {
            return
        }
        let slot = Int(message.slot)
        taken[sequence]?.isUnsent = false
        keys[slot].unsent -= 1
        if let rate = rate(of: slot) { keys[slot].limiter.take(at: rate, now: now) }
        update(slot, now)
    }

    /// Gives up to 4,096 keys their place in line again, because their rate limits allow it.
    mutating func runTimers(at now: Instant) {
        for _ in 0..<4_096 {
            guard let timer = timers.first, timer.time <= now else { return }
            timers.popFirst()
            guard keys[timer.slot].isUsed, keys[timer.slot].wakeAt == timer.time else { continue }
            keys[timer.slot].wakeAt = .distantFuture
            update(timer.slot, now)
        }
    }

    /// Puts a key into the right lines, or forgets it if nothing is left of it.
    private mutating func update(_ slot: Int, _ now: Instant) {
        let hasRetry = retries.hasAny(of: slot)
        var levels = competingLevels(of: slot)
        if !ranksRetries, due.hasAny(of: slot) { levels |= 1 << keys[slot].dueLevel }
        guard hasRetry || !isFull(slot) && wantsPlace(slot) else {
            leaveLines(slot)
            guard levels == 0, keys[slot].inFlight == 0 else { return }
            if Mutant.idleKeyForgetsRate.isOn { return release(slot) }
            let fullAt = keys[slot].limiter.fullAt
            return fullAt > now ? wake(slot, at: fullAt) : release(slot)
        }
        guard !limits(of: slot).isPaused else { return leaveLines(slot) }
        if let until = throttleEnd(of: slot), until > now {
            leaveLines(slot)
            return wake(slot, at: until)
        }
        if hasRetry, !ranksRetries, let retry = retries.first(of: slot, level: 0) {
            levels |= 1 << (taken[retry]?.level ?? UInt8(levelCount - 1))
        }
        if hasRetry { retrying.add(slot) } else { retrying.remove(slot) }
        // A key keeps the rest of its turns while a limit holds it back.
        let resumes = keys[slot].usedTurns > 0 && !ready.contains(slot)
        ready.add(slot, toLine: levels.trailingZeroBitCount, load(of: slot))
        if resumes { ready.moveToFront(slot) }
    }

    private mutating func wake(_ slot: Int, at time: Instant) {
        guard time < keys[slot].wakeAt else { return }
        keys[slot].wakeAt = time
        timers.insert(Timer(time: time, slot: slot))
    }

    private mutating func leaveLines(_ slot: Int) {
        ready.remove(slot)
        retrying.remove(slot)
    }

    private mutating func removeRetry(of turn: Turn) {
        guard let sequence = retries.popFirst(of: turn.slot, level: turn.level) else { return }
        taken[sequence]?.isListedAsRetry = false
    }

    // MARK: Keys

    private func level(of key: MessageKey) -> Int {
        levelCount > 1 ? Int(key.priority.rawValue) : 0
    }

    private mutating func makeSlot(for key: MessageKey) -> Int {
        if let slot = slots.slot(of: key) {
            slots.learnName(of: key, in: slot)
            return slot
        }
        let slot = slots.add(key)
        if slot == keys.count {
            keys.append(Key())
            queues.addQueues(levelCount)
            retries.addSlot()
            due.addSlot()
        }
        keys[slot] = Key(hasLimits: key.hash != nil)
        keys[slot].hasRecord = key.hash.flatMap { ownLimits[$0] } != nil
        return slot
    }

    private mutating func release(_ slot: Int) {
        slots.remove(slot)
        keys[slot] = Key(isUsed: false)
    }
}

/// Refilling the queues, and removing deleted messages from them.
extension FairScheduler {
    /// Whether ``sweepStart()`` may have something to read.
    var isSweeping: Bool { queues.isSweeping }

    /// Returns the sequence from which the queues need the next waiting message, if they need one.
    mutating func sweepStart() -> Sequence? { queues.sweepStart() }

    /// Takes the first waiting message from ``sweepStart()`` on.
    mutating func sweep(_ sequence: Sequence, _ key: MessageKey, now: Instant) {
        let slot = slots.slot(of: key)
        let queue = slot.map { $0 * levelCount + level(of: key) }
        let wasDry = queue.map { queues.first(of: $0) == nil } ?? false
        queues.sweep(KeyQueues.Entry(sequence: sequence, seconds: key.seconds), of: queue)
        if let slot, wasDry { update(slot, now) }
    }

    /// Notes that no message that was added waits from ``sweepStart()`` on.
    mutating func endSweep(now: Instant) {
        while let queue = queues.endSweep() { update(queue / levelCount, now) }
    }

    /// Removes deleted messages from the front of the queues, so that keys without turns end too.
    mutating func prune(steps: Int, isWaiting: (Sequence) -> Bool, now: Instant) {
        var left = keys.isEmpty ? 0 : steps
        while left > 0 {
            let before = left
            for queue in pruneSlot * levelCount..<(pruneSlot + 1) * levelCount {
                while left > 0, let first = queues.first(of: queue), !isWaiting(first.sequence) {
                    queues.removeFirst(of: queue)
                    left -= 1
                }
            }
            if left < before { update(pruneSlot, now) }
            if left > 0 { pruneSlot = (pruneSlot + 1) % keys.count }
            left -= 1
        }
    }
}

extension FairScheduler {
    /// Checks the counts of the keys, and that each message in flight `isOpen`.
    func checkConsistency(isOpen: (Sequence) -> Bool) {
        var found = [(inFlight: UInt32, unsent: UInt32)](repeating: (0, 0), count: keys.count)
        for (sequence, message) in taken {
            invariant(isOpen(sequence), "message \(sequence) is in flight, but not open")
            found[Int(message.slot)].inFlight += 1
            if message.isUnsent { found[Int(message.slot)].unsent += 1 }
        }
        for (slot, key) in keys.enumerated() {
            checkCount("messages in flight", kept: key.inFlight, found: found[slot].inFlight)
            checkCount("unsent messages", kept: key.unsent, found: found[slot].unsent)
            let hasTurn = ready.contains(slot) || retries.hasAny(of: slot) || due.hasAny(of: slot)
            let isIdle = !hasTurn && key.inFlight == 0 && waitingLevels(of: slot) == 0
            invariant(key.isUsed || !retrying.contains(slot), "the free slot \(slot) has a turn")
            invariant(key.isUsed || isIdle, "the free slot \(slot) has messages")
        }
        if let batches { checkCount("jobs in batches", kept: batches.count, found: taken.count) }
        ready.checkConsistency(load: load)
        retries.checkConsistency()
        due.checkConsistency()
        checkCount("keys", kept: keyCount, found: keys.count(where: \.isUsed))
        slots.checkConsistency()
        queues.checkConsistency()
    }
}
