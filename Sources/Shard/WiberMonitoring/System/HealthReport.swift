import WiberJSON

/// The report of the `$SYS` request HEALTHZ.
public enum HealthReport {
    /// Returns the report for a check; `status` is the HTTP status that `/healthz` would have.
    public static func json(status: Int, problem: String?) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("status", problem == nil ? "ok" : "unavailable")
            json.field("status_code", UInt64(clamping: status))
            guard let problem else { return }
            json.field("error", problem)
            json.array("errors", [problem]) { json, text in
                json.object { json in
                    json.field("type", "JETSTREAM")
                    json.field("error", text)
                }
            }
        }
        return json.bytes
    }
}
