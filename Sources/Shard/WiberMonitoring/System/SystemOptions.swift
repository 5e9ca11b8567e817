import WiberBase
import WiberJSON

/// The JSON body of a `$SYS` request, as the query parameters of the equivalent HTTP page.
struct SystemOptions {
    /// The maximum size of a body, in bytes.
    static let bytesMax = 16 << 10

    /// The options whose parameters have other names.
    private static let renamed = [
        "account": "acc", "subscriptions": "subs", "consumer": "consumers",
        "include_unused": "unused",
        "leader_only": "leader-only", "stream_leader_only": "stream-leader-only",
    ]

    /// A list has one parameter for each element.
    private(set) var parameters: [(name: String, value: String)] = []

    /// Creates the options of an empty body.
    init() {}

    /// Parses a body, and leaves out the zero values, which Go programs send for unset options.
    init(_ body: UnsafeRawBufferPointer) throws(JSONError) {
        guard !body.isEmpty else { return }
        var reader = JSONReader(body)
        var found: [(name: String, value: String)] = []
        try reader.object { (name, reader) throws(JSONError) in
            let raw = try reader.rawValue()
            found += try Self.values(in: raw).map { Self.parameter(name, $0) }
        }
        try reader.end()
        parameters = found
    }

    /// The first value of a parameter.
    subscript(name: String) -> String? { parameters.first { $0.name == name }?.value }

    /// Replaces every option that names an account.
    mutating func confine(to account: AccountName) {
        parameters.removeAll { $0.name == "acc" || $0.name == "accounts" }
        parameters.append(("acc", account.description))
    }

    /// Whether a node passes the request's filters.
    func selects(_ node: NodeDescription) -> Bool {
        let isExact = self["exact_match"] == "true"
        func matches(_ text: String, _ wanted: String) -> Bool {
            let bytes = Array(text.utf8)
            return isExact
                ? text == wanted : bytes.indices.contains { bytes[$0...].starts(with: wanted.utf8) }
        }
        return parameters.allSatisfy { name, value in
            switch name {
            // The nats tool sends an ID as a name unless it has the length of an NKey.
            case "server_name": matches(node.name, value) || node.id == value
            case "cluster": matches(node.cluster, value)
            case "host": matches(node.host, value)
            case "domain": node.domain == value
            case "tags": node.tags.contains { $0.lowercased() == value.lowercased() }
            case _: true
            }
        }
    }

    private static func values(in raw: UnsafeRawBufferPointer) throws(JSONError) -> [String] {
        var reader = JSONReader(raw)
        var texts: [String] = []
        switch raw.first {
        case UInt8(ascii: "["):
            try reader.array { (reader) throws(JSONError) in texts.append(try reader.text() ?? "") }
        case UInt8(ascii: "\""): texts = [try reader.text() ?? ""]
        case _:
            let literal = String(decoding: raw, as: UTF8.self)
            if !["0", "false", "null"].contains(literal) { texts = [literal] }
        }
        return texts.filter { !$0.isEmpty }
    }

    private static func parameter(_ name: String, _ value: String) -> (name: String, value: String)
    {
        switch name {
        case "subscriptions_detail": ("subs", "detail")
        case "state": (name, ["1": "closed", "2": "any"][value] ?? value)
        case _: (renamed[name] ?? name, value)
        }
    }
}
