package import WiberBase
package import WiberJSON
import WiberSettings

/// New values for some settings of a consumer, from a command, a file or a request.
package struct ConsumerChanges: Sendable {
    /// A name or a value that is not valid.
    package struct Invalid: Error {
        /// A sentence that says what to write instead.
        package let text: String
    }

    /// JetStream's fields apart from `metadata`, in which `null` restores the default.
    private var fields = JSONObject()
    /// The changed keys of `metadata`, of which `nil` removes one.
    private var metadata: [ByteString: ByteString?] = [:]
    private var clearsLabels = false

    /// Creates an empty set of changes.
    package init() {}

    /// Reads the body of an HTTP request, which may also have the fields and numbers of JetStream.
    ///
    /// The fields in `others` are no settings, and are passed on. Ages count back from `now`.
    package init(_ body: JSONObject, passing others: [String], now: Timestamp?) throws(Invalid) {
        for name in body.names {
            let value = body[name] ?? JSONObject.null
            guard let setting = ConsumerSetting.named[name] else {
                guard others.contains(name) || ConsumerSetting.fieldNames.contains(name) else {
                    throw Invalid(text: "Unknown field \"\(name)\".")
                }
                try setField(name, to: value)
                continue
            }
            let texts = body.texts(name)
            if value == JSONObject.null {
                try reset(setting)
            } else if setting.kind == .labels {
                guard let labels = JSONObject(value) else { throw setting.invalid }
                let entries = labels.entries
                for (key, value) in labels.fields {
                    let text = entries[ByteString(key)]
                    guard text != nil || value == JSONObject.null else { throw setting.invalid }
                    try setMetadata(ByteString(key), to: text)
                }
            } else if let text = body.text(name) {
                try set(setting, to: [text], now: now)
            } else if setting.kind.isList, value.first == UInt8(ascii: "["),
                texts.count == body.elements(name).count
            {
                try set(setting, to: texts)
            } else if setting.fieldNames == [name], setting.kind != .percent {
                try setField(name, to: value)
            } else if setting.kind != .subjects, setting.kind != .topic {
                try set(setting, to: [ByteString(bytes: value).text])
            } else {
                throw setting.invalid
            }
        }
    }

    // MARK: Setting values

    /// Sets a value as people write it; only a list can have several texts.
    ///
    /// A time can be an age only if `now` is given.
    package mutating func set(
        _ setting: ConsumerSetting,
        to texts: [String],
        now: Timestamp? = nil
    ) throws(Invalid) {
        let kind = setting.kind
        if texts == [ConsumerSetting.removal], setting.isRemovable {
            guard kind == .limit else { return try reset(setting) }
            return try setField(setting.name, to: Array("-1".utf8))
        }
        // JetStream has an empty text for a missing one.
        if texts.isEmpty || texts == [""] && [.text, .subject, .name, .percent].contains(kind) {
            return try reset(setting)
        }
        let parts = texts.flatMap { text in
            text.split(omittingEmptySubsequences: false) { $0 == "," && kind == .durations }
        }
        let values = parts.compactMap { setting.parse(String($0), now: now) }
        guard values.count == parts.count, kind.isList || values.count == 1 else {
            throw setting.invalid
        }
        if let key = setting.metadataKey {
            let span = kind == .duration ? values[0].number : nil
            let text = span.map(DurationText.format) ?? ConsumerSetting.text(of: values[0])
            return try setMetadata(key, to: setting.isImplied(text) ? nil : ByteString(text))
        }
        // A list with two fields has a single element in the first one.
        let names = setting.fieldNames
        let isSingle = !kind.isList || names.count == 2 && values.count == 1
        var json = JSONWriter()
        if isSingle {
            values[0].write(into: &json)
        } else {
            json.array(values) { $1.write(into: &$0) }
        }
        try setField(names[isSingle ? 0 : names.count - 1], to: json.bytes)
    }

    /// Restores a setting's default.
    package mutating func reset(_ setting: ConsumerSetting) throws(Invalid) {
        if let key = setting.metadataKey { return try setMetadata(key, to: nil) }
        if setting.kind == .labels {
            clearsLabels = true
        } else {
            for name in setting.fieldNames { try setField(name, to: JSONObject.null) }
        }
    }

    /// Sets a field of JetStream other than `metadata` to an encoded value, which the server checks.
    package mutating func setField(_ name: String, to value: [UInt8]) throws(Invalid) {
        guard fields[name] == nil else { throw Self.repeated(name) }
        fields[name] = value
    }

    /// Sets a label or a `wiber.` key, or removes it with `nil`.
    package mutating func setMetadata(_ key: ByteString, to text: ByteString?) throws(Invalid) {
        let isRemoval = text.map { ConsumerMetadata.isRemoval(key, $0) } ?? true
        let earlier = metadata.updateValue(isRemoval ? nil : text, forKey: key)
        if earlier != nil, TopicSetting.isOwnKey(key) { throw Self.repeated(key.text) }
    }

    private static func repeated(_ name: String) -> Invalid {
        Invalid(text: "The setting \(name) is also given under its other name. Keep only one.")
    }

    // MARK: Applying

    /// Whether the changes remove one of the `wiber.` keys.
    package var removesOwnKey: Bool {
        metadata.contains { $0.value == nil && TopicSetting.isOwnKey($0.key) }
    }

    /// Returns JetStream's `config` of a new consumer, by default a durable one with explicit acks.
    package func creating(_ name: String) -> JSONObject {
        var config = applied(to: JSONObject())
        config.set("name", name)
        if config["durable_name"] == nil { config.set("durable_name", name) }
        if config["ack_policy"] == nil { config.set("ack_policy", "explicit") }
        return config
    }

    /// Returns JetStream's `config` with the new values, and with those that they imply.
    package func applied(to old: JSONObject) -> JSONObject {
        var config = old
        // Each field of such a pair would override or contradict the other one.
        let filters = ["filter_subject", "filter_subjects"]
        if filters.contains(where: { fields[$0] != nil }) { config.remove(filters) }
        if fields["ack_wait"] != nil || fields["backoff"] != nil && old["backoff"] != nil {
            config.remove(["ack_wait", "backoff"])
        }
        if fields["priority_policy"] != nil, fields.text("priority_policy") ?? "none" == "none" {
            config.remove(["priority_groups", "priority_timeout"])
        }
        config.merge(fields)
        if config["deliver_policy"] == nil, config.number("opt_start_seq") ?? 0 > 0 {
            config.set("deliver_policy", "by_start_sequence")
        } else if config["deliver_policy"] == nil, config["opt_start_time"] != nil {
            config.set("deliver_policy", "by_start_time")
        }
        // JetStream accepts this policy only with a filter.
        if config.text("deliver_policy") == "last_per_subject",
            filters.allSatisfy({ config[$0] == nil })
        {
            config.set("filter_subject", ">")
        }
        var entries = old.object("metadata")?.entries ?? [:]
        if clearsLabels { entries = entries.filter { TopicSetting.isOwnKey($0.key) } }
        for (key, text) in metadata { entries[key] = text }
        var json = JSONWriter()
        TopicValue.map(entries).write(into: &json)
        config["metadata"] = entries.isEmpty ? nil : json.bytes
        return config
    }
}

extension ConsumerSetting {
    /// Returns a `config` with `none` for each `wiber.` key that it lacks.
    ///
    /// A request with the result removes those keys, which the consumer would otherwise keep.
    package static func removingOmittedKeys(of config: JSONObject) -> JSONObject {
        var entries = config.object("metadata")?.entries ?? [:]
        for key in all.compactMap(\.metadataKey) where entries[key] == nil {
            entries[key] = ByteString(removal)
        }
        var json = JSONWriter()
        TopicValue.map(entries).write(into: &json)
        var complete = config
        complete["metadata"] = json.bytes
        return complete
    }

    /// The error for a value that the setting does not take.
    package var invalid: ConsumerChanges.Invalid { .init(text: "Invalid \(name): use \(syntax).") }
}
