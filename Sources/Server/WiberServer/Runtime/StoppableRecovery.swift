import Dispatch
import Synchronization

/// Lets a node stop while it recovers its data, which blocks and can take minutes.
///
/// A recovery tolerates a crash at any point, so the process can exit in the middle of it.
final class StoppableRecovery: Sendable {
    /// A recovery that ends this soon after the request is followed by a normal shutdown.
    private static let graceSeconds = 2

    /// `nil` unless the recovery is running.
    private let exit = Mutex<(@Sendable () -> Void)?>(nil)

    /// Runs `recover`, or calls `exit` to end the process if a stop cannot wait for it.
    func run(
        _ recover: @escaping @Sendable () throws -> RunningNode,
        exit: @escaping @Sendable () -> Void
    ) async throws -> RunningNode {
        self.exit.withLock { $0 = exit }
        defer { self.exit.withLock { $0 = nil } }
        // With one core, tasks have only one thread, which must stay free for the signals.
        return try await withCheckedThrowingContinuation { continuation in
            DispatchQueue(label: "wiber.recovery").async {
                continuation.resume(with: Result { try recover() })
            }
        }
    }

    /// Ends the process unless the recovery is over, or ends soon.
    func stop() {
        DispatchQueue(label: "wiber.stop")
            .asyncAfter(deadline: .now() + .seconds(Self.graceSeconds)) {
                self.exit.withLock { $0?() }
            }
    }
}
