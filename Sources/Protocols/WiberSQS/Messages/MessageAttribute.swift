import WiberAppProtocol
import WiberBase

/// An attribute of a message, which a job keeps as one header.
///
///     Wiber-Attribute-<name>: <type> <value>
///     Wiber-Attribute-<name>: <type> %appended=<length>
///
/// The type and a text have percent escapes, and binary data is in base64. The second form is
/// invalid in both, and stands for raw bytes at the end of the payload (``StoredAttributes``).
struct MessageAttribute: Equatable {
    static let countMax = 10
    private static let appendedMark = Array("%appended=".utf8)

    let name: [UInt8]
    /// `String`, `Number` or `Binary`, each with an optional `.label`.
    let type: [UInt8]
    let value: [UInt8]

    var isBinary: Bool { type.starts(with: "Binary".utf8) }
    /// The bytes that count toward the size of a message.
    var size: Int { name.count + type.count + value.count }

    /// Creates an attribute of Wiber's own.
    init(_ name: some UTF8Text, text: [UInt8]) {
        self.name = Array(name.utf8)
        type = Array("String".utf8)
        value = text
    }

    /// Reads an entry of the parameter `MessageAttributes`.
    init(_ entry: Record.Entry) throws(Problem) {
        let fields = entry.value.record ?? [:]
        name = entry.name.utf8
        type = fields.bytes("DataType") ?? []
        let isBinary = type.starts(with: "Binary".utf8)
        value = fields.bytes(isBinary ? "BinaryValue" : "StringValue") ?? []
        let hasOtherValue =
            fields.bytes(isBinary ? "StringValue" : "BinaryValue")?.isEmpty == false
            || !fields.list("StringListValues").isEmpty || !fields.list("BinaryListValues").isEmpty
        let otherValue = "give it only \(isBinary ? "BinaryValue" : "StringValue")"
        if let reason = flaw ?? (hasOtherValue ? otherValue : nil) {
            throw .invalid("Invalid message attribute '\(name[...].shown)': \(reason).")
        }
    }

    /// Reads a header; `nil` if it is malformed, because any publisher can write it.
    ///
    /// `appended` is the value of a header that has an ``appendedLength(in:)``.
    init?(name: [UInt8], header: ArraySlice<UInt8>, appended: [UInt8]?) {
        let words = header.split(separator: 0x20, maxSplits: 1)
        guard words.count == 2, let type = Escaping.percent.decode(words[0]) else { return nil }
        let isBinary = type.starts(with: "Binary".utf8)
        guard
            let value = appended
                ?? (isBinary ? Base64.decode(Array(words[1])) : Escaping.percent.decode(words[1]))
        else { return nil }
        self.name = name
        self.type = type
        self.value = value
        guard flaw == nil else { return nil }
    }

    /// Returns the length that a header states; `nil` if the header has the value itself.
    static func appendedLength(in header: ArraySlice<UInt8>) -> Int? {
        let value = header.drop { $0 != 0x20 }.dropFirst()
        guard value.starts(with: appendedMark) else { return nil }
        return value.dropFirst(appendedMark.count).decimal.map { Int(clamping: $0) }
    }

    /// Returns the header's line, after a line end.
    func line(isAppended: Bool) -> [UInt8] {
        var line = Array("\r\n\(Header.sqsAttribute)".utf8) + name + ": ".utf8
        line += Escaping.percent.encode(type) { $0 > 0x20 && $0 != 0x7f } + [0x20]
        guard !isAppended else { return line + Self.appendedMark + "\(value.count)".utf8 }
        return line + (isBinary ? Base64.encode(value) : Self.escaped(value))
    }

    /// The value in the map `MessageAttributes`.
    var record: Record {
        ["DataType": .bytes(type), isBinary ? "BinaryValue" : "StringValue": .bytes(value)]
    }

    /// Returns a text that a header keeps unchanged.
    static func escaped(_ text: [UInt8]) -> [UInt8] {
        if Mutant.sqsAttributeTrimmed.isOn {
            return Escaping.percent.encode(text) { $0 >= 0x20 }
        }
        let keepsSpaces = text.first != 0x20 && text.last != 0x20
        return Escaping.percent.encode(text) { $0 == 0x20 ? keepsSpaces : $0 > 0x20 && $0 != 0x7f }
    }

    /// Returns the MD5 that SDKs verify, as hexadecimal text; `nil` if there are no attributes.
    static func checksum(of attributes: [MessageAttribute], _ hashes: Hashes) -> [UInt8]? {
        guard !attributes.isEmpty else { return nil }
        var bytes: [UInt8] = []
        func append(_ part: [UInt8]) {
            withUnsafeBytes(of: UInt32(part.count).bigEndian) { bytes += $0 }
            bytes += part
        }
        for attribute in attributes.sorted(by: { $0.name.lexicographicallyPrecedes($1.name) }) {
            append(attribute.name)
            append(attribute.type)
            bytes.append(attribute.isBinary ? 2 : 1)
            append(attribute.value)
        }
        return hashes.checksum(of: bytes)
    }

    // MARK: Rules

    private var flaw: String? {
        let dot = UInt8(ascii: ".")
        guard (1...256).contains(name.count), name.allSatisfy({ $0.isNameCharacter || $0 == dot }),
            !name.split(separator: dot, omittingEmptySubsequences: false).contains([])
        else {
            return "use a name of 1 to 256 letters, digits, - or _, with single dots between them"
        }
        guard !name[...].starts(withSpellingOf: "aws."),
            !name[...].starts(withSpellingOf: "amazon.")
        else { return "its name must not start with AWS. or Amazon" }
        let base = type.prefix { $0 != dot }
        guard ["String", "Number", "Binary"].contains(base.shown), type.count <= 256,
            type.count != base.count + 1, XMLText.isValid(type)
        else { return "use the DataType String, Number or Binary, with an optional .label" }
        guard !value.isEmpty else {
            return "give it a \(isBinary ? "BinaryValue" : "StringValue") that is not empty"
        }
        guard isBinary || XMLText.isValid(value) else {
            return "its text has a character that XML does not allow. Use the type Binary"
        }
        guard !base.elementsEqual("Number".utf8) || Self.isNumber(value[...]) else {
            return "use a number of up to 38 digits, from 10^-128 to 10^126"
        }
        return nil
    }

    private static func isNumber(_ text: ArraySlice<UInt8>) -> Bool {
        let unsigned = text.dropFirst("+-".utf8.contains(text.first ?? 0) ? 1 : 0)
        let mantissa = unsigned.prefix { $0.lowercased != UInt8(ascii: "e") }
        let power = unsigned.dropFirst(mantissa.count)
        let whole = mantissa.prefix { $0 != UInt8(ascii: ".") }
        let digits = Array(whole) + mantissa.dropFirst(whole.count + 1)
        guard !digits.isEmpty, digits.allSatisfy({ (0x30...0x39).contains($0) }),
            let exponent = power.isEmpty ? 0 : Int32(power.dropFirst().shown)
        else { return false }
        guard let first = digits.firstIndex(where: { $0 != 0x30 }),
            let last = digits.lastIndex(where: { $0 != 0x30 })
        else { return true }
        let magnitude = whole.count - first - 1 + Int(exponent)
        let isLargest = magnitude == 126 && first == last && digits[first] == 0x31
        return last - first < 38 && ((-128..<126).contains(magnitude) || isLargest)
    }
}

extension Hashes {
    /// Returns the MD5 of some bytes, as hexadecimal text.
    func checksum(of bytes: [UInt8]) -> [UInt8] { Hexadecimal.encode(bytes.withUnsafeBytes(md5)) }
}
