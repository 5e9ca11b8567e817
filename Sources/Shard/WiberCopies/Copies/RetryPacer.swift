import WiberBase

/// Limits how often the copies of an account try origins that do not answer.
///
/// One request can create 512 sources. The pause between two attempts therefore grows with the
/// number of the account's copies that are failing, and their total cost stays the same.
final class RetryPacer {
    /// The time that each failing copy adds to a pause; an attempt within the cluster costs less.
    private static let spacing: (local: Instant.Span, external: Instant.Span) = (
        .milliseconds(2), .milliseconds(25)
    )

    private struct Place: Hashable {
        let account: AccountName
        let name: ByteString
    }

    /// The failing copies by the place that they wait for, each with the way to end its pause.
    private var waiting: [Place: [UInt64: () -> Void]] = [:]
    private var places: [UInt64: Place] = [:]
    private var counts: [AccountName: UInt64] = [:]
    private var lastID: UInt64 = 0

    /// Returns the number by which a new copy is known here.
    func makeID() -> UInt64 {
        lastID += 1
        return lastID
    }

    /// Counts the copy `id` as failing, and returns its pause, which is at least `shortest`.
    ///
    /// `resume` is called if the same topic, or the same external API, answers another copy earlier.
    func pause(
        _ id: UInt64,
        atLeast shortest: Instant.Span,
        for origin: TopicConfiguration.Origin,
        in account: AccountName,
        resume: @escaping () -> Void
    ) -> Instant.Span {
        remove(id)
        let key = Place(account: account, name: origin.isRemote ? origin.apiPrefix : origin.name)
        let spacing = origin.isRemote ? Self.spacing.external : Self.spacing.local
        places[id] = key
        waiting[key, default: [:]][id] = resume
        counts[account, default: 0] += 1
        return max(
            shortest,
            Instant.Span(nanoseconds: spacing.nanoseconds * counts[account, default: 0])
        )
    }

    /// Stops counting a copy, which works again or has ended.
    func remove(_ id: UInt64) {
        guard !places.isEmpty, let key = places.removeValue(forKey: id) else { return }
        invariant(waiting[key]?[id] != nil, "a failing copy cannot be resumed")
        invariant(counts[key.account] != nil, "a failing copy is not counted")
        waiting[key]?[id] = nil
        if waiting[key]?.isEmpty == true { waiting[key] = nil }
        counts[key.account] = counts[key.account].flatMap { $0 > 1 ? $0 - 1 : nil }
    }

    /// Ends the pauses of all copies that wait for the same place as one that works again.
    func didRecover(_ id: UInt64) {
        guard !places.isEmpty, let key = places[id] else { return }
        remove(id)
        for (other, resume) in waiting[key]?.sorted(by: { $0.key < $1.key }) ?? [] {
            remove(other)
            resume()
        }
    }
}
