import WiberJSON
import WiberJetStream
import WiberMQTT

/// The `error` of a response from the JetStream API.
struct APIFailure {
    /// The `err_code` of a consumer that does not exist.
    static let consumerNotFound: Int64 = 10_014
    /// The codes for a topic without a leader, too many requests, and too few nodes.
    private static let temporaryCodes: [Int64] = [10_008, 10_167, 10_005]

    private(set) var code: Int64 = 0
    private(set) var text = ""

    /// Returns `nil` if the response reports a success.
    init?(_ response: [UInt8]) {
        var isFailure = false
        Self.read(["error"], in: response) { json throws(JSONError) in
            isFailure = true
            try json.object { name, json throws(JSONError) in
                switch name {
                case "err_code": code = try json.integer() ?? 0
                case "description": text = try json.text() ?? ""
                case _: try json.skip()
                }
            }
        }
        guard isFailure else { return nil }
    }

    /// Returns the outcome of a request, or `nil` if it is unknown and the request must be repeated.
    ///
    /// An error with the code `tolerated` counts as a success.
    static func result(
        of replies: [JetStreamReply],
        tolerating tolerated: Int64? = nil
    ) -> Result<[UInt8], MQTTError>? {
        guard let json = replies.first?.payload, !json.isEmpty else { return nil }
        guard let error = APIFailure(json), error.code != tolerated else { return .success(json) }
        return temporaryCodes.contains(error.code)
            ? nil : .failure(MQTTError(.quotaExceeded, error.text))
    }

    /// Returns a number from the nested objects of a response.
    static func number(at path: [String], in response: [UInt8]) -> UInt64? {
        var number: UInt64?
        read(path[...], in: response) { json throws(JSONError) in number = try json.unsigned() }
        return number
    }

    private static func read(
        _ path: ArraySlice<String>,
        in response: [UInt8],
        _ body: (inout JSONReader) throws(JSONError) -> Void
    ) {
        func descend(_ path: ArraySlice<String>, _ json: inout JSONReader) throws(JSONError) {
            guard let wanted = path.first else { return try body(&json) }
            var hasField = try json.openObject()
            while hasField {
                if try json.rawName().elementsEqual(wanted.utf8) {
                    try descend(path.dropFirst(), &json)
                } else {
                    try json.skip()
                }
                hasField = try json.nextField()
            }
        }
        response.withUnsafeBytes { bytes in
            var json = JSONReader(bytes)
            try? descend(path, &json)  // The node has written the response itself.
        }
    }
}
