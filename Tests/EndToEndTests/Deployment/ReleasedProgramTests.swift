import Foundation
import Testing

extension EndToEnd {
    /// `./dev soak programs` follows the other pages.
    @Suite("Programs that follow the documents of release 0.4.0")
    struct ReleasedProgramTests {
        @Test(arguments: ["options", "configurations", "fields", "quick"])
        func `the binary still does what the documents say`(check: String) throws {
            let command = try Command.run(
                Python.script("wibertests.programs.check") + [check],
                environment: ["WIBER_BINARY": try Settings.binary()],
                within: .seconds(600)
            )
            #expect(command.isSuccess, "\(command.output)\(command.errors)")
        }
    }
}
