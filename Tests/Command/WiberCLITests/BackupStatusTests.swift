import ArgumentParser
import Testing

@testable import WiberCLI

@Suite("The exit status of a backup")
struct BackupStatusTests {
    @Test(arguments: ["mail", "--all", "--all-accounts"])
    func `a backup that may lack a job exits with status 2`(selection: String) throws {
        let command = try BackupCommand.parse([selection, "--to", "saved"])
        #expect(throws: ExitCode(2)) { try command.isComplete(skipped: [], doubts: ["mail"]) }
        let isComplete = try command.isComplete(skipped: [], doubts: [])
        #expect(isComplete == (selection != "mail"))
    }
}
