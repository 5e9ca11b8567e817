import Foundation
import Testing

extension EndToEnd {
    @Suite("Confirmation of destructive commands")
    struct ConfirmationTests {
        @Test func `a terminal is asked, and only yes confirms`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            try node.client().store("orders", "one")
            func answer(_ text: String, expecting result: String) throws -> ChildProcess.Exit {
                let terminal = try PseudoTerminal(["topic", "rm", "orders"] + node.serverOption)
                try terminal.waitFor("delete topic orders and all its messages? [y/N] ")
                try terminal.type(text)
                try terminal.waitFor(result)
                return try terminal.process.wait(within: .seconds(15))
            }
            let endOfFile = "\u{4}"
            for text in ["n\n", "\n", "yellow\n", endOfFile] {
                #expect(try answer(text, expecting: "Nothing was changed.") == .code(1))
                #expect(try node.topic("orders").messages == 1)
            }
            for arguments in [
                ["cluster", "remove-node", "n1"] + node.serverOption,
                ["cluster", "replace-node", "n1"] + node.serverOption,
                ["data", "repair", node.data.path],
            ] {
                let terminal = try PseudoTerminal(arguments)
                try terminal.waitFor("? [y/N] ")
                try terminal.type("n\n")
                try terminal.waitFor("Nothing was changed.")
            }
            let forced = try PseudoTerminal(["topic", "purge", "orders", "-f"] + node.serverOption)
            try forced.waitFor("Deleted all messages in orders.")
            #expect(try answer("Y\n", expecting: "Deleted topic orders.") == .code(0))
            #expect(try HTTP.get("/api/topics/orders", port: node.httpPort).status == 404)
        }

        @Test func `without a terminal, deleting messages needs a flag`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            for number in 1...5 { try node.client().store("orders", "\(number)") }
            let repair = ["data", "repair", node.data.path]
            let commands = [
                ["topic", "rm", "orders"], ["topic", "purge", "orders"],
                ["topic", "rmm", "orders", "1"],
            ]
            for arguments in commands.map({ $0 + node.serverOption }) {
                let refused = try Command.wiber(arguments, input: "yes\n")
                #expect(refused.exit == .code(1), "\(arguments)")
                #expect(refused.errors.hasSuffix("To confirm, add --yes.\n"), "\(refused)")
            }
            let json = try node.run("topic rm orders --json")
            #expect(json.exit == .code(1))
            #expect(json.output.hasPrefix(#"{"code":"BAD_ARGUMENTS","error":"#), "\(json)")
            #expect(try node.topic("orders").messages == 5)
            for (index, flag) in ["--yes", "-y", "--force", "-f"].enumerated() {
                let removed = try node.run("topic rmm orders \(index + 1) \(flag)")
                #expect(
                    removed.output == "Deleted message \(index + 1) from orders.\n",
                    "\(removed)"
                )
            }
            try node.terminate()
            let repaired = try Command.wiber(repair)
            #expect(repaired.output == "Repaired 0 problems, 0 remaining.\n", "\(repaired)")
        }
    }
}
