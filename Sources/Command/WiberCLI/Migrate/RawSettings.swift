import WiberAdminClient
import WiberClient
import WiberJSON

/// A JSON object that can be edited, and keeps the fields that this program does not know.
struct RawSettings {
    private var fields: [String: [UInt8]] = [:]

    init(_ object: EncodedObject? = nil) {
        for (name, value) in object?.fields ?? [] { fields[name] = value }
    }

    /// The names of the fields, sorted.
    var names: [String] { fields.keys.sorted() }

    /// The encoded value of a field.
    subscript(name: String) -> [UInt8]? {
        get { fields[name] }
        set { fields[name] = newValue }
    }

    mutating func set(_ name: String, _ text: String) { write(name) { $0.string(text) } }

    mutating func set(_ name: String, _ number: UInt64) { write(name) { $0.number(number) } }

    mutating func set(_ name: String, _ objects: [RawSettings]) {
        write(name) { json in json.array(objects) { $0.rawValue($1.bytes) } }
    }

    mutating func remove(_ names: [String]) { for name in names { fields[name] = nil } }

    var bytes: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            for (name, value) in fields.sorted(by: { $0.key < $1.key }) {
                json.key(name)
                json.rawValue(value)
            }
        }
        return json.bytes
    }

    private mutating func write(_ name: String, _ value: (inout JSONWriter) -> Void) {
        var json = JSONWriter()
        value(&json)
        fields[name] = json.bytes
    }
}

extension EncodedObject {
    /// The elements of a list of objects.
    func objects(_ name: String) -> [EncodedObject] {
        elements(name).compactMap(EncodedObject.init)
    }

    /// The elements of a list of strings.
    func texts(_ name: String) -> [String] {
        elements(name).compactMap { try? Payload($0).decode(String.self) }
    }
}

extension JetStream {
    /// Sends a request that is safe to repeat, and returns its successful response.
    @discardableResult
    func ask(_ endpoint: String, _ query: RawSettings? = nil) async throws -> EncodedObject {
        let response = try await request(endpoint, Payload(query?.bytes ?? []), isRepeatable: true)
        guard let object = EncodedObject(response.bytes) else {
            throw ClientError.unexpected(String(response.text.prefix(200)))
        }
        return object
    }

    /// Returns the description of a stream; `nil` if it does not exist.
    func describe(stream: String) async throws -> EncodedObject? {
        do {
            return try await ask("STREAM.INFO.\(stream)")
        } catch let error as WiberError where error.code == .topicNotFound {
            return nil
        }
    }

    /// Returns all pages of a list of names, sorted.
    func names(_ endpoint: String, field: String) async throws -> [String] {
        var (names, query) = (Set<String>(), RawSettings())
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
