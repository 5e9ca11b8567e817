import WiberBase

/// The state of one key, and what it allows.
extension FairScheduler {
    struct Key {
        /// `false` for the messages without a key.
        var hasLimits = false
        /// Whether the key is in ``ownLimits``.
        var hasRecord = false
        /// The turns that the key has had in this round, if its weight allows more; otherwise 0.
        var usedTurns: UInt8 = 0
        var limiter = RateLimiter()
        /// The time of the key's entry in ``timers``.
        var wakeAt = Instant.distantFuture
        /// The highest level among the key's ``due`` messages, if all levels share one list.
        var dueLevel = UInt8.max
        /// Whether the table has any message of the key.
        var hasWaitingRetries = false
        var inFlight: UInt32 = 0
        /// The messages that have had their turn, and have yet to use their token.
        var unsent: UInt32 = 0
        var share = PriorityShare()
        var isUsed = true
        /// The round of the key's last turn.
        var round: UInt32 = 0
    }

    /// Returns the key's next waiting message, unless it has none or that must first be read.
    func nextWaiting(of slot: Int) -> (level: Int, entry: KeyQueues.Entry)? {
        var level = 0
        if levelCount > 1 {
            let levels = waitingLevels(of: slot)
            guard levels != 0 else { return nil }
            var isOrdered = settings.keepsKeyOrder && keys[slot].hasLimits
            if Mutant.priorityOvertakesInKey.isOn { isOrdered = false }
            level = isOrdered ? oldestLevel(of: slot) : keys[slot].share.choice(among: levels)
        }
        return queues.first(of: slot * levelCount + level).map { (level, $0) }
    }

    /// Whether a retry goes first only among the messages of its own priority.
    var ranksRetries: Bool { retries.levelCount > 1 }

    /// Returns the level at which a key's retry goes first, if it has one there.
    ///
    /// Without `allowsFirst`, only the retries that already have a place are considered.
    func retryLevel(of slot: Int, allowsFirst: Bool) -> Int {
        guard ranksRetries else { return 0 }
        var levels = retries.levels(of: slot)
        if allowsFirst, !isFull(slot) {
            levels |= due.levels(of: slot)
            if levels != 0, !awaitsRetry(slot), nextWaiting(of: slot) != nil {
                levels |= waitingLevels(of: slot)
            }
        }
        return levels == 0 ? 0 : keys[slot].share.choice(among: levels)
    }

    /// Returns the levels that share the turns of a key.
    func competingLevels(of slot: Int) -> UInt8 {
        let levels = waitingLevels(of: slot)
        return ranksRetries ? levels | retries.levels(of: slot) | due.levels(of: slot) : levels
    }

    func waitingLevels(of slot: Int) -> UInt8 {
        var levels: UInt8 = 0
        for level in 0..<levelCount where queues.count(of: slot * levelCount + level) > 0 {
            levels |= 1 << level
        }
        return levels
    }

    func oldestLevel(of slot: Int) -> Int {
        var oldest = (level: 0, sequence: Sequence(.max))
        for level in 0..<levelCount where queues.count(of: slot * levelCount + level) > 0 {
            let start = queues.start(of: slot * levelCount + level).sequence
            if start < oldest.sequence { oldest = (level, start) }
        }
        return oldest.level
    }

    func limits(of slot: Int) -> KeyLimits {
        guard keys[slot].hasRecord, let hash = slots.keyHash(of: slot) else { return KeyLimits() }
        return ownLimits[hash] ?? KeyLimits()
    }

    func weight(of slot: Int) -> UInt8 {
        if Mutant.keyWeightIgnored.isOn { return 1 }
        return keys[slot].hasRecord ? limits(of: slot).weight : 1
    }

    /// Returns a key's weight, and its messages in flight that do not wait for another turn.
    ///
    /// An ordered key has a turn only while none of its messages is running.
    func load(of slot: Int) -> FairLines.Load {
        var load = FairLines.Load(weight: weight(of: slot))
        if Mutant.keyKeepsTurn.isOn { return load }
        guard !settings.keepsKeyOrder, batches == nil else { return load }
        let inFlight = keys[slot].inFlight
        load.running = inFlight - min(inFlight, UInt32(clamping: retries.count(of: slot)))
        return load
    }

    func isFull(_ slot: Int) -> Bool {
        if batches != nil { return keys[slot].inFlight > 0 }
        guard var most = limits(of: slot).inFlightMax(in: settings), keys[slot].hasLimits else {
            return false
        }
        if Mutant.keyLimitExceeded.isOn, most > 1 { most += 1 }
        return keys[slot].inFlight >= most
    }

    func rate(of slot: Int) -> MessageRate? {
        keys[slot].hasLimits ? limits(of: slot).rate(in: settings) : nil
    }

    func throttleEnd(of slot: Int) -> Instant? {
        rate(of: slot).map {
            keys[slot].limiter.earliest(at: $0, after: UInt64(keys[slot].unsent), lead: lead)
        }
    }

    func awaitsRetry(_ slot: Int) -> Bool {
        if Mutant.retryReleasesOrderedKey.isOn { return false }
        return keys[slot].hasWaitingRetries && keys[slot].hasLimits && settings.keepsKeyOrder
    }

    /// Returns whether a key has a message for a free place.
    func wantsPlace(_ slot: Int) -> Bool {
        due.hasAny(of: slot) || !awaitsRetry(slot) && nextWaiting(of: slot) != nil
    }
}
