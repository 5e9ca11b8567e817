import HTTPTypes
import WiberAdminClient
import WiberBase
import WiberFrontend
import WiberJSON

/// A request for `/jsz`, nats-server's page about the streams and consumers of one server.
struct JetStreamPage {
    /// The name that nats-server gives its default account.
    private static let account = "$G"

    private let showsAccount: Bool
    private let showsStreams: Bool
    private let showsConsumers: Bool
    private let showsSettings: Bool

    /// Reads the query parameters, and ignores unknown ones.
    init(_ parameters: [(name: String, value: String)]) throws(JetStreamFailure) {
        func flag(_ name: String) throws(JetStreamFailure) -> Bool {
            switch parameters.first(where: { $0.name == name })?.value.lowercased() ?? "" {
            case "1", "t", "true": return true
            case "0", "f", "false", "": return false
            default:
                let text = "Error decoding boolean for '\(name)': use true or false."
                throw JetStreamFailure(.badRequest, text)
            }
        }
        let wanted = parameters.first { $0.name == "acc" }?.value ?? ""
        showsSettings = try flag("config")
        showsConsumers = try flag("consumers")
        showsStreams = try flag("streams") || showsConsumers
        let showsAll = try flag("accounts") || showsStreams
        showsAccount = wanted.isEmpty ? showsAll : wanted == Self.account
    }

    func json(_ summary: JetStreamSummary, _ api: JetStreamCalls) async throws -> [UInt8] {
        let showsAccount = showsAccount && summary.isEnabled
        let streams = showsAccount && showsStreams ? try await streams(summary, api) : []
        var json = JSONWriter()
        json.object { json in
            summary.write(into: &json)
            guard showsAccount else { return }
            json.array("account_details", [Self.account]) { json, name in
                json.object { json in
                    json.field("name", name)
                    json.field("id", name)
                    summary.writeUsage(into: &json)
                    guard !streams.isEmpty else { return }
                    json.array("stream_detail", streams) { json, stream in
                        json.object { write(stream, into: &$0) }
                    }
                }
            }
        }
        return json.bytes
    }

    private struct Stream {
        let name: ByteString
        let info: EncodedObject
        /// `nil` if the leader did not answer.
        var consumers: [[UInt8]]? = []
    }

    private func streams(
        _ summary: JetStreamSummary,
        _ api: JetStreamCalls
    ) async throws -> [Stream] {
        let local = Dictionary(summary.topics.map { ($0.topic, $0) }) { $1 }
        var streams = try await api.streams().compactMap { info -> Stream? in
            guard let name = info.object("config")?.text("name").map({ ByteString($0) }),
                let topic = local[name]
            else { return nil }
            let needsConsumers = showsConsumers && topic.consumers > 0
            return Stream(name: name, info: info, consumers: needsConsumers ? nil : [])
        }
        let asked = streams.indices.filter {
            streams[$0].consumers == nil && local[streams[$0].name]?.hasLeader == true
        }
        let slices = asked.map { JetStreamCalls.Slice(topic: streams[$0].name) }
        for (index, consumers) in zip(asked, try await api.consumers(in: slices, explains: false)) {
            streams[index].consumers = consumers
        }
        return streams
    }

    private func write(_ stream: Stream, into json: inout JSONWriter) {
        json.field("name", stream.name)
        let names =
            ["created", "cluster", "state", "mirror", "sources"] + (showsSettings ? ["config"] : [])
        Self.copy(stream.info, into: &json, where: names.contains)
        guard let consumers = stream.consumers else {
            return json.field("wiber_consumers_unavailable", true)
        }
        guard !consumers.isEmpty else { return }
        json.array("consumer_detail", consumers) { json, consumer in
            guard !showsSettings, let info = EncodedObject(consumer) else {
                return json.rawValue(consumer)
            }
            json.object { json in Self.copy(info, into: &json) { $0 != "config" } }
        }
    }

    private static func copy(
        _ object: EncodedObject,
        into json: inout JSONWriter,
        where isWanted: (String) -> Bool
    ) {
        for (name, value) in object.fields where isWanted(name) {
            json.key(name)
            json.rawValue(value)
        }
    }
}
