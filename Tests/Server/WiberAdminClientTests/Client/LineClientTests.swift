import Foundation
import Glibc
import Testing
import WiberBase
import WiberManagementAPI

@testable import WiberAdminClient
@testable import WiberNodeClient

@Suite("The text protocol client")
struct LineClientTests {
    @Test(arguments: [
        ("nats://127.0.0.1:4222", "127.0.0.1", 4_222), ("localhost", "localhost", 4_222),
        ("h:1", "h", 1), ("wiber://h:65535/", "h", 65_535), ("[::1]:9101", "::1", 9_101),
        (" nats://h ", "h", 4_222),
    ])
    func `an address has a host and an optional port`(text: String, host: String, port: Int) throws
    {
        #expect(try ServerAddress.list(text) == [ServerAddress(host: host, port: port)])
    }

    @Test(arguments: [
        "", ",", "nats://", ":4222", "h:", "h:0", "h:65536", "h:-1", "h:x", "a b", "h:1:2",
        "[::1]x",
        "http://h", "nats://user@",
    ])
    func `an invalid address is refused`(text: String) {
        #expect(throws: ClientError.self) { try ServerAddress.list(text) }
    }

    @Test func `several servers are tried in order`() throws {
        let (socket, port) = try FakeServer.listen()
        close(socket)  // The port now refuses connections.
        let server = try FakeServer { _, _ in .lines(["PONG"]) }
        let client = try LineClient(servers: "127.0.0.1:\(port),\(server.address)")
        #expect(try client.request("PING") == "PONG")
        #expect(client.info.serverName == "n1")
        #expect(ManagementClient(info: client.info, servers: client.servers).httpAddress.port == 1)
    }

    @Test func `the error for an unreachable server has its address and a remedy`() throws {
        let (socket, port) = try FakeServer.listen()
        close(socket)
        let error = #expect(throws: ClientError.self) {
            try LineClient(servers: "127.0.0.1:\(port)")
        }
        let text = error?.description ?? ""
        #expect(text.contains("127.0.0.1:\(port)") && text.contains("cluster up"), "\(text)")
    }

    @Test func `a reply may follow messages, and an error is thrown`() throws {
        let server = try FakeServer { line, _ in
            switch line {
            case "STATS":
                .lines([
                    "MSG t 1 2026-01-01T00:00:00.000000000Z x", "INFO {\"topic_deleted\":\"t\"}",
                    "OK {}",
                ])
            case "UNSUB t": .lines(["OK"])
            case _: .lines(["ERR UNKNOWN_COMMAND what"])
            }
        }
        let client = try LineClient(servers: server.address)
        #expect(try client.request("STATS") == "{}")
        #expect(try client.request("UNSUB t") == "")
        let error = #expect(throws: ClientError.self) { try client.request("X") }
        #expect(error?.description == "what (UNKNOWN_COMMAND)")
        #expect(error?.failure.code == .unknownCommand)
        #expect(server.lines == ["STATS", "UNSUB t", "X"])
    }

    @Test func `lines survive the compaction and the growth of the buffer`() throws {
        let lines = [1, 200_000, 200_000, 0, 3_000_000, 7].enumerated().map { index, length in
            String(repeating: "\(index)", count: length)
        }
        let server = try FakeServer { _, _ in .lines(lines) }
        let client = try LineClient(servers: server.address)
        try client.send("PING")
        let isIntact = try lines.allSatisfy { try client.connection.line() == $0 }
        #expect(isIntact)
    }

    @Test func `a first line other than INFO is refused`() throws {
        let server = try FakeServer(handshake: "HTTP/1.1 400 Bad Request") { _, _ in .close([]) }
        #expect(throws: ClientError.self) { try LineClient(servers: server.address) }
    }

    @Test func `a closed connection is reported`() throws {
        let server = try FakeServer { _, _ in .close(["OK unfinish"]) }
        let client = try LineClient(servers: server.address)
        #expect(try client.request("PUB t x") == "unfinish")
        #expect(throws: ClientError.self) { try client.reply() }
        #expect(throws: ClientError.self) { try client.connection.receive(within: 0) }
    }
}

@Suite("MSG lines")
struct MessageLineTests {
    @Test func `a line has a topic, a sequence, a time and text`() throws {
        let line = try #require(MessageLine("MSG t 7 2026-01-01T00:00:00.000000000Z a  b "))
        #expect(line.topic == "t")
        #expect(line.sequence == 7)
        #expect(line.time == "2026-01-01T00:00:00.000000000Z")
        #expect(line.text == "a  b ")
        #expect(line.report.data == "a  b ")
    }

    @Test(arguments: ["", "OK 1", "MSG", "MSG t 1", "MSG t x time text", "MSG t -1 time text"])
    func `other lines are not messages`(line: String) {
        #expect(MessageLine(line) == nil)
    }

    @Test(arguments: [
        ("plain", Array("plain".utf8)), (#"a\nb\r\\n"#, Array("a\nb\r\\n".utf8)),
        (#"\xff\x00z"#, [0xff, 0, 0x7a]), (#"\xfg"#, Array(#"\xfg"#.utf8)),
        (#"\x1"#, Array(#"\x1"#.utf8)), (#"\q\"#, Array(#"\q\"#.utf8)), ("", []),
        ("\u{301}", [0xcc, 0x81]),
    ])
    func `escapes are decoded, and invalid ones are kept`(text: String, bytes: [UInt8]) throws {
        let line = try #require(MessageLine("MSG t 1 time \(text)"))
        #expect(line.bytes == bytes)
    }

    @Test func `a payload that is not UTF-8 is shown as base64`() throws {
        let line = try #require(MessageLine(#"MSG t 1 time \xff"#))
        #expect(line.report.data == nil)
        #expect(line.report.dataBase64 == "/w==")
    }
}
