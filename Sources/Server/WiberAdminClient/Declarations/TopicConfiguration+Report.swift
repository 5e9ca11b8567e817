package import WiberBase
package import WiberJSON
import WiberSettings

extension TopicConfiguration {
    /// Reads the settings from a topic's object in `/api/topics`; `nil` if it has no name.
    ///
    /// A setting that the object lacks has its default.
    package init?(report: JSONObject) {
        guard let name = report.text("name") else { return nil }
        let nodes = report["moving_to"] == nil ? "replicas" : "moving_to"
        self.init(name: name, replicas: report.elements(nodes).count)
        account = report.text("account").flatMap { AccountName($0) } ?? .global
        stream.isSealed = report.flag("sealed") == true
        if let queue = report.object("queue") {
            stream.queue = JobQueue(keyToken: UInt8(clamping: queue.number("key_token") ?? 0))
            func span(_ name: String) -> UInt64? {
                queue.number(name).map { min($0, .max / 1_000_000) * 1_000_000 }
            }
            stream.queue?.deadMaxAge = span("dead_max_age_ms") ?? 0
            stream.queue?.expireAfter = span("expire_after_ms") ?? 0
            stream.queue?.delay = span("delay_ms") ?? 0
            stream.queue?.pollWait = span("poll_wait_ms")
            stream.queue?.deadQueue = queue.text("dead_queue").map { ByteString($0) }
            if queue["dead_sources"] != nil {
                stream.queue?.deadSources = queue.texts("dead_sources").map { ByteString($0) }
            }
            stream.queue?.history = UInt32(clamping: queue.number("history") ?? 0)
            stream.queue?.usesUUIDs = queue.text("ids") == "uuid"
            if queue.text("dedup_scope") == "queue" { stream.queue?.dedupScope = .queue }
            stream.queue?.isFIFO = queue.flag("fifo") == true
            stream.queue?.deduplicatesContent = queue.flag("dedup_content") == true
            if queue.text("throughput_limit") == "key" { stream.queue?.throughputLimit = .key }
        }
        for setting in TopicSetting.all {
            let block = setting.block.map(report.object) ?? report
            if let value = block.flatMap({ Self.value(of: setting, in: $0) }) {
                self[setting] = value
            }
        }
        for entry in report.elements("origins").compactMap(JSONObject.init) {
            if entry.text("kind") == "mirror" {
                stream.copying.mirror = Origin(report: entry)
            } else {
                stream.copying.sources.append(Origin(report: entry))
            }
        }
    }

    private static func value(of setting: TopicSetting, in block: JSONObject) -> TopicValue? {
        let key = setting.reportKey
        return switch setting.kind {
        case .flag: block.flag(key).map(TopicValue.flag)
        case .count, .size: block.number(key).map(TopicValue.number)
        case .duration: block.number(key).map { .number(min($0, .max / 1_000_000) * 1_000_000) }
        case .choice, .text, .rule, .tagKey: block.text(key).map { .text(ByteString($0)) }
        case .subjects, .tags: .list(block.texts(key).map { ByteString($0) })
        case .map: .map(block.object(key)?.entries ?? [:])
        }
    }
}

extension TopicConfiguration.Origin {
    fileprivate init(report: JSONObject) {
        func text(_ key: String, of object: JSONObject = report) -> ByteString {
            ByteString(object.text(key) ?? "")
        }
        self.init(name: text("name"))
        (remote, importPrefix, deliverPrefix) = (text("remote"), text("api"), text("deliver"))
        mode = Mode(consumes: report.flag("consume"))
        startSequence = report.number("start_sequence") ?? 0
        startTime = report.text("start_time").flatMap { Timestamp(rfc3339: $0) } ?? .zero
        var rules = report.elements("rules").compactMap(JSONObject.init).map {
            TopicConfiguration.Transform(
                source: text("source", of: $0),
                destination: text("destination", of: $0)
            )
        }
        if report["consumer"] != nil {
            consumer = TopicConfiguration.OriginConsumer(name: text("consumer"))
            if rules.count > 1 { rules.removeLast() }
        }
        if rules.count == 1, rules[0].destination.isEmpty {
            filter = rules[0].source
        } else {
            transforms = rules
        }
    }
}
