import Foundation
import Synchronization
import Testing
import WiberClient

extension Hostile {
    @Suite("JetStream")
    struct HostileJetStreamTests {
        private static let numbers = [
            "0", "-1", "1", "9223372036854775807", "9223372036854775808", "18446744073709551615",
            "18446744073709551616", "-170141183460469231731687303715884105728", "1e308", "1e999",
            "1e-999", "0.5", "null", "[]", String(repeating: "9", count: 400),
        ]
        private static let times = [
            "0000-00-00T00:00:00Z", "9999-99-99T99:99:99+99:99", "-9999-01-01T00:00:00Z", "", ".",
            "9223372036854775807-01-01T00:00:00Z", "2026-01-01T9223372036854775807:00:00Z",
            "2026-01-01T00:00:00+9223372036854775807:00", "2026-9223372036854775807-01T00:00:00Z",
            "99999999999999999999999-01-01T00:00:00Z", "2026-01-01T00:00:00.1\u{301}Z",
            "999999999-01-01T00:00:00Z", "2026-01-01T00:00:00+", "2026-01-01T00:00:00GMT+",
        ]

        /// Replaces each run of digits, except in times.
        private static func replacingNumbers(in text: String, with number: () -> String?) -> String
        {
            let parts = text.components(separatedBy: FakeJetStream.time).map { part in
                var (result, rest) = ("", part[...])
                while let start = rest.firstIndex(where: \.isNumber) {
                    let digits = rest[start...].prefix(while: \.isNumber)
                    result += rest[..<start] + (number() ?? String(digits))
                    rest = rest[digits.endIndex...]
                }
                return result + rest
            }
            return parts.joined(separator: FakeJetStream.time)
        }

        /// Runs a session, which must end by itself and throw only the library's errors.
        private static func survive(
            distort: @escaping @Sendable ([UInt8]) -> [UInt8] = { $0 },
            edit: @escaping @Sendable (String) -> String
        ) async throws {
            try await FakeServer.run(distort: distort) { request, peer in
                FakeJetStream.answer(request, peer, edit: edit)
            } body: { server in
                do {
                    let client = try await server.connect { options in
                        (options.timeout, options.connectTimeout) = (.seconds(1), .seconds(1))
                        options.keepsCausalOrder = true
                    }
                    _ = try await FakeJetStream.session(client, timeout: .seconds(1))
                    try await client.close()
                } catch is WiberError {}
            }
        }

        private static func concurrently<Case: Sendable>(
            _ cases: some Sequence<Case>,
            _ body: @escaping @Sendable (Case) async throws -> Void
        ) async {
            await withTaskGroup { group in
                for value in cases {
                    group.addTask {
                        do { try await body(value) } catch { Issue.record(error, "With \(value)") }
                    }
                }
            }
        }

        @Test func `the session that the other tests distort is valid`() async throws {
            try await FakeServer.run {
                FakeJetStream.answer($0, $1)
            } body: { server in
                let errors = try await FakeJetStream.session(
                    server.connect(),
                    timeout: .seconds(30)
                )
                #expect(errors.map(\.code) == [.topicNotFound])
            }
        }

        @Test func `extreme numbers and times end in a result or an error`() async {
            async let numbers: Void = Self.concurrently(Self.numbers) { number in
                try await Self.survive { Self.replacingNumbers(in: $0) { number } }
            }
            await Self.concurrently(Self.times) { time in
                try await Self.survive { $0.replacing(FakeJetStream.time, with: time) }
            }
            await numbers
        }

        @Test func `a mutated session ends in results or errors`() async {
            await Self.concurrently(UInt64(1)...40) { seed in
                let random = SeededNumbers(seed)
                try await Self.survive { bytes in
                    guard random.below(16) == 0 else { return bytes }
                    var bytes = bytes
                    let place = random.below(bytes.count)
                    switch random.below(4) {
                    case 0: bytes[place] ^= 1 << random.below(8)
                    case 1: bytes[place] = UInt8(random.below(256))
                    case 2: bytes.removeSubrange(place...)
                    case _: bytes += bytes[(random.below(2) * place)...]
                    }
                    return bytes
                } edit: { text in
                    Self.replacingNumbers(in: text) {
                        random.below(8) == 0 ? Self.numbers[random.below(Self.numbers.count)] : nil
                    }
                }
            }
        }

        @Test(arguments: [(100_000, 1), (400, 1), (1, 600_000), (1, 9_000_000)])
        func `deep or huge JSON is refused`(depth: Int, width: Int) async throws {
            let values = String(repeating: "0,", count: width) + "0"
            let nested =
                String(repeating: "[", count: depth) + values + String(repeating: "]", count: depth)
            try await FakeServer.run {
                $1.reply(to: $0, "{\"a\":\(nested)}")
            } body: { server in
                let topic = try await server.connect().jetStream.topic("jobs")
                await expectError(.protocolViolation) { try await topic.info().messages }
            }
        }

        @Test func `a request is repeated while its topic is offline`() async throws {
            let attempts = Counter()
            let offline =
                #"{"error":{"code":500,"err_code":10118,"description":"stream is offline"}}"#
            try await FakeServer.run { request, peer in
                guard request.subject.hasPrefix("$JS.API.") else { return }
                peer.reply(to: request, attempts.next() == 1 ? offline : FakeJetStream.topic)
            } body: { server in
                let info = try await server.connect().jetStream.topic("jobs").info()
                #expect(info.messages == 2)
            }
        }

        @Test func `a server without JetStream is reported at once`() async throws {
            try await FakeServer.run {
                $0.send("INFO {\"headers\":true}\r\n")
            } script: {
                $1.reply(to: $0, status: "503")
            } body: { server in
                let jetStream = try await server.connect().jetStream
                await expectError(.unsupported) { try await jetStream.topics() }
                await expectError(.unsupported) { try await jetStream.publish("jobs") }
            }
        }

        @Test func `a list with endless pages times out`() async throws {
            let page = #"{"total":18446744073709551615,"streams":[{}]}"#
            try await FakeServer.run {
                $1.reply(to: $0, page)
            } body: { server in
                let jetStream = JetStream(try await server.connect(), timeout: .milliseconds(200))
                await expectError(.timeout) { try await jetStream.topics().count }
            }
        }

        @Test(arguments: [
            ("408 Request Timeout", 900_000_000), ("404 No Messages", 1), ("503", 900_000_000),
            ("409 Leadership Change", 900_000_000), ("423 Nats-Pin-Id mismatch", 900_000_000),
        ])
        func `pull requests that end at once are spaced out`(
            status: String,
            expiry: Int
        ) async throws {
            let pulls = Counter()
            try await FakeServer.run { request, peer in
                guard request.isPull else {
                    return FakeJetStream.answer(request, peer) {
                        $0.replacing("900000000", with: "\(expiry)")
                    }
                }
                pulls.next()
                peer.reply(to: request, status: status)
            } body: { server in
                let consumer = try await server.connect().jetStream.topic("jobs").consumer("worker")
                let start = ContinuousClock.now
                let worker = Task { try await consumer.messages().all() }
                defer { worker.cancel() }
                try await eventually("Four requests") { pulls.value >= 4 }
                #expect(.now - start >= .milliseconds(175))
            }
        }

        @Test func `a fetch ends although each reply asks for another request`() async throws {
            try await FakeServer.run { request, peer in
                guard request.isPull else { return FakeJetStream.answer(request, peer) }
                peer.send(peer.frame(to: request, replyTo: "$JS.ACK.jobs.worker.1.1.1.1.1"))
                peer.reply(to: request, status: "409 Message Size Exceeds MaxBytes")
            } body: { server in
                let consumer = try await server.connect().jetStream.topic("jobs").consumer("worker")
                let messages = try await consumer.fetch(.max, within: .zero)
                #expect(!messages.isEmpty)
            }
        }

        @Test func `floods of useless replies delay no deadline`() async throws {
            for name in ["single", "windowed", "pull"] {
                try await FakeServer.run { request, peer in
                    guard request.isPull || request.subject == "jobs" else {
                        return FakeJetStream.answer(request, peer)
                    }
                    peer.stopReading()
                    peer.flood(peer.frame(to: request, "{}", status: "100 Idle Heartbeat"))
                } body: { server in
                    let client = try await server.connect()
                    let consumer = try await client.jetStream.topic("jobs").consumer("worker")
                    let hasty = JetStream(client, timeout: .milliseconds(200))
                    let error = await #expect(throws: WiberError.self) {
                        switch name {
                        case "single": try await hasty.publish("jobs")
                        case "windowed":
                            _ = try await hasty.withPublisher { try await $0.publish("jobs") }
                        case _: _ = try await consumer.next(within: .milliseconds(200))
                        }
                    }
                    #expect(error?.code != .cancelled && error?.mayBeStored == (name != "pull"))
                }
            }
        }

        @Test func `a refusal after a lost acknowledgement may still be stored`() async throws {
            let attempts = Counter()
            try await FakeServer.run { request, peer in
                guard request.subject == "jobs" else { return }
                guard attempts.next() % 2 == 0 else { return peer.close() }
                peer.reply(to: request, #"{"error":{"code":400,"err_code":10071}}"#)
            } body: { server in
                let jetStream = try await server.connect().jetStream
                await expectError(.conflict, mayBeStored: true) {
                    try await jetStream.publish("jobs")
                }
                await expectError(.conflict, mayBeStored: true) {
                    try await jetStream.withPublisher { try await $0.publish("jobs") }
                }
                await expectError(.disconnected, mayBeStored: true) {
                    try await jetStream.publish("jobs", options: .init(retries: false))
                }
                #expect(attempts.value == 5)
            }
        }

        @Test func `an ordered read replaces a consumer that is placed on a dead node`()
            async throws
        {
            let first = Mutex<String?>(nil)
            try await FakeServer.run { request, peer in
                let isDead = first.withLock { first in
                    if request.subject.contains("CONSUMER.CREATE") {
                        first = first ?? request.subject
                    }
                    return first == request.subject
                }
                if !isDead { FakeJetStream.answer(request, peer) }
            } body: { server in
                let topic = try await server.connect().jetStream.topic("jobs")
                #expect(try await topic.ordered(follows: false).all().map(\.sequence) == [1, 2])
            }
        }
    }
}

/// A linear congruential generator, so that a seed selects the same mutations in every run.
private final class SeededNumbers: Sendable {
    private let state: Mutex<UInt64>

    init(_ seed: UInt64) { state = Mutex(seed) }

    func below(_ limit: Int) -> Int {
        state.withLock { state in
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % limit
        }
    }
}
