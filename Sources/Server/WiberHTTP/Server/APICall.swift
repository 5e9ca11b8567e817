import Foundation
import HTTPTypes
package import Hummingbird
import NIOCore
import WiberBase
import WiberJSON
package import WiberManagementAPI

/// One request to a route whose body has the type `Body`.
package struct APICall<Body>: Sendable {
    /// The usual limit of a JSON body, in bytes.
    package static var bodyMax: Int { 64 << 10 }

    package let request: Request
    let context: BasicRequestContext

    /// An argument of the path, percent-decoded.
    package subscript(argument: String) -> String {
        let part = context.parameters.get(argument) ?? ""
        return part.removingPercentEncoding ?? part
    }

    /// The path's argument `name`.
    package var name: String { self["name"] }

    /// The path's argument `sequence`.
    func sequence() throws(APIFailure) -> UInt64 {
        guard let number = UInt64(self["sequence"]) else {
            throw APIFailure(.badNumber, "Invalid sequence number: expected a whole number.")
        }
        return number
    }

    /// A parameter of the query.
    package func query(_ name: String) -> String? {
        request.uri.queryParameters[name[...]].map { String($0) }
    }

    /// Whether the request allows a change that can delete data.
    var isConfirmed: Bool { query("confirm") == "true" }

    /// The positions that `offset` and `limit` select, which may go beyond the end of the list.
    func page() throws(APIFailure) -> Range<Int> {
        guard let offset = UInt32(query("offset") ?? "0"),
            let limit = query("limit").map({ UInt32($0) }) ?? .max
        else {
            throw APIFailure(.badNumber, "Invalid `limit` or `offset`: expected a whole number.")
        }
        return Int(offset)..<Int(offset) + Int(limit)
    }

    /// Responds with the requested page of a list, which `reply` wraps in the route's document.
    func page<Entry>(
        of list: [Entry],
        _ reply: ([Entry]) -> some Document
    ) throws(APIFailure) -> Response {
        .page(reply(Array(list[try page().clamped(to: list.indices)])).json, total: list.count)
    }

    /// Reads the body, which must be declared as JSON, because a cross-site form cannot do that.
    package func bytes(upTo limit: Int = bodyMax) async throws(APIFailure) -> [UInt8] {
        guard request.headers[.contentType]?.hasPrefix("application/json") == true,
            let body = try? await request.body.collect(upTo: limit)
        else { throw Self.badBody(limit: limit) }
        return Array(body.readableBytesView)
    }

    /// Reads the body of an edit, and splits off the values that its client has read.
    func edit() async throws(APIFailure) -> (changes: [UInt8], expected: JSONObject?) {
        // The values that were read can be all settings of a consumer.
        var changes = try await bytes(upTo: 16 * Self.bodyMax)
        var expected: JSONObject?
        if var fields = JSONObject(changes), fields[RouteRow.expectedField] != nil {
            expected = fields.object(RouteRow.expectedField)
            guard expected != nil else {
                let text = "Invalid `expected`: give an object with the values that you have read."
                throw APIFailure(.badArguments, text)
            }
            fields[RouteRow.expectedField] = nil
            changes = fields.bytes
        }
        guard changes.count <= Self.bodyMax else { throw Self.badBody(limit: Self.bodyMax) }
        return (changes, expected)
    }

    private static func badBody(limit: Int) -> APIFailure {
        APIFailure(
            .badArguments,
            "Send Content-Type: application/json and a JSON object of at most \(limit) bytes."
                + " See docs/reference/http-api.md."
        )
    }

    /// Reads the body, and checks it as a document of this type.
    func body<Value: RequestDocument>(
        as _: Value.Type,
        upTo limit: Int = bodyMax
    ) async throws(APIFailure) -> Value {
        let body = try Value(checking: try await bytes(upTo: limit))
        try body.validate(hasQuery: request.uri.query?.isEmpty == false)
        return body
    }
}

extension APICall where Body: RequestDocument {
    /// Reads and checks the body.
    package func body(upTo limit: Int = bodyMax) async throws(APIFailure) -> Body {
        try await body(as: Body.self, upTo: limit)
    }
}

extension RequestDocument {
    /// Decodes the body of a request, and refuses fields that the type does not have.
    init(checking bytes: [UInt8]) throws(APIFailure) {
        guard Data(bytes).hasFewJSONValues else {
            throw Self.invalid("The request body has too many values.")
        }
        guard let object = JSONObject(bytes) else { throw Self.invalid("Invalid request body.") }
        try Self.check(object, Schema(Self.self))
        guard let value = try? Self(json: bytes) else {
            throw Self.invalid("Invalid request body.")
        }
        self = value
    }

    private static func check(_ object: JSONObject, _ schema: Schema) throws(APIFailure) {
        // A misspelled or null field must not count as omitted, or a purge would delete everything.
        if let known = schema.fields?.map(\.name),
            let field = object.names.first(where: { !known.contains($0) })
        {
            throw Self.invalid("Unknown field \"\(field)\".")
        }
        if !Self.allowsNull, let field = object.fields.first(where: { $0.value == JSONObject.null })
        {
            throw Self.invalid(
                "Field \"\(field.name)\" cannot be null. Omit it or give it a value."
            )
        }
        guard checksNestedFields else { return }
        for field in schema.fields ?? [] {
            if case .list(let element) = field.schema, element.fields != nil {
                for inner in object.objects(field.name) { try check(inner, element) }
            } else if let inner = object.object(field.name) {
                try check(inner, field.schema)
            }
        }
    }

    private static func invalid(_ text: String) -> APIFailure {
        APIFailure(.badArguments, "\(text) Example: \(example)")
    }
}
