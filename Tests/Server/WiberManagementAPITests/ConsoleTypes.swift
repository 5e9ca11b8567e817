@testable import WiberManagementAPI

/// Writes the routes and their documents in TypeScript.
enum ConsoleTypes {
    static var text: String {
        let rows = API.groups.flatMap(\.rows)
        let used = rows.flatMap { [$0.body(), $0.reply()] } + [Schema(APIFailure.self)]
        let heading = """
            // Generated from the table of routes in WiberManagementAPI. Do not edit.
            // To update it, run: WIBER_REWRITE=1 ./dev test WiberManagementAPITests
            """
        let parts = [heading, paths(of: rows)] + Schema.declarations(in: used).map(declaration)
        return parts.joined(separator: "\n\n") + "\n"
    }

    private static func paths(of rows: [RouteRow]) -> String {
        let paths = rows.filter { $0.path.hasPrefix("/api/") }.map { row in
            let segments = row.path.split(separator: "/").dropFirst()
                .map { $0.hasPrefix("{") ? "string | number" : "\"\($0)\"" }
            return "\n  | [\(segments.joined(separator: ", "))]"
        }
        return "/** The segments of a route's path after /api. */\nexport type Path ="
            + Set(paths).sorted().joined() + ";"
    }

    private static func declaration(name: String, schema: Schema) -> String {
        guard case .object(let fields) = schema else {
            return "export type \(name) = \(type(schema));"
        }
        return "export interface \(name) {\n" + fields.map { "  \(member($0))\n" }.joined() + "}"
    }

    private static func member(_ field: Schema.Field) -> String {
        let isPlain = field.name.allSatisfy { $0.isLetter || $0.isNumber || $0 == "_" }
        let name = isPlain ? field.name : "\"\(field.name)\""
        return "\(name)\(field.isRequired ? "" : "?"): \(type(field.schema));"
    }

    private static func type(_ schema: Schema) -> String {
        switch schema {
        case .flag: "boolean"
        case .integer, .unsigned, .number: "number"
        case .text: "string"
        case .any, .bytes, .nothing: "unknown"
        case .choice(let names): names.map { "\"\($0)\"" }.joined(separator: " | ")
        case .list(let element):
            type(element).contains("|") ? "(\(type(element)))[]" : "\(type(element))[]"
        case .map(let value): "Record<string, \(type(value))>"
        case .object(let fields): "{ \(fields.map(member).joined(separator: " ")) }"
        case .nullable(let value): "\(type(value)) | null"
        case .either(let choices): choices.map(type).joined(separator: " | ")
        case .named(let name, _): name
        }
    }
}
