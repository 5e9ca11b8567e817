import WiberJetStream
import WiberWire

extension JetStreamSession {
    /// Turns a mirror into an ordinary topic that captures `subjects`.
    package func promoteMirror(_ topic: String, subjects: [String]) throws {
        func request(_ verb: String, _ payload: [UInt8] = []) throws -> EncodedObject {
            let response = try call("STREAM.\(verb).\(topic)", payload)
            guard let error = APIError(response: response.bytes) else { return response }
            throw ClientError.refused("Cannot promote \(topic): \(error.text).")
        }
        guard let settings = try request("INFO").object("config"), settings["mirror"] != nil else {
            throw ClientError.refused("Topic \(topic) is not a mirror.")
        }
        var json = JSONWriter()
        json.object { json in
            for (name, value) in settings.fields
            where !["mirror", "mirror_direct", "subjects"].contains(name) {
                json.key(name)
                json.rawValue(value)
            }
            json.array("subjects", subjects) { $0.string($1) }
        }
        _ = try request("UPDATE", json.bytes)
    }
}
