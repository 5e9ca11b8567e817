import WiberClient
import WiberJSON
import WiberJetStream
import WiberNodeClient

extension JetStream {
    /// Sends a request that is safe to repeat, and returns its successful response.
    @discardableResult
    func ask(_ endpoint: String, _ query: JSONObject? = nil) async throws -> JSONObject {
        let response = try await request(endpoint, Payload(query?.bytes ?? []), isRepeatable: true)
        guard let object = JSONObject(response.bytes) else {
            throw ClientError.unexpected(String(response.text.prefix(200)))
        }
        return object
    }

    /// Returns the description of a stream; `nil` if it does not exist.
    func describe(stream: String) async throws -> JSONObject? {
        do {
            return try await ask(Endpoint.streamInfo.path(stream))
        } catch let error as WiberError where error.code == .topicNotFound {
            return nil
        }
    }

    /// Returns all pages of a list of names, sorted.
    func names(_ endpoint: String, field: String) async throws -> [String] {
        var (names, query) = (Set<String>(), JSONObject())
        while true {
            query.set("offset", UInt64(names.count))
            let (page, count) = (try await ask(endpoint, query), names.count)
            names.formUnion(page.texts(field))
            if names.count >= page.number("total") ?? 0 { return names.sorted() }
            guard names.count > count else {
                throw ClientError.unavailable("The list \(endpoint) is incomplete. Try again.")
            }
        }
    }
}
