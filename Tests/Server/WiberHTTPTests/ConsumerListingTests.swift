import Synchronization
import Testing
import WiberBase
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberMonitoring
import WiberShardContext

@testable import WiberHTTP

@Suite("Listing the consumers of many topics")
struct ConsumerListingTests {
    /// Answers `CONSUMER.LIST` for topics with five consumers each, in pages of two.
    private final class Leaders: Sendable {
        let subjects = Mutex<[String]>([])
        let inFlight = Mutex((now: 0, most: 0))

        func answer(_ subject: String, _ payload: [UInt8]) async -> AdminOutcome {
            subjects.withLock { $0.append(subject) }
            inFlight.withLock { $0 = ($0.now + 1, max($0.most, $0.now + 1)) }
            defer { inFlight.withLock { $0.now -= 1 } }
            for _ in 0..<10 { await Task.yield() }
            let topic = subject.split(separator: ".").last ?? ""
            let errors: [Substring: APIError] = ["gone": .streamNotFound, "slow": .unavailable]
            if let error = errors[topic] { return .message(APIResponse.failure(nil, error)) }
            let offset = Int(JSONObject(payload)?.number("offset") ?? 0)
            let page = (0..<5).dropFirst(offset).prefix(2).map { #""\#(topic)\#($0)""# }
            let json = #"{"total":5,"consumers":[\#(page.joined(separator: ","))]}"#
            return .message(Array(json.utf8))
        }
    }

    private let leaders = Leaders()

    private func list(
        _ topics: [String],
        offset: String? = nil,
        limit: String? = nil,
        timeMax: Duration = .seconds(600),
        bytesMax: Int = .max
    ) async throws -> String {
        let api = JetStreamCalls(timeMax: timeMax, bytesMax: bytesMax, send: leaders.answer)
        let counts = topics.map {
            ConsumerCount(topic: ByteString($0), consumers: 5, hasLeader: $0 != "down")
        }
        let json = try await ConsumerListing(offset: offset, limit: limit).page(of: counts, api)
            .json
        return String(decoding: json, as: UTF8.self)
    }

    @Test func `a page spans topics and replies, and asks no other topic`() async throws {
        let json = try await list(["a", "b", "c", "d"], offset: "7", limit: "4")
        #expect(json == #"{"consumers":["b2","b3","b4","c0"],"total":20,"unavailable":[]}"#)
        let asked = leaders.subjects.withLock { $0.sorted() }
        #expect(asked == ["CONSUMER.LIST.b", "CONSUMER.LIST.b", "CONSUMER.LIST.c"])
    }

    @Test func `a topic without an answer is named, and a deleted one is skipped`() async throws {
        let json = try await list(["down", "gone", "slow", "z"], limit: "16")
        #expect(json == #"{"consumers":["z0"],"total":20,"unavailable":["down","slow"]}"#)
        #expect(leaders.subjects.withLock { !$0.contains("CONSUMER.LIST.down") })
    }

    @Test func `few requests are in flight, and the order is kept`() async throws {
        let topics = (100..<200).map { "t\($0)" }
        let json = try await list(topics, limit: "1024")
        let expected = topics.flatMap { topic in (0..<5).map { #""\#(topic)\#($0)""# } }
        #expect(json.contains(expected.joined(separator: ",")))
        #expect(leaders.inFlight.withLock { $0.most } <= JetStreamCalls.requestsMax)
    }

    @Test func `a listing stops when its time or its memory is used up`() async throws {
        let expected = #"{"consumers":[],"total":5,"unavailable":["a"]}"#
        #expect(try await list(["a"], timeMax: .zero) == expected)
        #expect(leaders.subjects.withLock { $0.isEmpty })
        #expect(try await list(["a"], bytesMax: 8) == expected)
        #expect(leaders.subjects.withLock { $0.count } == 1)
    }

    @Test func `a listing beyond the limit is refused`() async throws {
        // Each request starts another listing before it answers, so that all run at once.
        let api = Mutex<JetStreamCalls?>(nil)
        let depth = Atomic(0)
        let calls = JetStreamCalls { _, _ in
            depth.add(1, ordering: .relaxed)
            _ = try await api.withLock { $0 }?.streams()
            return .message(Array("{}".utf8))
        }
        api.withLock { $0 = calls }
        defer { api.withLock { $0 = nil } }
        let failure = await #expect(throws: APIFailure.self) { try await calls.streams() }
        #expect(failure?.code == .overloaded)
        let started = depth.load(ordering: .relaxed)
        #expect(started == JetStreamCalls.listingsMax)
    }
}
