import Foundation
import Testing

extension EndToEnd {
    @Suite("The example packages")
    struct SwiftWorkerTests {
        // The build puts this program beside the tests.
        private let program = URL(filePath: CommandLine.arguments[0]).deletingLastPathComponent()
            .appending(path: "worker").path

        @Test func `the first programs in Python, Go, Swift and curl run as printed`() throws {
            let command = try Command.run(
                Python.script("wibertests.apps.guides") + ["first_programs", program],
                environment: ["WIBER_BINARY": try Settings.binary()],
                within: .seconds(240)
            )
            #expect(command.isSuccess, "\(command.output)\(command.errors)")
        }

        @Test func `the README's worker sends mail, and finishes its job on SIGTERM`() throws {
            let cluster = try Cluster.started(nodes: 1)
            try cluster.succeed(
                """
                wiber queue add mail
                wiber pub mail '{"to":"ada@example.com"}' --id welcome
                wiber pub mail '{"to":"ada"}' --id typo
                """
            )
            let output = cluster.folder.appending(path: "mailer.out")
            let mailer = try ChildProcess(
                [URL(filePath: program).deletingLastPathComponent().appending(path: "mailer").path],
                folder: cluster.folder,
                output: output,
                errors: output,
                environment: ["WIBER_SERVER": "nats://127.0.0.1:\(cluster.nodes[0].port)"]
            )
            defer { _ = try? mailer.end(SIGKILL) }
            try eventually("the second job is dead") {
                try cluster.succeed("wiber job info mail typo").contains("Invalid address: ada")
            }
            #expect(try mailer.end(SIGTERM) == .code(0))
            let status = try cluster.succeed("wiber job info mail welcome --output json")
            #expect(status.contains("Sent to ada@example.com"))
        }

        @Test func `the first Swift program prints and acknowledges, also after a restart`() throws
        {
            let cluster = try Cluster.started(nodes: 3)
            for run in 1...2 {
                let output = cluster.folder.appending(path: "worker-\(run).out")
                // Output to a file is not flushed after each line, as it is on a terminal.
                let worker = try ChildProcess(
                    ["stdbuf", "-oL", program],
                    folder: cluster.folder,
                    output: output,
                    errors: output,
                    environment: ["WIBER_SERVER": "nats://127.0.0.1:\(cluster.nodes[0].port)"]
                )
                defer { _ = try? worker.end(SIGKILL) }
                try eventually("the worker prints a line") {
                    try String(contentsOf: output, encoding: .utf8).hasSuffix("\n")
                }
                try #require(
                    try String(contentsOf: output, encoding: .utf8) == "Job \(run): hello\n"
                )
                try eventually("the consumer has the acknowledgement") {
                    let info = try cluster.succeed("wiber consumer info jobs worker --output json")
                    return info.contains(/"num_ack_pending":\s*0/)
                }
            }
        }
    }
}
