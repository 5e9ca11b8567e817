import Dispatch
import Synchronization
import WiberAuth
import WiberBase

/// Threads that check logins, and the logins that wait for them.
///
/// The classes of logins take turns, and so do the addresses within a class. Each class has its own
/// limits, so it cannot evict the logins of another.
///
/// A login ends as busy if it is evicted from a full queue, has waited too long, or has lost its
/// connection.
final class LoginQueue: Sendable {
    /// A login with its client.
    struct Request: Sendable {
        let login: Login
        /// The client's IP address.
        let source: String
        var loginClass = LoginClass.client
        /// Whether the client is still connected.
        let isWanted: @Sendable () -> Bool
        let completion: @Sendable (Verdict) -> Void
        let since = ContinuousClock.now
    }

    /// The most logins of a class that wait, which lets a fleet of devices return at once.
    static let waitingMax = 16_384
    /// The most bytes that their credentials may have, because MQTT allows 128 KiB for each login.
    private static let bytesMax = 32 << 20
    /// The longest wait, after which most MQTT clients have given up.
    private static let waitMax = Duration.seconds(60)

    /// It is a class, because the queue reserves several slots for each source.
    private final class Attempt: Sendable {
        let request: Request
        let perform: @Sendable (Request) -> Void
        let byteCount: Int

        init(_ request: Request, perform: @escaping @Sendable (Request) -> Void) {
            let login = request.login
            let secrets: [Secret?] = [login.password, login.token, login.jwt]
            var count: Int = login.user?.utf8.count ?? 0
            for secret in secrets { count += secret?.revealed.utf8.count ?? 0 }
            self.request = request
            self.perform = perform
            byteCount = count
        }
    }

    /// The waiting logins of one class.
    private struct Line {
        var attempts = FairQueue<Attempt>(capacity: LoginQueue.waitingMax)
        var byteCount = 0

        /// Adds an attempt, and returns the attempts that it displaces.
        mutating func add(_ attempt: Attempt) -> [Attempt] {
            var evicted: [Attempt] = []
            byteCount += attempt.byteCount
            var next = attempts.append(attempt, from: attempt.request.source)
            if next == nil, byteCount > LoginQueue.bytesMax { next = attempts.evict() }
            while let old = next {
                byteCount -= old.byteCount
                evicted.append(old)
                next = byteCount > LoginQueue.bytesMax ? attempts.evict() : nil
            }
            return evicted
        }

        mutating func take() -> Attempt? {
            guard let attempt = attempts.popFirst() else { return nil }
            byteCount -= attempt.byteCount
            return attempt
        }
    }

    private struct State {
        var lines: [Line] = LoginClass.allCases.map { _ in Line() }
        /// The index of the line that was served last.
        var turn = 0
        /// The indices of the threads that have no work.
        var idle: [Int]

        mutating func take() -> Attempt? {
            for _ in lines.indices {
                turn = (turn + 1) % lines.count
                if let attempt = lines[turn].take() { return attempt }
            }
            return nil
        }

        /// Returns the next attempt of a thread, or else marks the thread as idle.
        mutating func take(for thread: Int) -> Attempt? {
            let attempt = take()
            if attempt == nil { idle.append(thread) }
            return attempt
        }
    }

    private let threads: [DispatchQueue]
    private let state: Mutex<State>

    /// Creates the queue, whose threads exist only while they have work.
    init(threadCount: Int) {
        precondition(threadCount > 0, "a login queue has a thread")
        threads = (0..<threadCount).map { _ in DispatchQueue(label: "wiber.authentication") }
        state = Mutex(State(idle: Array(0..<threadCount)))
    }

    /// Calls `perform` on one of the threads, or else ends the request as busy.
    func submit(_ request: Request, perform: @escaping @Sendable (Request) -> Void) {
        let attempt = Attempt(request, perform: perform)
        let evicted: [Attempt] = state.withLock {
            $0.lines[request.loginClass.rawValue].add(attempt)
        }
        let idle: Int? = state.withLock { $0.idle.popLast() }
        if let thread = idle { threads[thread].async { self.work(as: thread) } }
        for old in evicted { old.request.completion(.busy) }
    }

    /// Ends the waiting logins as busy, and returns once no check is running.
    func cancelAll() async {
        while let attempt = state.withLock({ $0.take() }) { attempt.request.completion(.busy) }
        for thread in threads {
            await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
                thread.async { continuation.resume() }
            }
        }
    }

    private func work(as thread: Int) {
        while let attempt = state.withLock({ $0.take(for: thread) }) {
            let request = attempt.request
            if request.since + Self.waitMax < ContinuousClock.now || !request.isWanted() {
                request.completion(.busy)
            } else {
                attempt.perform(request)
            }
        }
    }
}
