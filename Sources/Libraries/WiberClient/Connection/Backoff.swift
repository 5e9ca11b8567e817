/// The pauses between attempts, which double and have jitter so that clients spread out.
struct Backoff {
    private static let first = Duration.milliseconds(50)

    private let longest: Duration
    private var next = Self.first

    init(longest: Duration = .seconds(1)) { self.longest = longest }

    mutating func reset() { next = Self.first }

    /// Sleeps for the next pause, but not beyond the deadline.
    ///
    /// - Throws: ``WiberError/Code/cancelled``
    mutating func pause(until deadline: ContinuousClock.Instant? = nil) async throws {
        let pause = min(next, longest)
        next = pause * 2
        let end = ContinuousClock.now + pause * Double.random(in: 0.5...1)
        do {
            try await Task.sleep(until: min(end, deadline ?? end))
        } catch {
            throw WiberError.taskCancelled
        }
    }
}
