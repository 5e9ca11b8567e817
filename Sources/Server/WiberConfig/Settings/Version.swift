import Foundation
package import WiberBase

/// This build's version.
package enum Version {
    /// The feature levels that this process supports; tests add one (docs/testing.md).
    package static let levels: LevelRange =
        ProcessInfo.processInfo.environment["WIBER_TEST_FEATURE_LEVEL"] == nil
        ? .supported : .testing
    /// Whether this process checks the expensive invariants, as it does in tests (docs/testing.md).
    package static let checksConsistency =
        ProcessInfo.processInfo.environment["WIBER_TEST_INVARIANTS"] == "1"
    /// The version that `--version` and INFO report.
    package static let current = "0.5.0"
}
