import WiberAuth
import WiberBase
import WiberJSON

/// Describes the management API in the format of OpenAPI 3.1.
package enum OpenAPIDocument {
    private static let account = RouteParameter(
        "account",
        .text,
        "The account to act in, for a user who oversees the cluster."
    )

    /// Returns the document for a node of this version.
    package static func json(version: String) -> [UInt8] {
        let operations = API.groups.flatMap { group in group.rows.map { (tag: group.name, row: $0) }
        }
        .filter { $0.row.options.isDisjoint(with: [.unpublished, .launcherOnly]) }
        let paths = Dictionary(grouping: operations, by: \.row.path).sorted { $0.key < $1.key }
        var json = JSONWriter()
        json.object { json in
            json.field("openapi", "3.1.0")
            json.object("info") { json in
                json.field("title", "Wiber management API")
                json.field("version", version)
            }
            json.raw("security", #"[{"bearer":[]},{"basic":[]},{}]"#)
            json.object("paths") { json in
                for (path, operations) in paths {
                    json.object(path) { json in
                        for (tag, row) in operations {
                            json.object(row.method.rawValue.lowercased()) {
                                write(row, tag: tag, into: &$0)
                            }
                        }
                    }
                }
            }
            json.object("components") { writeComponents(of: operations.map(\.row), into: &$0) }
        }
        return json.bytes
    }

    private static func writeComponents(of rows: [RouteRow], into json: inout JSONWriter) {
        json.object("securitySchemes") { json in
            json.raw("bearer", #"{"type":"http","scheme":"bearer"}"#)
            json.raw("basic", #"{"type":"http","scheme":"basic"}"#)
        }
        json.object("schemas") { json in
            let used = rows.flatMap { [$0.body(), $0.reply()] + $0.query.map(\.schema) }
            let inReplies = Set(Schema.declarations(in: rows.map { $0.reply() }).map(\.name))
            for (name, schema) in Schema.declarations(in: used + [Schema(APIFailure.self)]) {
                let schema = inReplies.contains(name) ? allowingNulls(schema) : schema
                json.object(name) { write(schema, into: &$0) }
            }
        }
    }

    /// The core writes some optional fields as `null`, instead of leaving them out.
    private static func allowingNulls(_ schema: Schema) -> Schema {
        guard case .object(let fields) = schema else { return schema }
        return .object(
            fields.map { $0.isRequired ? $0 : Schema.Field($0.name, .nullable($0.schema)) }
        )
    }

    private static func write(_ row: RouteRow, tag: String, into json: inout JSONWriter) {
        json.field("summary", row.summary)
        json.array("tags", [tag]) { $0.string($1) }
        if let role = row.access.role {
            json.field("description", "Needs the role `\(role.name)`.")
        } else {
            json.raw("security", "[]")
        }
        let arguments = row.arguments.map {
            RouteParameter($0, $0 == "sequence" ? .unsigned : .text, "", isRequired: true)
        }
        let query = row.query + (row.access.scope == .account ? [account] : [])
        let parameters =
            arguments.map { (place: "path", value: $0) } + query.map { (place: "query", value: $0) }
        json.array("parameters", parameters) { json, parameter in
            json.object { json in
                json.field("name", parameter.value.name)
                json.field("in", parameter.place)
                json.field("description", parameter.value.summary)
                json.field("required", parameter.value.isRequired)
                json.object("schema") { write(parameter.value.schema, into: &$0) }
            }
        }
        if row.body() != .nothing {
            json.object("requestBody") { json in
                json.field("required", true)
                let example = row.example.flatMap { JSONObject(Array($0.utf8)) }
                writeContent(row.body(), example: example, into: &json)
            }
        }
        json.object("responses") { writeResponses(of: row, into: &$0) }
    }

    private static func writeResponses(of row: RouteRow, into json: inout JSONWriter) {
        json.object("200") { json in
            json.field("description", "Success.")
            if row.options.contains(.paged) {
                json.raw(
                    "headers",
                    #"{"X-Total-Count":{"required":true,"schema":{"type":"integer"}}}"#
                )
            }
            writeContent(row.reply(), otherwise: "*/*", into: &json)
        }
        json.object("3XX") { $0.field("description", "Follow the header Location.") }
        json.object("default") { json in
            json.field("description", "A failure. After 504, a change may still take effect.")
            writeContent(Schema(APIFailure.self), into: &json)
        }
    }

    private static func writeContent(
        _ schema: Schema,
        example: JSONObject? = nil,
        otherwise type: String = "application/octet-stream",
        into json: inout JSONWriter
    ) {
        guard schema != .nothing else { return }
        json.object("content") { json in
            json.object(schema == .bytes ? type : "application/json") { json in
                json.object("schema") { write(schema, into: &$0) }
                guard let example else { return }
                json.key("example")
                example.write(into: &json)
            }
        }
    }

    private static func write(_ schema: Schema, into json: inout JSONWriter) {
        switch schema {
        case .any, .nothing: break
        case .flag: json.field("type", "boolean")
        case .integer: json.field("type", "integer")
        case .number: json.field("type", "number")
        case .text: json.field("type", "string")
        case .bytes:
            json.field("type", "string")
            json.field("format", "binary")
        case .unsigned:
            json.field("type", "integer")
            json.field("minimum", signed: 0)
        case .choice(let names):
            json.field("type", "string")
            json.array("enum", names) { $0.string($1) }
        case .list(let element):
            json.field("type", "array")
            json.object("items") { write(element, into: &$0) }
        case .map(let value):
            json.field("type", "object")
            json.object("additionalProperties") { write(value, into: &$0) }
        case .object(let fields):
            json.field("type", "object")
            json.object("properties") { json in
                for field in fields { json.object(field.name) { write(field.schema, into: &$0) } }
            }
            json.array("required", fields.filter(\.isRequired)) { $0.string($1.name) }
        case .nullable(let value):
            json.array("anyOf", [value, nil]) { json, choice in
                json.object { json in
                    if let choice { write(choice, into: &json) } else { json.field("type", "null") }
                }
            }
        case .either(let choices):
            json.array("anyOf", choices) { json, choice in json.object { write(choice, into: &$0) }
            }
        case .named(let name, _): json.field("$ref", "#/components/schemas/\(name)")
        }
    }
}

extension JSONWriter {
    fileprivate mutating func raw(_ name: String, _ json: String) {
        key(name)
        rawValue(json.utf8)
    }
}
