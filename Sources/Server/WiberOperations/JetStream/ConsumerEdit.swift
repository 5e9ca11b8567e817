import Foundation
package import WiberBase
package import WiberJSON
package import WiberJetStream
import WiberManagementAPI
package import WiberNodeClient

/// The requests that give a new or an existing consumer some settings.
package struct ConsumerEdit: Sendable {
    /// The advice for a setting that cannot be changed.
    package static let remedy =
        "Create another consumer, or delete this one and create it again. To move its position,"
        + " reset it."

    /// The time from which the age of a start counts back.
    package static var now: Timestamp {
        Timestamp(rawValue: UInt64(max(0, Date().timeIntervalSince1970) * 1e9))
    }

    fileprivate let changes: ConsumerChanges

    /// Creates an edit; the server checks whether the values fit together.
    package init(_ changes: ConsumerChanges) { self.changes = changes }

    /// Reads the body of an HTTP request, in which the fields in `others` are no settings.
    package init(_ body: JSONObject, passing others: [String]) throws(ClientError) {
        // Such a number was meant as seconds or milliseconds, and would repeat every job at once.
        if let wait = body.number("ack_wait"), (1..<100_000).contains(wait) {
            throw .failed(
                .badNumber,
                "A number for ack_wait counts nanoseconds. Give it a unit, as in \"30s\"."
            )
        }
        do {
            changes = try ConsumerChanges(body, passing: others, now: Self.now)
        } catch {
            throw .failed(.badArguments, error.text)
        }
    }

    /// Returns the request that creates a consumer.
    package func creation(topic: String, consumer: String, isWiber: Bool = true) -> ConsumerRequest
    {
        request("create", topic, consumer, changes.creating(consumer), isWiber: isWiber)
    }

    /// Returns the request that applies the changes to a consumer with the settings `old`.
    ///
    /// `condition` is the digest that the server has reported with those settings.
    package func update(
        topic: String,
        consumer: String,
        from old: JSONObject,
        condition: String? = nil,
        isWiber: Bool
    ) throws(ClientError) -> ConsumerRequest {
        let new = changes.applied(to: old)
        // Only a queue is its own dead-letter topic.
        let isQueue = ConsumerSetting.named["dead_letters"]?.text(in: old) == topic
        // The server would first report another setting that no longer fits.
        let fixed =
            ["name", "durable_name"].first { new.text($0) != old.text($0) }
            ?? ConsumerSetting.all.first {
                $0.effect == nil && $0.text(in: new) != $0.text(in: old)
                    && !(isQueue && $0.name == "max_waiting")
            }?.name
        if let fixed {
            throw .failed(.badArguments, "A consumer's \(fixed) cannot be changed. \(Self.remedy)")
        }
        guard (new["deliver_subject"] == nil) == (old["deliver_subject"] == nil) else {
            throw .failed(
                .badArguments,
                "The choice of pull or push cannot be changed. \(Self.remedy)"
            )
        }
        return request("update", topic, consumer, new, condition: condition, isWiber: isWiber)
    }

    /// Refuses to change a setting whose value in `old` is not the one that was read.
    fileprivate func check(_ read: JSONObject, against old: JSONObject) throws(APIFailure) {
        let new = changes.applied(to: old)
        for setting in ConsumerSetting.all {
            let present = setting.text(in: old)
            guard setting.text(in: new) == present || setting.text(in: read) == present else {
                throw .conflict(over: setting.name)
            }
        }
    }

    private func request(
        _ action: String,
        _ topic: String,
        _ consumer: String,
        _ config: JSONObject,
        condition: String? = nil,
        isWiber: Bool
    ) -> ConsumerRequest {
        var request = JSONObject()
        request.set("stream_name", topic)
        request.set("action", action)
        if let condition { request.set(EditCondition.field, condition) }
        let removes = isWiber && changes.removesOwnKey
        request.set("config", removes ? ConsumerSetting.removingOmittedKeys(of: config) : config)
        // nats-server refuses fields that it does not know.
        if isWiber, JobQueue.consumerName == consumer {
            request.set(ConsumerCreateRequest.deliberateField, true)
        }
        return ConsumerRequest(
            .consumerCreate,
            topic: topic,
            consumer: consumer,
            payload: request.bytes
        )
    }
}

extension ConsumerClient {
    /// Creates a consumer unless it exists with these settings, and returns its description.
    package func create(
        topic: String,
        consumer: String,
        _ edit: ConsumerEdit
    ) async throws -> JSONObject {
        try await send(edit.creation(topic: topic, consumer: consumer, isWiber: explains))
    }

    /// Changes some settings of a consumer, and keeps all others, also those of a simultaneous edit.
    ///
    /// Unless `isConfirmed`, it calls `confirm` before a change that can delete messages. It fails
    /// if a setting that it changes no longer has its value in the `expected` configuration.
    package func edit(
        topic: String,
        consumer: String,
        _ edit: ConsumerEdit,
        expected: JSONObject? = nil,
        isConfirmed: Bool,
        confirm: () throws -> Void
    ) async throws {
        let query = explains ? Array(#"{"wiber_explain":true,"wiber_current":true}"#.utf8) : []
        let read = ConsumerRequest(.consumerInfo, topic: topic, consumer: consumer, payload: query)
        try await sendEdit {
            let info = try await send(read)
            let old = info.object("config") ?? JSONObject()
            let update = try edit.update(
                topic: topic,
                consumer: consumer,
                from: old,
                condition: info.text(EditCondition.reportedField),
                isWiber: explains
            )
            if let expected { try edit.check(expected, against: old) }
            if !isConfirmed, await mayDeleteMessages(of: topic, by: edit, from: old) {
                try confirm()
            }
            return update
        }
    }

    /// Returns whether an edit narrows the filters on an interest topic that has messages.
    ///
    /// A topic that the user may not inspect counts as such a topic.
    private func mayDeleteMessages(
        of topic: String,
        by edit: ConsumerEdit,
        from old: JSONObject
    ) async -> Bool {
        let new = edit.changes.applied(to: old)
        guard ConsumerSetting.named["filter"]?.shrinks(from: old, to: new) == true else {
            return false
        }
        guard let stream = try? await send(.stream(topic, isCurrent: explains)) else { return true }
        return stream.object("config")?.text("retention") == "interest"
            && stream.object("state")?.number("messages") != 0
    }
}
