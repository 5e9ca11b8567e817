import ArgumentParser
import Testing

@testable import WiberCLI

@Suite("Parsing a single command")
struct InvocationTests {
    private func command(_ line: String) -> (any ParsableCommand)? {
        Invocation.command(in: line.split(separator: " ").map(String.init), root: Wiber.self)
    }

    @Test func `a valid line needs only its own command`() {
        #expect((command("stream import orders --again") as? TopicCommand.Import)?.again == true)
    }

    @Test(arguments: ["", "topic", "help pub", "pub a -h", "pub a --version", "pub", "pub a --x"])
    func `help and errors are left to the whole tree`(line: String) {
        #expect(command(line) == nil)
    }
}
