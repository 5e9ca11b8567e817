public import WiberBase
public import WiberJSON

/// The JSON envelope of the events that are published below `$JS.EVENT.`.
public enum Advisory {
    /// Encodes an event whose own fields `body` writes.
    ///
    /// The `type` is the part after `io.nats.jetstream.`, such as `advisory.v1.stream_action`.
    /// An empty `domain` is left out.
    public static func json(
        type: String,
        id: String,
        time: Timestamp,
        domain: String = "",
        _ body: (inout JSONWriter) -> Void
    ) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("type", "io.nats.jetstream.\(type)")
            json.field("id", id)
            json.field("timestamp", time.apiText)
            body(&json)
            if !domain.isEmpty { json.field("domain", domain) }
        }
        return json.bytes
    }
}
