import WiberBase
package import WiberJSON
import WiberSettings

/// A request that gives a queue's settings by name, so that the node can check both of its halves
/// (docs/design/jobs.md#creating-and-editing-a-queue).
///
/// It uses the subject of a half that it changes, and so needs no permission of its own.
package struct QueueSettingsRequest: Sendable {
    /// The conditions under which the node makes an edit, which it checks in each attempt.
    package struct Conditions: Sendable {
        /// Whether the edit is refused if it can delete data, because no user has confirmed that.
        package var keepsData: Bool
        /// The values that the user has read; the edit is refused if one of them has changed.
        package var expected: QueuePlan.Texts

        /// Creates the conditions, by default none.
        package init(keepsData: Bool = false, expected: QueuePlan.Texts = [:]) {
            self.keepsData = keepsData
            self.expected = expected
        }
    }

    private static let field: String = "wiber_queue"
    private static let keepsDataField: String = "keeps_data"
    private static let expectedField: String = "expected"
    private static let start: [UInt8] = Array("{\"\(field)\":".utf8)

    /// The kind of request.
    package let endpoint: Endpoint
    /// The tokens after `$JS.API.`.
    package let subject: String
    /// The request's JSON.
    package let payload: [UInt8]

    /// Creates a queue; `given` has texts by the names in ``QueueSetting/all``.
    package init(creating name: String, _ given: QueuePlan.Texts) {
        self.init(.streamCreate, name, given, Conditions())
    }

    /// Changes some settings of a queue.
    package init(
        editing name: String,
        _ given: QueuePlan.Texts,
        if conditions: Conditions = .init()
    ) {
        let changesTopic: Bool = QueueSetting.all.contains { setting in
            if case .consumer = setting.storage { return false }
            return setting.name != "ordered" && given[setting.name] != nil
        }
        self.init(changesTopic ? .streamUpdate : .consumerCreate, name, given, conditions)
    }

    private init(
        _ endpoint: Endpoint,
        _ name: String,
        _ given: QueuePlan.Texts,
        _ conditions: Conditions
    ) {
        func object(_ texts: QueuePlan.Texts) -> JSONObject {
            var settings = JSONObject()
            for (key, text) in texts.sorted(by: { $0.key < $1.key }) { settings.set(key, text) }
            return settings
        }
        var body = JSONObject()
        body.set(Self.field, object(given))
        if conditions.keepsData { body.set(Self.keepsDataField, true) }
        if !conditions.expected.isEmpty {
            body.set(Self.expectedField, object(conditions.expected))
        }
        self.endpoint = endpoint
        subject =
            endpoint.isConsumerRequest
            ? endpoint.path(name, JobQueue.consumerName) : endpoint.path(name)
        payload = body.bytes
    }

    /// Whether a request has this form.
    package static func matches(_ endpoint: Endpoint, _ payload: UnsafeRawBufferPointer) -> Bool {
        (endpoint == .streamCreate || endpoint == .streamUpdate || endpoint == .consumerCreate)
            && payload.starts(with: start)
    }

    /// Reads a request that has this form.
    package static func read(
        _ payload: [UInt8]
    ) throws(APIError) -> (settings: QueuePlan.Texts, conditions: Conditions) {
        guard let body = JSONObject(payload),
            body.fields.allSatisfy({ [field, keepsDataField, expectedField].contains($0.name) })
        else { throw .badRequest }
        var conditions = Conditions(keepsData: body[keepsDataField] != nil)
        if body[expectedField] != nil { conditions.expected = try texts(expectedField, in: body) }
        return (try texts(field, in: body), conditions)
    }

    private static func texts(
        _ name: String,
        in body: JSONObject
    ) throws(APIError) -> QueuePlan.Texts {
        guard let settings = body.object(name), settings.fields.count <= QueueSetting.all.count
        else { throw .badRequest }
        var texts: QueuePlan.Texts = [:]
        for name in settings.names {
            guard let text = settings.text(name) else { throw .badRequest }
            texts[name] = text
        }
        return texts
    }

    /// Whether an error is that of a node of version 0.4, which does not know this form.
    package static func isUnknown(by error: APIError) -> Bool {
        error.code == APIError.streamMismatch.code || error.text.contains(field)
    }
}

extension QueuePlan {
    /// Reads the response to a ``QueueSettingsRequest`` that has created a queue.
    package init(_ name: String, response: JSONObject) throws(APIError) {
        guard let stream = response["config"], let consumer = response.object("consumer") else {
            throw .badRequest
        }
        try self.init(name, stream: stream, consumer: consumer)
    }

    /// Writes the fields of that response.
    package func write(into json: inout JSONWriter) {
        json.key("config")
        json.rawValue(StreamConfiguration.table.encode(StreamConfiguration(topic)))
        json.key("consumer")
        json.rawValue(consumer.bytes)
    }

    /// Refuses an edit that has started from other values than these.
    package func check(changeTo new: QueuePlan, expected: Texts) throws(APIError) {
        for (name, value) in expected.sorted(by: { $0.key < $1.key }) {
            guard let setting = QueueSetting.all.first(where: { $0.name == name }) else {
                throw APIError(Invalid(text: "Unknown setting \(name) in `expected`."))
            }
            // An earlier attempt of the same edit may have written the new value.
            guard [value, new.text(of: setting)].contains(text(of: setting)) else {
                throw .unexpected(name)
            }
        }
    }

    /// Says how this queue differs from the wanted one, and what to do.
    package func advice(on wanted: QueuePlan) -> String {
        let isFIFO: Bool = topic.stream.queue?.isFIFO == true
        let fixed: [String] = ["key", "ids", "fifo"] + (isFIFO ? [] : ["dedup_scope"])
        var differences: String = ""
        for setting in QueueSetting.all {
            let (old, new) = (text(of: setting), wanted.text(of: setting))
            guard old != new, !new.isEmpty else { continue }
            guard !fixed.contains(setting.name) else {
                let subject: String = setting.name == "key" ? "key" : "setting \(setting.name)"
                return "Its \(subject) is \(old), not \(new), and cannot be changed. Choose another"
                    + " name."
            }
            differences += "The setting \(setting.name) is \(old), not \(new). "
        }
        guard !differences.isEmpty else { return "`wiber export` shows them." }
        return differences + "Change it with `wiber queue edit`, or choose another name."
    }
}

extension APIError {
    private static let questionStart: String = "The edit needs a confirmation, because it would "

    /// Refuses an edit that would perform `action`, a phrase such as "delete the dead jobs".
    package static func needsConfirmation(to action: String) -> APIError {
        APIError(428, badRequest.code, "\(questionStart)\(action).")
    }

    /// The phrase from ``needsConfirmation(to:)``; `nil` for any other error.
    package var unconfirmedAction: String? {
        status == 428 ? String(text.dropFirst(Self.questionStart.count).dropLast()) : nil
    }

    /// Refuses an edit of a queue, because a setting no longer has the value that was read.
    fileprivate static func unexpected(_ setting: String) -> APIError {
        APIError(412, badRequest.code, TopicChanges.conflict(over: setting))
    }

    /// Refuses a name or a value of a queue's setting.
    package init(_ invalid: QueuePlan.Invalid) {
        self.init(Self.badRequest.status, Self.badRequest.code, invalid.text)
    }
}
