import Foundation
import Testing

extension EndToEnd {
    @Suite("wiber workflow")
    struct WorkflowCommandTests {
        /// `add WORKFLOW STEP` adds a job whose payload is a script for `sh`.
        private static let functions: String = """
            add() {
              wiber job add shop "${3:-true}" --key acme --id "$1-$2" \\
                --header "Wiber-Workflow:$1" --header "Wiber-Step:$2" --header Wiber-Max-Attempts:1
            }
            fail() { wiber consumer next shop workers --nak --timeout 45s > /dev/null; }

            """

        private let cluster: Cluster

        init() throws {
            cluster = try Cluster.started(nodes: 1)
            try cluster.succeed("wiber queue add shop --key subject:2 --ack-wait 1h")
        }

        /// Runs a command, and expects its status and some words in its output or its errors.
        private func expect(_ line: String, exit: Int32 = 0, _ texts: String...) throws {
            let command: Command = try cluster.nodes[0].run(line)
            let words: String = (command.output + command.errors)
                .split(whereSeparator: \.isWhitespace).joined(separator: " ")
            #expect(command.exit == .code(exit), "\(line): \(words)")
            for text in texts { #expect(words.contains(text), "\(line): \(words)") }
        }

        @Test func `a stuck workflow is shown with its dead job, and a retry finishes it`() throws {
            try cluster.succeed(Self.functions + "add a 1 'echo 7'; add a 2; fail")
            let name: String = "shop a --key acme"
            try expect("workflow wait \(name) --timeout 45s", exit: 2, "is stuck")
            try eventually("the dead job") {
                try cluster.nodes[0].run("workflow ls shop --state stuck").output.contains("a-1")
            }
            try expect(
                "workflow info \(name)",
                "State stuck",
                "[!!!!!!!!!!] 0 of 1 1 dead",
                "a-1 1 1 of 1",
                "wiber workflow retry \(name)"
            )
            try expect("queue ls", "QUEUE BLOCKED DELAYED", "shop 1 0 0 0 0 1", "STUCK WORKFLOWS")
            try expect("queue info shop", "Stuck workflows 1", "Blocked 1")
            try expect("job ls shop --state blocked", "a-2 acme a 2 Step 1 has a dead job")
            try expect("job info shop a-2 --key acme", "Blocked by Step 1", "Workflow a Step 2")
            try expect("workflow results \(name)", exit: 4, "2 unfinished or dead jobs")

            try expect("workflow retry \(name)", "Retried 1 dead job")
            try cluster.succeed(
                """
                wiber work shop -- sh > /dev/null 2>&1 &
                wiber workflow wait \(name) --timeout 45s || true
                kill $! && wait $!
                """
            )
            try expect("workflow wait \(name) --json", #""state":"done""#)
            try expect("workflow results \(name)", "a-1 1 done", "a-2 2 done")
            let lines: String = try cluster.succeed(
                "wiber workflow results \(name) --step 1 --json"
            )
            #expect(lines.split(separator: "\n").count == 1 && lines.contains(#""result":"#))
            try expect("workflow results \(name) --step 3", exit: 1, "has no step 3")
        }

        @Test func `skips and cancels need a confirmation, and each end has its status`() throws {
            try cluster.succeed(Self.functions + "add a 1; add a 2; add a 3; fail")
            let name: String = "shop a --key acme"
            try expect("workflow wait \(name) --timeout 45s", exit: 2)
            try expect("workflow skip \(name)", exit: 1, "add --yes")
            try expect("workflow skip \(name) --yes", "Skipped 1 failed job")
            try expect("workflow skip shop b --key acme --job a-2", exit: 1, "part of workflow 'a'")
            try expect("workflow skip \(name) --job a-2", "Skipped job a-2")
            try expect("workflow wait \(name) --timeout 1ms", exit: 4, "at step 3")
            try expect("workflow cancel \(name)", exit: 1, "add --yes")
            try expect("workflow cancel \(name) --yes", "Canceled 1 job")
            try expect("workflow wait \(name) --timeout 45s", exit: 3)
            try expect("workflow results \(name)", "a-2 2 skipped", "a-3 3 canceled")

            try expect("workflow wait shop b --key acme", exit: 5, "knows no workflow 'b'")
            try expect("workflow results shop b --key acme", exit: 5)
            try expect("workflow retry shop b --key acme", exit: 1, "has no workflow 'b'")
            try cluster.succeed(Self.functions + "add c 1; add c 2")
            try expect("job cancel shop --state blocked --yes", "Canceled 1 blocked job")
        }
    }
}
