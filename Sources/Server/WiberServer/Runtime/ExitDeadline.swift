import Dispatch
import Glibc

/// Bounds the last steps of a node, which can block on a hung disk or a full standard error pipe.
package enum ExitDeadline {
    /// Ends the process with status 1 after `seconds`, unless it has ended by then.
    package static func set(seconds: Int) {
        DispatchQueue(label: "wiber.exit").asyncAfter(deadline: .now() + .seconds(seconds)) {
            _exit(1)
        }
    }
}
