public import WiberJSON

/// The description of a JSON object, from which it is read, written and checked for updates.
///
/// Unknown fields are ignored, so that newer clients work, unless the table is ``strict``. If a
/// field occurs twice, the last value counts.
public struct FieldTable<Root: Sendable>: Sendable {
    /// The value of an object without fields, before defaults are applied.
    public let blank: Root
    /// The fields, in the order in which they are written and checked.
    public let rows: [Field<Root>]
    private let name: String?
    private var ignoresUnknownFields: Bool = true
    /// The parts of the rows that each request needs, so that it copies no row.
    private let names: [String]
    private let writers: [@Sendable (Root, _ blank: Root, inout JSONWriter) -> Void]
    private let defaults: [@Sendable (inout Root, _ blank: Root) -> Void]

    /// Creates a table, with the name of its schema if the management API publishes one.
    public init(_ blank: Root, named name: String? = nil, _ rows: [Field<Root>]) {
        self.blank = blank
        self.name = name
        self.rows = rows
        names = rows.map(\.name)
        writers = rows.map { $0.write }
        defaults = rows.compactMap { $0.applyDefault }
    }

    /// The same table, but one that refuses an unknown field.
    public var strict: Self {
        var table: Self = self
        table.ignoresUnknownFields = false
        return table
    }

    /// The JSON type of the object that ``write(_:into:)`` writes.
    public var type: FieldType {
        let members = rows.map {
            FieldType.Member(name: $0.name, type: $0.type, isRequired: $0.presence == .always)
        }
        return name.map { .named($0, .object(members)) } ?? .object(members)
    }

    /// Returns the places to which the node sends because of an object's fields.
    public func destinations(in root: Root) -> [Destination] {
        rows.flatMap { $0.destinations?(root) ?? [] }
    }

    /// Reads a payload that consists of one object.
    ///
    /// - Throws: ``APIError/invalidJSON(_:)``, or ``APIError/unsupported(_:)``.
    public func decode(_ payload: [UInt8]) throws(APIError) -> Root {
        do {
            return try payload.withUnsafeBytes { bytes in
                var json = JSONReader(bytes)
                let root = try read(from: &json)
                try json.end()
                return root
            }
        } catch let error as APIError {
            throw error
        } catch {
            throw .invalidJSON("\(error)")
        }
    }

    /// Reads a payload like ``decode(_:)``, but takes an empty one for an empty object.
    public func decodeOptional(_ payload: [UInt8]) throws(APIError) -> Root {
        try decode(payload.allSatisfy(" \t\r\n".utf8.contains) ? Array("{}".utf8) : payload)
    }

    /// Returns a payload that consists of one object.
    public func encode(_ root: Root) -> [UInt8] {
        var json = JSONWriter()
        json.object { write(root, into: &$0) }
        return json.bytes
    }

    /// Writes the fields into an object that the caller has opened.
    public func write(_ root: Root, into json: inout JSONWriter) {
        for write in writers { write(root, blank, &json) }
    }

    /// Returns the error of the first field that may not change in this way.
    public func refusal(ofUpdate old: Root, to new: Root) -> APIError? {
        rows.lazy.compactMap { $0.refusal?(old, new) }.first
    }

    /// Returns the names of the fields whose value in `root` none of the `others` has.
    func differences(of root: Root, from others: [Root]) -> [String] {
        rows.filter { row in others.allSatisfy { row.differs?(root, $0) == true } }.map(\.name)
    }

    /// Reads an object and applies the defaults; `null` counts as an empty object.
    func read(from json: inout JSONReader) throws -> Root {
        var root = blank
        var hasField = try !json.takeNull() && json.openObject()
        while hasField {
            let name = try json.name()
            if let index = names.firstIndex(of: name) {
                do {
                    try rows[index].read(&root, &json)
                } catch let error as JSONError {
                    throw APIError.invalidJSON("field \"\(name)\": \(error)")
                }
            } else if ignoresUnknownFields {
                try json.skip()
            } else {
                let known: String = names.joined(separator: ", ")
                throw APIError.invalidJSON("unknown field \"\(name.prefix(64))\". Use \(known)")
            }
            hasField = try json.nextField()
        }
        for applyDefault in defaults { applyDefault(&root, blank) }
        return root
    }
}
