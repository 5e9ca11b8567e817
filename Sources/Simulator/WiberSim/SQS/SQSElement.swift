import WiberJSON

/// A part of an SQS response, in JSON or in XML.
package struct SQSElement {
    private static let entities: [String: UInt8] = [
        "amp": 0x26, "lt": 0x3c, "gt": 0x3e, "quot": 0x22, "apos": 0x27, "#xD": 0x0d,
    ]

    let name: String
    private(set) var text = ""
    private var children: [SQSElement] = []
    private let isJSON: Bool

    /// Parses a JSON value; `nil` if it is malformed.
    package init?(json: [UInt8]) {
        guard let root = try? json.withUnsafeBytes({ try SQSElement(named: "", json: $0) }) else {
            return nil
        }
        self = root
    }

    /// Parses a document; `nil` if it is malformed.
    package init?(xml: [UInt8]) {
        var rest = xml[...]
        if rest.starts(with: "<?xml".utf8) { rest = rest.drop { $0 != 0x3e }.dropFirst() }
        self.init(taking: &rest)
        guard rest.isEmpty else { return nil }
    }

    subscript(name: String) -> SQSElement? { children.first { $0.name == name } }

    /// Returns a list, which has the name `json` in JSON, and repeats the element `xml` in XML.
    func list(_ json: String, xml: String) -> [SQSElement] {
        isJSON ? self[json]?.children ?? [] : children.filter { $0.name == xml }
    }

    /// Returns the entries of a map, whose names work like those of a list.
    func map(_ json: String, xml: String) -> [(name: String, value: SQSElement)] {
        list(json, xml: xml).map {
            isJSON ? ($0.name, $0) : ($0["Name"]?.text ?? "", $0["Value"] ?? $0)
        }
    }

    // MARK: Parsing

    private init(named name: String, json bytes: UnsafeRawBufferPointer) throws(JSONError) {
        self.name = name
        isJSON = true
        var reader = JSONReader(bytes)
        switch bytes.first {
        case UInt8(ascii: "{"):
            var hasField = try reader.openObject()
            while hasField {
                let name = try reader.name()
                children.append(try SQSElement(named: name, json: try reader.rawValue()))
                hasField = try reader.nextField()
            }
        case UInt8(ascii: "["):
            var hasElement = try reader.openArray()
            while hasElement {
                children.append(try SQSElement(named: "", json: try reader.rawValue()))
                hasElement = try reader.nextElement()
            }
        case UInt8(ascii: "\""): text = try reader.text() ?? ""
        case _: text = String(decoding: try reader.rawValue(), as: UTF8.self)
        }
        try reader.end()
    }

    private init?(taking rest: inout ArraySlice<UInt8>) {
        guard rest.first == UInt8(ascii: "<") else { return nil }
        let tag = rest.dropFirst().prefix { $0 != UInt8(ascii: ">") }
        name = String(decoding: tag.prefix { $0 != 0x20 }, as: UTF8.self)
        isJSON = false
        rest = rest.dropFirst(tag.count + 2)
        let content = rest.prefix { $0 != UInt8(ascii: "<") }
        guard let text = Self.unescaped(content) else { return nil }
        self.text = text
        rest = rest.dropFirst(content.count)
        let end = Array("</\(name)>".utf8)
        while !rest.starts(with: end) {
            guard !rest.starts(with: "</".utf8), let child = SQSElement(taking: &rest) else {
                return nil
            }
            children.append(child)
        }
        rest = rest.dropFirst(end.count)
    }

    private static func unescaped(_ content: ArraySlice<UInt8>) -> String? {
        var rest = content
        var bytes: [UInt8] = []
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "&") else {
                // A parser turns a literal carriage return into a line feed (XML 1.0 §2.11).
                bytes.append(byte == 0x0d ? 0x0a : byte)
                continue
            }
            let name = rest.prefix { $0 != UInt8(ascii: ";") }
            guard let value = entities[String(decoding: name, as: UTF8.self)] else { return nil }
            bytes.append(value)
            rest = rest.dropFirst(name.count + 1)
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
