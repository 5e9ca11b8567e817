import Foundation
import Testing

extension EndToEnd {
    @Suite("Backups, migrations and standbys with all features")
    struct StandbyAndBackupTests {
        private func run(_ script: String, _ arguments: String...) throws {
            var environment = ["WIBER_BINARY": try Settings.binary()]
            environment["WIBER_REWRITE"] = ProcessInfo.processInfo.environment["WIBER_REWRITE"]
            let folder = FileManager.default.temporaryDirectory
                .appending(path: "wiber-sites-\(UUID().uuidString)")
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let command = try Command.run(
                Python.script(script) + arguments,
                folder: folder,
                environment: environment,
                within: .seconds(400)
            )
            #expect(command.isSuccess, "\(command.output.suffix(3_000))\(command.errors)")
        }

        @Test func `each cell of the feature table works or is refused`() throws {
            try run("wibertests.recovery.feature_table")
        }

        @Test(arguments: ["faults", "recovery", "healthy"])
        func `the doctor and the metrics agree on a real cluster`(check: String) throws {
            try run("wibertests.recovery.findings", check)
        }

        @Test(arguments: ["links", "drills", "readings"])
        func `a mistake is reported before a disaster reveals it`(check: String) throws {
            try run("wibertests.recovery.preparation", check)
        }

        @Test func `backups and standbys carry stored users`() throws {
            try run("wibertests.recovery.users")
        }

        @Test func `a standby says what prevents a failover`() throws {
            try run("wibertests.recovery.disasters", "hazards")
        }

        @Test func `a switchover and back under load loses and repeats nothing`() throws {
            try run("wibertests.recovery.switchovers", "load")
        }

        @Test func `the commands of a standby are safe in the wrong order`() throws {
            try run("wibertests.recovery.switchovers", "mistakes")
        }

        @Test func `an old primary closes, and saves the messages that only it has`() throws {
            try run("wibertests.recovery.switchovers", "diverged")
        }

        @Test(arguments: ["standby", "backup"])
        func `two accounts continue after their cluster is destroyed`(from source: String) throws {
            try run("wibertests.recovery.disasters", source)
        }
    }
}
