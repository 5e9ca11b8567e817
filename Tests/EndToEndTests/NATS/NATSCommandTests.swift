import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("Commands over NATS")
    struct NATSCommandTests {
        /// Starts a subscribing command in the background, and waits until it has subscribed.
        private func start(
            _ arguments: [String],
            on cluster: Cluster,
            subject: String
        ) throws -> (process: ChildProcess, text: () throws -> String, errors: () throws -> String)
        {
            let node = cluster.nodes[0]
            let output = cluster.folder.appending(path: "\(arguments[0])-\(subject).out")
            let errors = output.appendingPathExtension("err")
            let process = try ChildProcess(
                [try Settings.binary()] + arguments + ["--server", url(node)],
                folder: cluster.folder,
                output: output,
                errors: errors
            )
            try awaitSubscription(to: subject, on: node)
            return (
                process, { try String(contentsOf: output, encoding: .utf8) },
                { try String(contentsOf: errors, encoding: .utf8) }
            )
        }

        private func awaitSubscription(to subject: String, on node: Node) throws {
            try eventually("it has subscribed") {
                try HTTP.get("/subsz?subs=1&test=\(subject)", port: node.httpPort).text
                    .contains("\"total\":1")
            }
        }

        /// The bytes that wait in the kernel for the client port of a node.
        private func unreadBytes(at node: Node) throws -> Int {
            // The kernel returns one page for each read, and Foundation stops at a short read.
            let file = try FileHandle(forReadingFrom: URL(filePath: "/proc/net/tcp"))
            var table = Data()
            while case let page = file.availableData, !page.isEmpty { table += page }
            let port = String(format: ":%04X", node.port)
            return String(decoding: table, as: UTF8.self).split(separator: "\n")
                .filter { $0.contains(port) }.map { $0.split(separator: " ") }
                .filter { $0[1].hasSuffix(port) }
                .compactMap { Int($0[4].suffix(8), radix: 16) }.reduce(0, +)
        }

        private func url(_ node: Node) -> String { "nats://127.0.0.1:\(node.port)" }

        @Test func `pub supports headers, a count and templates, for stored and core messages`()
            throws
        {
            let cluster = try Cluster.started(nodes: 1, topics: "  - name: orders\n")
            let node = cluster.nodes[0]
            let server = ["--server", url(node)]
            let subscriber = try start(
                ["sub", "orders.*", "--count", "3", "--output", "json"],
                on: cluster,
                subject: "orders.x"
            )
            let stored = try Command.wiber(
                ["pub", "orders.new", "order {{Count}} {{Nothing}}", "--templates", "--count", "2"]
                    + ["-H", "Region:EU", "--header", "Kind: test"] + server
            )
            let expected = (1...2).map { "Stored in topic orders with sequence \($0).\n" }.joined()
            #expect(stored.output == expected, "\(stored.output)\(stored.errors)")
            let core = try Command.wiber(["pub", "orders.x", "plain", "--core"] + server)
            #expect(core.output == "Published 1 message to orders.x.\n", "\(core.errors)")
            #expect(try subscriber.process.wait(within: .seconds(10)) == .code(0))
            let lines = try subscriber.text().split(separator: "\n")
            #expect(lines.count == 3)
            #expect(
                lines.first?.contains(#""data":"order 1 {{Nothing}}""#) == true
                    && lines.first?.contains(#""headers":{"Kind":["test"],"Region":["EU"]}"#)
                        == true
            )
            // A subscriber gets a core message before the topic has committed it.
            try eventually("the topic has the core message") {
                try node.topic("orders").messages == 3
            }
            let plain = try Command.wiber(["pub", "orders", "{{Count}}", "--count", "2"] + server)
            #expect(plain.isSuccess, "\(plain.errors)")
            let last = try node.client().history("orders", from: 5).messages.first
            #expect(last?.data == "{{Count}}", "templates are expanded only with --templates")
        }

        @Test func `pub adds no ID, and reports an unknown outcome when its node dies`() throws {
            let cluster = try Cluster.started(nodes: 1, topics: "  - name: orders\n")
            let node = cluster.nodes[0]
            let (input, log) = (
                cluster.folder.appending(path: "in"), cluster.folder.appending(path: "pub.out")
            )
            try #require(mkfifo(input.path, 0o600) == 0)
            let lines = try FileHandle(forUpdating: input)
            let pub = try ChildProcess(
                [try Settings.binary(), "pub", "orders", "-H", "A:b", "--server", url(node)],
                folder: cluster.folder,
                input: input,
                output: log,
                errors: log
            )
            func printed() throws -> String { try String(contentsOf: log, encoding: .utf8) }
            try lines.write(contentsOf: Data("one\n".utf8))
            try eventually("the first line is stored") { try printed().contains("sequence 1.") }
            #expect(try !node.run("history orders").output.contains("Nats-Msg-Id"))
            try node.freeze()
            try lines.write(contentsOf: Data("two\n".utf8))
            try eventually("the second line waits in the node's socket") {
                try unreadBytes(at: node) > "PING\r\n".utf8.count
            }
            try node.kill()
            #expect(try pub.wait(within: .seconds(10)) == .code(1))
            #expect(try printed().contains("The message may have been stored"))
        }

        @Test func `req is answered by reply, with echo, templates and headers`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let server = ["--server", url(cluster.nodes[0])]
            let echo = try start(
                ["reply", "echo", "--echo", "--count", "2"],
                on: cluster,
                subject: "echo"
            )
            let answers = try Command.wiber(
                ["req", "echo", "hello {{Count}}", "--templates", "--count", "2", "-H", "A:b"]
                    + server
            )
            #expect(answers.isSuccess, "\(answers.errors)")
            #expect(answers.output.contains("A: b\n\nhello 1\n"), "\(answers.output)")
            #expect(answers.output.contains("hello 2\n"))
            #expect(try echo.process.wait(within: .seconds(10)) == .code(0))

            let twice = try start(
                ["reply", "price", "{{Request}}{{Request}}", "--templates", "--count", "1"],
                on: cluster,
                subject: "price"
            )
            let answer = try Command.wiber(
                ["req", "price", "--output", "json"] + server,
                input: "4"
            )
            #expect(answer.output.contains(#""data":"44""#), "\(answer.output)\(answer.errors)")
            #expect(try twice.process.wait(within: .seconds(10)) == .code(0))

            let nobody = try Command.wiber(["req", "nobody", "x"] + server)
            #expect(!nobody.isSuccess && nobody.errors.contains("No responders for 'nobody'"))
        }

        @Test func `sub and reply survive the loss of their node, and say so`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            let server = ["--server", url(node)]
            let sub = try start(["sub", "a.b", "--count", "1"], on: cluster, subject: "a.b")
            let reply = try start(["reply", "c", "yes", "--count", "1"], on: cluster, subject: "c")
            try node.kill()
            try node.startAndWait()
            for subject in ["a.b", "c"] { try awaitSubscription(to: subject, on: node) }
            #expect(try Command.wiber(["pub", "a.b", "later", "--core"] + server).isSuccess)
            #expect(try Command.wiber(["req", "c", "", "--raw"] + server).output == "yes\n")
            for command in [sub, reply] {
                #expect(try command.process.wait(within: .seconds(10)) == .code(0))
                let errors = try command.errors()
                #expect(errors.contains("Lost the connection to 127.0.0.1:\(node.port)."))
                #expect(errors.contains("Reconnected to 127.0.0.1:\(node.port)."))
            }
            #expect(try sub.text() == "[#1] a.b\nlater\n")
        }

        @Test func `sub reports what a full pipe made it drop, and ends when the pipe closes`()
            throws
        {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            let path = cluster.folder.appending(path: "sub-big.a.out").path
            try #require(mkfifo(path, 0o600) == 0)
            let pipe = FileHandle(
                fileDescriptor: open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC),
                closeOnDealloc: true
            )
            let sub = try start(["sub", "big.a", "--raw"], on: cluster, subject: "big.a")
            let publish = ["pub", "big.a", "--core", "--file", "-", "--server", url(node)]
            let megabyte = String(repeating: "x", count: 1 << 20)
            // The subscription holds 64 MiB. Each round stays below the server's own limit.
            for _ in 0..<3 {
                #expect(try Command.wiber(publish + ["--count", "28"], input: megabyte).isSuccess)
                try eventually("the command reads on although its output is blocked") {
                    try !HTTP.get("/connz", port: node.httpPort).text.contains(
                        /"pending_bytes":[1-9]/
                    )
                }
            }
            var chunk = [UInt8](repeating: 0, count: 1 << 16)
            try eventually("the drops are reported") {
                var input = pollfd(fd: pipe.fileDescriptor, events: Int16(POLLIN), revents: 0)
                while poll(&input, 1, 100) > 0, read(input.fd, &chunk, chunk.count) > 0 {}
                return try sub.errors().contains("wiber: Dropped messages")
            }
            try pipe.close()
            #expect(try Command.wiber(publish, input: "last").isSuccess)
            #expect(try sub.process.wait(within: .seconds(10)) == .signal(SIGPIPE))
        }

        @Test func `reply skips a request that it cannot answer, and req reports the silence`()
            throws
        {
            let cluster = try Cluster.started(nodes: 1)
            let request = ["req", "twice", "--raw", "--server", url(cluster.nodes[0])]
            let reply = try start(
                [
                    "reply", "twice", "{{Request}}{{Request}}", "--templates", "--count", "2",
                    "--json",
                ],
                on: cluster,
                subject: "twice"
            )
            let large = String(repeating: "x", count: 600_000)
            let silent = try Command.wiber(request + ["--timeout", "100ms"], input: large)
            #expect(silent.errors.contains("Received 0 of 1 replies from 'twice'"))
            #expect(try Command.wiber(request, input: "a").output == "aa\n")
            #expect(try reply.process.wait(within: .seconds(10)) == .code(0))
            #expect(try reply.errors().contains("Cannot reply to request 1."))
        }

        @Test func `sub joins a queue group, and invalid options are refused`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let server = ["--server", url(cluster.nodes[0])]
            let member = try start(
                ["sub", "jobs", "--queue", "workers", "--count", "2"],
                on: cluster,
                subject: "jobs"
            )
            let published = try Command.wiber(
                ["pub", "jobs", "job {{Count}}", "--templates", "--core", "--count", "2"] + server
            )
            #expect(published.isSuccess, "\(published.errors)")
            #expect(try member.process.wait(within: .seconds(10)) == .code(0))
            #expect(try member.text() == "[#1] jobs\njob 1\n[#2] jobs\njob 2\n")
            for (arguments, words) in [
                (["pub", "a", "x", "-H", "no colon"], "no colon"),
                (["pub", "a", "x", "--reply", "r"], "--reply requires --core"),
                (["pub", "a", "--count", "2"], "--count requires a payload"),
                (["pub", "a.*", "x"], "without wildcards"),
                (["sub", "a", "--core", "--from", "1"], "only live messages"),
                (["reply", "a", "x", "--echo"], "not both"),
                (["req", "a", "x", "--timeout", "5"], "--timeout"),
            ] {
                let command = try Command.wiber(arguments + server)
                #expect(!command.isSuccess)
                #expect(command.errors.contains(words), "\(arguments): \(command.errors)")
            }
        }
    }
}
