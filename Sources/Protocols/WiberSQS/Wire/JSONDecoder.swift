import WiberAppProtocol
import WiberBase
import WiberJSON

/// Reads the parameters of a request in the protocol `awsJson1_0`.
///
/// Like SQS, it skips unknown members, and takes `null` for a missing one.
struct JSONDecoder {
    private var json: JSONReader
    private var valueCount = 0

    static func decode(
        _ body: UnsafeRawBufferPointer,
        as members: [Shape.Member]
    ) throws(Problem) -> Record {
        guard !body.isEmpty else {
            try members.checkRequired(in: [:])
            return [:]
        }
        var decoder = JSONDecoder(json: JSONReader(body))
        let record = try decoder.structure(members, of: "the request")
        try decoder.read("the request") { json throws(JSONError) in try json.end() }
        return record
    }

    private mutating func value(_ shape: Shape, of name: ByteString) throws(Problem) -> Datum? {
        valueCount += 1
        guard valueCount <= Shape.valuesMax else { throw .tooMany(name) }
        guard !json.takeNull() else { return nil }
        switch shape {
        case .text:
            return try read(name) { json throws(JSONError) in try json.byteString() }
                .map { .bytes($0.utf8) }
        case .binary: return .bytes(try read(name) { json throws(JSONError) in try json.base64() })
        case .number:
            return try read(name) { json throws(JSONError) in try json.integer() }.map(Datum.number)
        case .flag:
            return try read(name) { json throws(JSONError) in try json.flag() }.map(Datum.flag)
        case .list(let element): return .list(try list(element, of: name))
        case .map(_, let element): return .record(try object(of: name) { _ in element })
        case .structure(let members): return .record(try structure(members, of: name))
        }
    }

    private mutating func list(_ element: Shape, of name: ByteString) throws(Problem) -> [Datum] {
        var values: [Datum] = []
        var hasElement = try read(name) { json throws(JSONError) in try json.openArray() }
        while hasElement {
            guard values.count < Shape.elementsMax else { throw .tooMany(name) }
            guard let value = try value(element, of: name) else {
                throw .invalid("Invalid \(name): an element is null.")
            }
            values.append(value)
            hasElement = try read(name) { json throws(JSONError) in try json.nextElement() }
        }
        return values
    }

    private mutating func structure(
        _ members: [Shape.Member],
        of name: ByteString
    ) throws(Problem) -> Record {
        let record = try object(of: name) { key in members.first { $0.name == key }?.shape }
        try members.checkRequired(in: record)
        return record
    }

    private mutating func object(
        of name: ByteString,
        shapeOf: (ByteString) -> Shape?
    ) throws(Problem) -> Record {
        var record: Record = [:]
        var keys: [ByteString] = []
        var hasField = try read(name) { json throws(JSONError) in try json.openObject() }
        while hasField {
            let key = try read(name) { json throws(JSONError) in try json.byteName() }
            guard keys.count < Shape.elementsMax else { throw .tooMany(name) }
            guard key.utf8.count <= 1_024 else { throw .invalid("A name in \(name) is too long.") }
            guard !keys.contains(key) else { throw .repeated(key) }
            keys.append(key)
            if let shape = shapeOf(key) {
                record.add(key, try value(shape, of: key))
            } else {
                try read(name) { json throws(JSONError) in try json.skip() }
            }
            hasField = try read(name) { json throws(JSONError) in try json.nextField() }
        }
        return record
    }

    private mutating func read<Part>(
        _ name: ByteString,
        _ part: (inout JSONReader) throws(JSONError) -> Part
    ) throws(Problem) -> Part {
        do { return try part(&json) } catch {
            throw .invalid("Invalid JSON in \(name.utf8[...].shown): \(error).")
        }
    }
}

extension JSONWriter {
    /// Writes a value of a response.
    mutating func write(_ value: Datum, as shape: Shape) {
        switch (value, shape) {
        case (.bytes(let data), .binary): Base64.encode(data).withUnsafeBytes { string($0) }
        case (.bytes(let text), _): XMLText.repaired(text).withUnsafeBytes { string($0) }
        case (.number(let number), _): self.number(signed: number)
        case (.flag(let flag), _): self.flag(flag)
        case (.list(let values), .list(let element)): array(values) { $0.write($1, as: element) }
        case (.record(let record), .map(_, let element)):
            object { $0.writeEntries(of: record) { _ in element } }
        case (.record(let record), .structure(let members)):
            object { json in
                json.writeEntries(of: record) { name in members.first { $0.name == name }?.shape }
            }
        case _: invariant(false, "a result has the shape of its operation")
        }
    }

    private mutating func writeEntries(of record: Record, shapeOf: (ByteString) -> Shape?) {
        for entry in record.entries {
            guard let shape = shapeOf(entry.name) else {
                invariant(false, "a result has only the members of its operation")
                continue
            }
            XMLText.repaired(entry.name.utf8).withUnsafeBytes { key($0) }
            write(entry.value, as: shape)
        }
    }
}
