import ArgumentParser
import Foundation
import Testing
import WiberBase
import WiberConsumer
import WiberJSON
import WiberJetStream

@testable import WiberCLI
@testable import WiberConfig

/// Takes each row of `ConsumerSetting.all` through every interface, so a new row needs no new test.
@Suite("Consumer settings in commands, files and requests")
struct ConsumerSettingTests {
    private let topic = TopicConfiguration(name: "t", replicas: 3)

    /// Returns a value that is not the setting's default.
    private func example(of setting: ConsumerSetting) -> String {
        switch setting.kind {
        case .flag: "true"
        case .count, .limit, .inFlight: "2"
        case .size: "10MiB"
        case .duration: "1m30s"
        case .durations: "3d"
        case .time: "2026-01-01T00:00:00Z"
        case .percent: "10%"
        case .text, .subject, .subjects, .name, .names, .topic, .labels: "x"
        case .delays: "5s..1h"
        case .rate: "5/m"
        case .keySource: "subject:2"
        case .choice(let choices): choices[1].name
        }
    }

    /// Returns the example of a setting, and the values that it needs in others.
    private func values(for setting: ConsumerSetting) -> [String: String] {
        var values = [setting.name: example(of: setting)]
        for condition in setting.conditions where condition.values != [""] {
            values[condition.name] =
                condition.values?[0] ?? ConsumerSetting.named[condition.name].map(example)
        }
        if values["priority_policy"] != nil { values["priority_groups"] = "x" }
        if values["flow_control"] != nil { values["idle_heartbeat"] = "5s" }
        return values
    }

    private func declared(_ lines: [String]) throws -> DeclaredConsumer {
        let fields = (["name: c"] + lines).joined(separator: ", ")
        let file = "topics: [{ name: t, replicas: 3, consumers: [{ \(fields) }] }]"
        return try #require(
            Declaration(Data(file.utf8), path: "file").entries.first?.consumers.first
        )
    }

    private func stored(_ json: [UInt8]) throws -> ConsumerConfiguration {
        try #require(try ConsumerConfiguration.restored(from: json, name: "c", topic: topic))
    }

    private func requested(_ body: [UInt8]) throws -> ConsumerConfiguration {
        let changes = try ConsumerChanges(#require(JSONObject(body)), passing: [], now: nil)
        return try stored(changes.creating("c").bytes)
    }

    @Test(arguments: ConsumerSetting.all.filter { $0.kind != .labels }.map(\.name))
    func `a setting has one name and one syntax`(name: String) throws {
        let setting = try #require(ConsumerSetting.named[name])
        let values = values(for: setting)
        let expected = try requested(values.encodedJSON)
        let config = try #require(JSONObject(expected.snapshotJSON))
        #expect(setting.text(in: config) == example(of: setting))

        for option in setting.options {
            let arguments = values.map { key, text in
                let flag = key == name ? option : key.replacing("_", with: "-")
                return text == "true" ? "--\(flag)" : "--\(flag)=\(text)"
            }
            let options = try ConsumerOptions<ConsumerCommand.Create>.parse(arguments)
            #expect(try stored(options.changes().creating("c").bytes) == expected)
        }
        let file = try declared(values.map { "\($0): '\($1)'" })
        #expect(try stored(file.json) == expected)
        #expect(try stored(declared(file.settingLines).json) == expected)
    }

    @Test(arguments: ConsumerSetting.all.filter { $0.effect == nil }.map(\.name))
    func `a setting without an effect of a change is fixed`(name: String) throws {
        var values = values(for: try #require(ConsumerSetting.named[name]))
        let new = try requested(values.encodedJSON)
        values[name] = nil
        values["deliver_policy"] = nil
        #expect(try requested(values.encodedJSON).refusal(ofUpdateTo: new)?.code == 10_012)
    }

    @Test func `the forms of JetStream still work`() throws {
        let new = try declared([
            "filter: t.a", "dead_letters: d", "max_ack_pending: none", "backoff: 1s",
        ])
        let old = try declared([
            "filter_subject: t.a", "metadata: { wiber.dlq: d }", "max_ack_pending: -1",
            "backoff: [1s]",
        ])
        #expect(old.fields == new.fields)
        #expect(try requested(old.config.bytes) == stored(new.json))
    }

    @Test(arguments: [
        #"{"rate":"5/m","metadata":{"wiber.rate":"6/m"}}"#, #"{"ack_wait":"none"}"#,
        #"{"rate":[]}"#,
        #"{"filter":["a",1]}"#, #"{"dead_letters":true}"#, #"{"metadata":{"a":1}}"#, #"{"rat":1}"#,
        #"{"opt_start_time":"1h"}"#, #"{"max_deliver":""}"#,
    ])
    func `an unclear request is refused`(body: String) {
        #expect(throws: ConsumerChanges.Invalid.self) { try requested(Array(body.utf8)) }
    }

    @Test func `a restore keeps a consumer that is older than its topic's limits`() throws {
        let settings = try requested(Array(#"{"deliver_subject":"out"}"#.utf8))
        var changed = topic
        changed.subjects = ["out"]
        changed.stream.consumerAckPendingMax = 5
        changed.stream.consumerInactiveThreshold = 1_000_000_000
        let json = settings.snapshotJSON
        #expect(
            try ConsumerConfiguration.restored(from: json, name: "c", topic: changed) == settings
        )
    }
}
