import Foundation
package import Testing

/// The optimized binary, and the other servers and clients, which `./dev` provides.
///
/// Their absence is the only reason to skip a test, and `./dev check` fails on any skip.
package enum Programs {
    /// The path of the binary under test; `nil` in a plain `swift test`.
    fileprivate static let binary = ProcessInfo.processInfo.environment["WIBER_BINARY"]
    fileprivate static let advice: Comment =
        "It needs the optimized binary, or other servers and clients. Run ./dev test NAME or ./dev check --all."

    /// Returns the path of the binary under test, or skips the current test if `./dev` has not started it.
    @discardableResult
    package static func require() throws -> String {
        if let binary { return binary }
        // Swift Testing does not report the cancelled cases of a test with arguments.
        print("➜ Test \(Test.current?.name ?? "") skipped: \(advice.rawValue)")
        try Test.cancel(advice)
    }
}

extension Trait where Self == ConditionTrait {
    /// Skips a suite unless `./dev` has provided the ``Programs``.
    package static var needsPrograms: Self { .enabled(if: Programs.binary != nil, Programs.advice) }
}
