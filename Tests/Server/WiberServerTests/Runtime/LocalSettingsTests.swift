import Foundation
import Logging
import Testing
import WiberConfig
import WiberShardContext

@testable import WiberServer

@Suite("Reloading the log level and the disk limits")
struct LocalSettingsTests {
    private func file(_ lines: String) throws -> ClusterConfiguration {
        let text = lines + "\nnodes: [{ id: a, host: h, port: 1 }]"
        return try ClusterConfiguration.parse(Data(text.utf8), path: "c.yaml")
    }

    @Test func `each change is applied once, in both directions`() throws {
        let plain = try file("")
        let changed = try file("disk_quota: 1GiB\ndisk_reserve: 0\nlog_level: debug")
        #expect(plain.startupSettings == changed.startupSettings)
        let settings = LocalSettings(isVerbose: false, disk: DiskLimits())
        var applied: [DiskLimits] = []
        let first = settings.reload(changed) { applied.append($0) }
        let expected = [
            "disk_quota: unset to 1073741824", "disk_reserve: unset to 0",
            "log_level: info to debug",
        ]
        #expect(first == expected)
        let repeated = settings.reload(changed) { applied.append($0) }
        #expect(repeated.isEmpty && settings.logLevel == .debug)
        let undone = settings.reload(plain) { applied.append($0) }
        #expect(undone.count == 3 && settings.logLevel == .info)
        #expect(applied == [DiskLimits(quota: 1_073_741_824, reserve: 0), DiskLimits()])
    }
}
