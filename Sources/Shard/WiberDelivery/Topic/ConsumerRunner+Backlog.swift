import WiberBase
import WiberConsumer

/// The messages that match the consumer's filters.
extension ConsumerRunner {
    var needsSearch: Bool { dispatcher.needsSearch }
    var countedFrom: Sequence? { dispatcher.countedFrom }

    /// Whether a long search is under way, so that ``info()`` has an upper bound of the matches.
    package var isPendingEstimated: Bool { topic.filters?.search(of: self)?.allowsEstimate == true }

    /// The most matches that the rest of the scan can find.
    var unsearchedCount: UInt64 {
        guard let scanPosition else { return 0 }
        let wantsOne = definition.configuration.deliverPolicy == .last
        guard wantsOne, scanPosition < definition.latestBefore else {
            return host.liveCount(from: scanPosition)
        }
        return 1 + host.liveCount(from: definition.latestBefore)
    }

    /// Deletes a new consumer if the request that creates it waits for a long search in vain.
    package func endSearch(ifCreatorLeaves reply: [UInt8]?) {
        guard let reply, let search = topic.filters?.search(of: self) else { return }
        search.hasCreatorLeft = context.output[account].departureCheck(for: reply)
    }

    func countedEnd(from sequence: Sequence) -> Sequence? { dispatcher.countedEnd(from: sequence) }

    func addMatch(_ sequence: Sequence, subject: UnsafeRawBufferPointer) {
        dispatcher.addMatch(sequence, subject: subject)
        topic.noteHolder(self)
        topic.reaper?.interest?.didGain(self, from: sequence)
        context.scheduler.wake(self)
    }

    // MARK: Scans

    /// Adds matches that a scan has found, which then calls ``advanceScan(to:)``.
    func addMatches(_ bits: UInt64, inWord word: UInt64) {
        dispatcher.addMatches(bits, inWord: word)
        topic.noteHolder(self)
    }

    func advanceScan(to position: Sequence) {
        dispatcher.advanceScan(to: position, host)
        if scanPosition == nil { topic.reaper?.didEndScan() }
        charge()
        context.scheduler.wake(self)
    }

    func resumeScan(from start: Sequence) {
        dispatcher.resumeScan(from: start, host)
        topic.reaper?.interest?.didGain(self, from: start)
    }

    // MARK: Shrinking and reviews

    /// Leaves the bitmap at most `words` spare words, and returns whether it had more.
    func shrinkBacklog(toWords words: Int) -> Bool {
        defer { charge() }
        guard dispatcher.spareWords > words else { return false }
        context.scheduler.charge(steps: 4 + dispatcher.spareWords / 4)
        dispatcher.shrinkBacklog(toWords: words)
        return true
    }

    func nextReview() -> Range<Sequence>? {
        // A review skips deleted messages, which must not make its results stale afterwards.
        if countedFrom != nil { forgetMissedDeletions() }
        return dispatcher.nextReview(words: context.backlogs.reviewWords)
    }

    /// Takes matches that a review has found, which then calls ``advanceReview(to:)``.
    func confirmMatches(_ bits: UInt64, inWord word: UInt64) {
        dispatcher.confirmMatches(bits, inWord: word)
        topic.reaper?.interest?.didGain(self, from: Sequence(word: word))
    }

    func advanceReview(to position: Sequence) {
        dispatcher.advanceReview(to: position)
        if cursor < copiedBefore { acknowledgeUnread(before: copiedBefore) }
        charge()
        context.scheduler.wake(self)
    }

    /// Asks for an exact number of pending messages, and returns a ticket for ``isCounted(for:)``.
    func requestRecount() -> UInt64 {
        guard countedFrom != nil else { return 0 }
        forgetMissedDeletions()
        return dispatcher.requestRecount()
    }

    func isCounted(for ticket: UInt64) -> Bool { dispatcher.isCounted(for: ticket) }
}
