import WiberBase

/// The operator's view.
extension FairScheduler {
    /// Describes the keys that have waiting messages or redeliveries.
    func report(now: Instant, time: Timestamp) -> KeyReport {
        var report = KeyReport()
        var largest: [(count: UInt64, slot: Int)] = []
        var oldest: (sequence: Sequence, slot: Int)?
        for slot in keys.indices where keys[slot].isUsed {
            let count = waitingCount(of: slot)
            guard count > 0 || retries.hasAny(of: slot) || due.hasAny(of: slot) else { continue }
            report.count += 1
            switch limit(of: slot, now) {
            case .inFlight: report.heldByInFlight += 1
            case .keyRate: report.heldByRate += 1
            case .paused: report.heldByPause += 1
            case .none, .ackPending, .rate: break
            }
            if largest.count < KeyReport.largestCount || count > largest[largest.count - 1].count {
                largest.insert((count, slot), at: largest.count { $0.count >= count })
                if largest.count > KeyReport.largestCount { largest.removeLast() }
            }
            if let first = oldestEntry(of: slot),
                first.sequence < oldest?.sequence ?? Sequence(.max)
            {
                oldest = (first.sequence, slot)
            }
        }
        report.largest = largest.map { backlog(of: $0.slot, now, time) }
        report.oldest = oldest.map { backlog(of: $0.slot, now, time) }
        return report
    }

    /// Whether a rate limit keeps any key from its turn.
    func isThrottling(at now: Instant) -> Bool {
        timers.unordered.contains { keys[$0.slot].isUsed && limit(of: $0.slot, now) == .keyRate }
    }

    /// Describes one key, which need not have any message.
    func backlog(of key: ByteString, now: Instant, time: Timestamp) -> KeyBacklog {
        let hash = MessageKey.hash(of: key.utf8)
        var row = slots.slot(ofHash: hash).map { backlog(of: $0, now, time) } ?? KeyBacklog()
        row.key = key.text
        row.show(ownLimits[hash] ?? KeyLimits())
        return row
    }

    /// Counts the waiting and the due messages that their keys hold back on purpose.
    func plannedWaits(hasRetries: Bool, now: Instant) -> PlannedWaits {
        var waits = PlannedWaits()
        guard hasRates || hasRetries && settings.keepsKeyOrder else { return waits }
        for slot in keys.indices where keys[slot].isUsed {
            let dueCount = UInt64(retries.count(of: slot) + due.count(of: slot))
            let count = waitingCount(of: slot) + dueCount
            if limits(of: slot).isPaused {
                waits.paused += count
            } else if dueCount == 0, awaitsRetry(slot) {
                waits.retrying += count
            } else if let rate = rate(of: slot), keys[slot].limiter.isLimiting(at: rate, now: now) {
                waits.limited += count
            }
        }
        return waits
    }

    private func backlog(of slot: Int, _ now: Instant, _ time: Timestamp) -> KeyBacklog {
        var backlog = KeyBacklog()
        backlog.key = slots.name(of: slot)
        (backlog.waiting, backlog.inFlight) = (waitingCount(of: slot), UInt64(keys[slot].inFlight))
        backlog.limit = limit(of: slot, now)
        backlog.show(limits(of: slot))
        guard let first = oldestEntry(of: slot) else { return backlog }
        let seconds = time.rawValue / 1_000_000_000
        backlog.oldestSequence = first.sequence.rawValue
        backlog.oldestAgeSeconds = seconds - min(seconds, UInt64(first.seconds))
        return backlog
    }

    private func limit(of slot: Int, _ now: Instant) -> KeyBacklog.Limit {
        if limits(of: slot).isPaused { return .paused }
        if !retries.hasAny(of: slot) {
            if waitingLevels(of: slot) == 0, !due.hasAny(of: slot) { return .none }
            if isFull(slot) || awaitsRetry(slot) && !due.hasAny(of: slot) { return .inFlight }
        }
        return throttleEnd(of: slot) ?? now > now ? .keyRate : .none
    }

    private func waitingCount(of slot: Int) -> UInt64 {
        (0..<levelCount).reduce(0) { $0 + queues.count(of: slot * levelCount + $1) }
    }

    private func oldestEntry(of slot: Int) -> KeyQueues.Entry? {
        guard waitingLevels(of: slot) != 0 else { return nil }
        return queues.start(of: slot * levelCount + oldestLevel(of: slot))
    }
}

extension KeyBacklog {
    fileprivate mutating func show(_ limits: KeyLimits) {
        ownRate = limits.rate.text
        ownInFlight = limits.inFlight.text
        ownWeight = limits.weight == 1 ? 0 : UInt64(limits.weight)
        if limits.isPaused { limit = .paused }
    }
}
