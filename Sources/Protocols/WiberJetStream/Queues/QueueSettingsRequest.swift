import WiberBase
package import WiberJSON

/// A request that gives a queue's settings by name, so that the node can check both of its halves
/// (docs/design/jobs.md#creating-and-editing-a-queue).
///
/// It uses the subject of a half that it changes, and so needs no permission of its own.
package struct QueueSettingsRequest: Sendable {
    private static let field: String = "wiber_queue"
    private static let start: [UInt8] = Array("{\"\(field)\":".utf8)

    /// The kind of request.
    package let endpoint: Endpoint
    /// The tokens after `$JS.API.`.
    package let subject: String
    /// The request's JSON.
    package let payload: [UInt8]

    /// Creates a queue; `given` has texts by the names in ``QueueSetting/all``.
    package init(creating name: String, _ given: QueuePlan.Texts) {
        self.init(.streamCreate, name, given)
    }

    /// Changes some settings of a queue.
    package init(editing name: String, _ given: QueuePlan.Texts) {
        let changesTopic: Bool = QueueSetting.all.contains { setting in
            if case .consumer = setting.storage { return false }
            return setting.name != "ordered" && given[setting.name] != nil
        }
        self.init(changesTopic ? .streamUpdate : .consumerCreate, name, given)
    }

    private init(_ endpoint: Endpoint, _ name: String, _ given: QueuePlan.Texts) {
        var settings = JSONObject()
        for (key, text) in given.sorted(by: { $0.key < $1.key }) { settings.set(key, text) }
        var body = JSONObject()
        body.set(Self.field, settings)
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

    /// Reads the settings in a request that has this form.
    package static func settings(in payload: [UInt8]) throws(APIError) -> QueuePlan.Texts {
        guard let body = JSONObject(payload), body.fields.count == 1,
            let settings = body.object(field), settings.fields.count <= QueueSetting.all.count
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
    /// Refuses a name or a value of a queue's setting.
    package init(_ invalid: QueuePlan.Invalid) {
        self.init(Self.badRequest.status, Self.badRequest.code, invalid.text)
    }
}
