import Synchronization
import Testing

/// Chooses the number of I/O threads for the nodes of a suite, whatever cores the machine has.
enum SuiteThreads {
    /// The variable that the nodes read, and with which a developer overrides the choice.
    static let variable = "WIBER_IO_THREADS"

    /// The suites that depend most on sockets, which have threads whatever their names.
    private static let threaded: Set = [
        "AppPortTests", "ClientMemoryTests", "ConfiguredLimitsTests", "FailoverTests",
        "JetStreamClientTests", "LargeMessageTests", "MQTTTests", "NATSProtocolTests",
        "NATSRoutingTests", "ProcessLimitTests", "SecureClientTests", "TLSCertificateTests",
    ]

    /// A thread that a test starts has no current test, but suites run one at a time.
    private static let lastSuite = Mutex("")

    /// The number for the suite that is running.
    static var current: Int {
        let suite = Test.current?.id.nameComponents.first { $0 != "EndToEnd" }
        return lastSuite.withLock { last in
            last = suite ?? last
            return count(for: last)
        }
    }

    /// Two for about half of all names, and otherwise none.
    ///
    /// It depends only on the name, so a new suite changes no other, and a failure can be repeated.
    static func count(for suite: String) -> Int {
        threaded.contains(suite) || suite.utf8.reduce(0) { $0 + Int($1) }.isMultiple(of: 2) ? 2 : 0
    }
}
