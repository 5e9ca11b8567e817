import Testing
import WiberBase

/// A NATS client that takes and restores snapshots, whose payloads are binary.
final class SnapshotClient {
    struct Message {
        let subject: String
        let reply: String?
        let headers: String
        let payload: [UInt8]

        var text: String { String(decoding: payload, as: UTF8.self) }
    }

    private let harness: NodeHarness
    let connection: TestClient
    private var inbox: [Message] = []

    /// The subject on which snapshots arrive.
    var target: String { "_INBOX.\(connection.name).data" }

    init(_ harness: NodeHarness, at nodeIndex: Int, user: String? = nil) {
        self.harness = harness
        connection = harness.connect(to: nodeIndex)
        connection.rawInput = []
        let login = user.map { #","user":"\#($0)","pass":"pw""# } ?? ""
        send(#"CONNECT {"verbose":false,"headers":true,"no_responders":true\#(login)}"#)
        send("SUB _INBOX.\(connection.name).* 1")
        harness.run(for: .milliseconds(100))
    }

    func send(_ line: String) { harness.send(connection, Array((line + "\r\n").utf8)) }

    /// Returns the next message on a subject, or `nil` after a wait.
    func next(on subject: String, within span: Instant.Span = .seconds(5)) -> Message? {
        _ = harness.run(within: span) {
            parse()
            return inbox.contains { $0.subject == subject }
        }
        return inbox.firstIndex { $0.subject == subject }.map { inbox.remove(at: $0) }
    }

    /// Sends a request, and waits as long as the NATS CLI does.
    func request(_ subject: String, _ payload: some Collection<UInt8>) -> Message? {
        let reply = "_INBOX.\(connection.name).reply"
        let head = Array("PUB \(subject) \(reply) \(payload.count)\r\n".utf8)
        harness.send(connection, head + payload + [13, 10])
        return next(on: reply, within: .seconds(payload.isEmpty ? 60 : 5))
    }

    /// Requests a snapshot, and subscribes after the response; `options` each follow a comma.
    func beginSnapshot(_ stream: String, _ options: String = "") -> String {
        let json = #"{"deliver_subject":"\#(target)"\#(options)}"#
        let response = request("$JS.API.STREAM.SNAPSHOT.\(stream)", json.utf8)?.text ?? ""
        harness.run(for: .milliseconds(50))
        send("UNSUB 1\r\nSUB _INBOX.\(connection.name).reply 3\r\nSUB \(target) 2")
        return response
    }

    /// Receives and acknowledges the rest of a snapshot, and returns it with the final status.
    func readSnapshot() -> (bytes: [UInt8], status: String) {
        var bytes: [UInt8] = []
        while let message = next(on: target, within: .seconds(10)) {
            guard let reply = message.reply else {
                return (bytes, String(message.headers.dropFirst(9).prefix { !$0.isNewline }))
            }
            bytes += message.payload
            send("PUB \(reply) 0\r\n")
        }
        return (bytes, "none")
    }

    func snapshot(_ stream: String, _ options: String = "") -> [UInt8] {
        #expect(beginSnapshot(stream, options).contains(#""state""#))
        let (bytes, status) = readSnapshot()
        #expect(status == "204")
        return bytes
    }

    /// Requests a restore, and returns the subject for its chunks, or else the response.
    func beginRestore(_ stream: String, _ settings: String = "") -> String {
        let json = #"{"config":{"name":"\#(stream)"\#(settings)}}"#
        let response = request("$JS.API.STREAM.RESTORE.\(stream)", json.utf8)?.text ?? ""
        guard let field = response.firstRange(of: #""deliver_subject":""#) else { return response }
        return String(response[field.upperBound...].prefix { $0 != "\"" })
    }

    /// Sends chunks, and returns the first reply that is not empty.
    func upload(_ bytes: ArraySlice<UInt8>, to subject: String, isLast: Bool = true) -> String {
        let starts = stride(from: bytes.startIndex, to: bytes.endIndex, by: 64 << 10)
        for chunk in starts.map({ bytes[$0...].prefix(64 << 10) }) + (isLast ? [[]] : []) {
            guard let reply = request(subject, chunk) else { return "timeout" }
            if !reply.payload.isEmpty || !reply.headers.isEmpty {
                return reply.headers + reply.text
            }
        }
        return ""
    }

    func restore(_ bytes: [UInt8], as stream: String, _ settings: String = "") -> String {
        let subject = beginRestore(stream, settings)
        return subject.hasPrefix("$JS.") ? upload(bytes[...], to: subject) : subject
    }

    private func parse() {
        while let input = connection.rawInput, let end = input.firstIndex(of: 10) {
            let words = String(decoding: input[..<(end - 1)], as: UTF8.self).split(separator: " ")
            let sizeCount = words[0] == "MSG" ? 1 : words[0] == "HMSG" ? 2 : 0
            let sizes = words.suffix(sizeCount).compactMap { Int($0) }
            let stop = end + 1 + (sizes.last.map { $0 + 2 } ?? 0)
            guard input.count >= stop else { return }
            connection.rawInput = Array(input[stop...])
            if words[0] == "PING" { send("PONG") }
            guard sizeCount > 0 else { continue }
            let start = end + 1 + (sizeCount == 2 ? sizes[0] : 0)
            inbox.append(
                Message(
                    subject: String(words[1]),
                    reply: words.count - sizeCount == 4 ? String(words[3]) : nil,
                    headers: String(decoding: input[(end + 1)..<start], as: UTF8.self),
                    payload: Array(input[start..<(stop - 2)])
                )
            )
        }
    }
}
