import WiberAppProtocol
import WiberBase
import WiberJSON

/// Reads the parameters of a request in the protocol `awsJson1_0`.
///
/// Like SQS, it skips unknown members, and takes `null` for a missing one.
struct JSONDecoder {
    private static let whole: ByteString = "the request"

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
        let record = try decoder.structure(members, of: whole)
        try decoder.read(whole) { json throws(JSONError) in try json.end() }
        return record
    }

    private mutating func value(_ shape: Shape, of name: ByteString) throws(Problem) -> Datum? {
        valueCount += 1
        guard valueCount <= Shape.valuesMax else { throw .tooMany(name) }
        guard !json.takeNull() else { return nil }
        switch shape {
        case .text, .validText:
            return try read(name) { json throws(JSONError) in try json.byteString() }
                .map { .bytes($0.utf8) }
        case .binary: return .bytes(try read(name) { json throws(JSONError) in try json.base64() })
        case .number:
            return try read(name) { json throws(JSONError) in try json.integer() }.map(Datum.number)
        case .flag:
            return try read(name) { json throws(JSONError) in try json.flag() }.map(Datum.flag)
        case .list(let element): return .list(try list(element, of: name))
        case .map(_, let element): return .record(try map(element, of: name))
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
        var record: Record = Record(capacity: members.count)
        var (seen, unknown): (UInt64, [ByteString]) = (0, [])
        var hasField = try read(name) { json throws(JSONError) in try json.openObject() }
        while hasField {
            if let position = try member(of: members, in: name, unknown: &unknown) {
                let key: ByteString = members[position].name
                guard seen & 1 << position == 0 else { throw .repeated(key) }
                seen |= 1 << position
                record.add(key, try value(members[position].shape, of: key))
            } else {
                try read(name) { json throws(JSONError) in try json.skip() }
            }
            hasField = try read(name) { json throws(JSONError) in try json.nextField() }
        }
        try members.checkRequired(in: record)
        return record
    }

    /// Reads the name of a field, and returns its position; `nil` if it has joined `unknown`.
    private mutating func member(
        of members: [Shape.Member],
        in name: ByteString,
        unknown: inout [ByteString]
    ) throws(Problem) -> Int? {
        var ahead: JSONReader = json
        if let spelled = try? ahead.rawName(), let position = members.position(of: spelled) {
            json = ahead
            return position
        }
        // The name is unknown, or has escapes.
        let key: ByteString = try newKey(in: name, after: unknown)
        if let position = key.utf8.withUnsafeBytes(members.position) { return position }
        unknown.append(key)
        return nil
    }

    private mutating func map(_ element: Shape, of name: ByteString) throws(Problem) -> Record {
        var record: Record = [:]
        var keys: [ByteString] = []
        var hasField = try read(name) { json throws(JSONError) in try json.openObject() }
        while hasField {
            let key: ByteString = try newKey(in: name, after: keys)
            keys.append(key)
            record.add(key, try value(element, of: key))
            hasField = try read(name) { json throws(JSONError) in try json.nextField() }
        }
        return record
    }

    private mutating func newKey(
        in name: ByteString,
        after keys: [ByteString]
    ) throws(Problem) -> ByteString {
        let key = try read(name) { json throws(JSONError) in try json.byteName() }
        guard keys.count < Shape.elementsMax else { throw .tooMany(name) }
        guard key.utf8.count <= 1_024 else { throw .invalid("A name in \(name) is too long.") }
        guard !keys.contains(key) else { throw .repeated(key) }
        return key
    }

    @inline(__always)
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
        case (.bytes(let text), .validText):
            assert(XMLText.isValid(text))
            text.withUnsafeBytes { string($0) }
        case (.bytes(let text), _): XMLText.repaired(text).withUnsafeBytes { string($0) }
        case (.number(let number), _): self.number(signed: number)
        case (.flag(let flag), _): self.flag(flag)
        case (.list(let values), .list(let element)): array(values) { $0.write($1, as: element) }
        case (.record(let record), .map(_, let element)):
            object { json in
                for entry in record.entries {
                    XMLText.repaired(entry.name.utf8).withUnsafeBytes { json.key($0) }
                    json.write(entry.value, as: element)
                }
            }
        case (.record(let record), .structure(let members)): write(record, as: members)
        case _: invariant(false, "a result has the shape of its operation")
        }
    }

    mutating func write(_ record: Record, as members: [Shape.Member]) {
        object { json in
            for entry in record.entries {
                guard let position = members.position(of: entry.name) else { continue }
                entry.name.utf8.withUnsafeBytes { json.key($0) }
                json.write(entry.value, as: members[position].shape)
            }
        }
    }
}
