import Foundation
import Testing
import WiberBench

@testable import WiberNodeClient

@Suite("Publishing many messages")
struct BulkPublisherTests {
    /// Publishes `input` through a pipe.
    private func publish(
        _ input: String,
        to server: FakeServer,
        window: Int = 4
    ) throws -> (stored: Int, lastSequence: UInt64) {
        let pipe = Pipe()
        Thread.detachNewThread {
            try? pipe.fileHandleForWriting.write(contentsOf: Data(input.utf8))
            try? pipe.fileHandleForWriting.close()
        }
        let client = try TopicClient(servers: server.address)
        var publisher = BulkPublisher(
            client,
            topic: "t",
            window: window,
            input: pipe.fileHandleForReading.fileDescriptor
        )
        return try publisher.run()
    }

    @Test(arguments: [1, 2, 7, 100_000])
    func `each line becomes a message, with any window`(window: Int) throws {
        let server = try FakeServer { _, number in .lines(["OK \(number)"]) }
        let lines = (1...20_000).map { "line \($0)" }
        let result = try publish(lines.joined(separator: "\n"), to: server, window: window)
        #expect(result.stored == 20_000)
        #expect(result.lastSequence == 20_000)
        #expect(server.lines == lines.map { "PUB t \($0)" })
    }

    @Test func `empty lines and carriage returns are dropped`() throws {
        let server = try FakeServer { _, number in .lines(["OK \(number)"]) }
        let result = try publish("a\r\n\r\n\n  b\nc", to: server)
        #expect(result.stored == 3)
        #expect(server.lines == ["PUB t a", "PUB t   b", "PUB t c"])
    }

    @Test func `empty input publishes nothing`() throws {
        let server = try FakeServer { _, number in .lines(["OK \(number)"]) }
        #expect(try publish("", to: server).stored == 0)
        #expect(server.lines.isEmpty)
    }

    @Test func `a line is sent before the next one arrives`() throws {
        let pipe = Pipe()
        // The second line is written by the server's answer to the first.
        let server = try FakeServer { _, number in
            let more = number == 1 ? "second\n" : ""
            try? pipe.fileHandleForWriting.write(contentsOf: Data(more.utf8))
            if number == 2 { try? pipe.fileHandleForWriting.close() }
            return .lines(["OK \(number)"])
        }
        try pipe.fileHandleForWriting.write(contentsOf: Data("first\n".utf8))
        let client = try TopicClient(servers: server.address)
        var publisher = BulkPublisher(
            client,
            topic: "t",
            window: 1_000,
            input: pipe.fileHandleForReading.fileDescriptor
        )
        #expect(try publisher.run().stored == 2)
    }

    @Test func `a refusal stops publishing, and reports its line and the stored count`() throws {
        let server = try FakeServer { _, number in
            .lines([number == 3 ? "ERR NO_LEADER wait" : "OK \(number)"])
        }
        let lines = (1...1_000).map(String.init).joined(separator: "\n")
        let error = #expect(throws: ClientError.self) { try publish(lines, to: server, window: 5) }
        guard case .partly(let stored, 1, 0, let cause) = error else {
            Issue.record("\(String(describing: error))")
            return
        }
        #expect(cause == "Message 3 was refused: wait (NO_LEADER)")
        #expect(stored >= 2 && stored < 20)
        #expect(server.lines.count == stored + 1)
    }

    @Test func `a lost connection leaves the outcome of messages unknown`() throws {
        let server = try FakeServer { _, number in
            number < 3 ? .lines(["OK \(number)"]) : .close([])
        }
        let error = #expect(throws: ClientError.self) {
            try publish("1\n2\n3\n4\n", to: server, window: 1)
        }
        guard case .partly(2, 0, 1, let cause) = error else {
            Issue.record("\(String(describing: error))")
            return
        }
        #expect(cause.contains("closed"))
        #expect(error?.description.contains("wiber history") == true)
    }

    @Test func `a line over the limit is not sent`() throws {
        let server = try FakeServer { _, number in .lines(["OK \(number)"]) }
        let long = String(repeating: "x", count: BulkPublisher.lineLengthMax + 100_000)
        let error = #expect(throws: ClientError.self) { try publish("a\n" + long, to: server) }
        #expect(error?.description.contains("longer than 1 MiB") == true)
        #expect(error?.description.contains("Messages stored: 1.") == true)
        #expect(server.lines == ["PUB t a"])
    }

    @Test func `a benchmark run records every acknowledgement and its latency`() throws {
        let server = try FakeServer { _, number in .lines(["OK \(number)"]) }
        let client = try LineClient(servers: server.address)
        let request = Array("PUB t x\r\n".utf8)
        var run = Benchmark(client, request: request, messages: 5_000, window: 100)
        #expect(try run.run { _ in } > 0)
        #expect(run.pipeline.stored == 5_000)
        #expect(run.latencies.count == 5_000)
        #expect(run.pipeline.lastSequence == 5_000)
    }
}
