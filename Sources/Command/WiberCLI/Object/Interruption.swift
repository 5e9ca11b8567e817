import Glibc
import Synchronization
import WiberBase
import WiberNodeClient

/// Turns Ctrl-C and SIGTERM into an error, so that a transfer can clean up.
enum Interruption {
    private static let isRequested = Atomic(false)

    /// Catches each signal once, so a second Ctrl-C ends the process at once.
    static func catchSignals() {
        // The handler must not be the first to touch the lazily initialized flag.
        isRequested.store(false, ordering: .relaxed)
        for number in [SIGINT, SIGTERM, SIGHUP] {
            let previous = signal(number) { number in
                Interruption.isRequested.store(true, ordering: .relaxed)
                signal(number, SIG_DFL)
            }
            // A signal that is ignored, as under nohup, stays ignored.
            if let previous { signal(number, previous) }
        }
    }

    /// - Throws: ``ClientError`` if a signal has arrived.
    static func check() throws {
        if isRequested.load(ordering: .relaxed) {
            throw ClientError.failed(.rejected, "Interrupted. Nothing was changed.")
        }
    }
}
