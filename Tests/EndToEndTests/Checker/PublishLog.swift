import Synchronization

/// The outcome of each publish, by client and counter.
///
/// Publisher threads write the log, and the checker reads it.
final class PublishLog: Sendable {
    /// The outcome of one publish.
    enum Fate: Equatable {
        case waiting
        case acknowledged(sequence: Int)
        case refused
        case unknown

        init(_ outcome: LineClient.Outcome) {
            self =
                switch outcome {
                case .stored(let sequence, _): .acknowledged(sequence: sequence)
                case .refused: .refused
                case .unknown: .unknown
                }
        }
    }

    private struct State {
        var clients: [[Fate]] = []
        var attempted = 0
        var acknowledged = 0
        var budget = Int.max
        var last = 0
        var lastText = ""
        /// The time of the last acknowledgement.
        var lastAt: ContinuousClock.Instant?
        var longestGap = Duration.zero
    }

    private let state = Mutex(State())

    /// Registers a client, and returns its number.
    func addClient() -> Int {
        state.withLock {
            $0.clients.append([])
            return $0.clients.count - 1
        }
    }

    /// Records a new publish by a client, and returns its counter.
    func begin(client: Int) -> Int {
        state.withLock {
            $0.attempted += 1
            $0.clients[client].append(.waiting)
            return $0.clients[client].count - 1
        }
    }

    func end(client: Int, counter: Int, _ fate: Fate) {
        state.withLock {
            $0.clients[client][counter] = fate
            guard case .acknowledged(let sequence) = fate else { return }
            $0.acknowledged += 1
            let now = ContinuousClock.now
            if let before = $0.lastAt, $0.budget == .max {
                $0.longestGap = max($0.longestGap, now - before)
            }
            $0.lastAt = now
            if sequence > $0.last {
                $0.last = sequence
                $0.lastText = "\(client)-\(counter)"
            }
        }
    }

    /// The outcome of every publish.
    ///
    /// A publish that is still waiting counts as unknown.
    func fates() -> [[Fate]] {
        state.withLock { state in
            state.clients.map { $0.map { $0 == .waiting ? .unknown : $0 } }
        }
    }

    var acknowledgedCount: Int { state.withLock(\.acknowledged) }

    /// The acknowledged message with the highest sequence.
    ///
    /// The sequence is 0 if there is none.
    var last: (sequence: Int, text: String) { state.withLock { ($0.last, $0.lastText) } }

    /// The longest time between two acknowledgements, measured until the first call of `allow`.
    var longestGap: Duration { state.withLock(\.longestGap) }

    /// Whether publishers may send more.
    var hasBudget: Bool { state.withLock { $0.attempted < $0.budget } }

    /// Limits the publishers to `count` more messages.
    func allow(_ count: Int) {
        state.withLock { $0.budget = $0.attempted + count }
    }
}
