public import WiberBase

/// Writes JSON (RFC 8259) without Foundation.
public struct JSONWriter: Sendable {
    /// Growing from nothing would take four allocations for a short object.
    private static let firstCapacity: Int = 120

    /// The output so far.
    public private(set) var bytes: [UInt8] = []
    private var needsComma = false

    /// Creates an empty writer.
    public init() {}

    /// Appends an object to other output, without a buffer of its own.
    public static func appendObject(to output: inout [UInt8], _ body: (inout JSONWriter) -> Void) {
        var writer: JSONWriter = JSONWriter()
        swap(&writer.bytes, &output)
        writer.object(body)
        swap(&writer.bytes, &output)
    }

    /// Writes an object, as a value.
    public mutating func object(_ body: (inout JSONWriter) -> Void) {
        value { writer in
            writer.bytes.append(UInt8(ascii: "{"))
            writer.needsComma = false
            body(&writer)
            writer.bytes.append(UInt8(ascii: "}"))
        }
    }

    /// Writes an object, as a field.
    public mutating func object(_ name: String, _ body: (inout JSONWriter) -> Void) {
        key(name)
        object(body)
    }

    /// Writes an array, as a field.
    public mutating func array<Elements: Swift.Sequence>(
        _ name: String,
        _ elements: Elements,
        _ body: (inout JSONWriter, Elements.Element) -> Void
    ) {
        key(name)
        array(elements, body)
    }

    /// Writes an array, as a value.
    public mutating func array<Elements: Swift.Sequence>(
        _ elements: Elements,
        _ body: (inout JSONWriter, Elements.Element) -> Void
    ) {
        value { writer in
            writer.bytes.append(UInt8(ascii: "["))
            writer.needsComma = false
            for element in elements { body(&writer, element) }
            writer.bytes.append(UInt8(ascii: "]"))
        }
    }

    /// Writes a string field.
    public mutating func field(_ name: String, _ text: String) {
        key(name)
        string(text)
    }

    /// Writes a name, a subject or a key as a string field.
    public mutating func field(_ name: String, _ text: ByteString) {
        key(name)
        string(text)
    }

    /// Writes a string field, or null.
    public mutating func field(_ name: String, _ text: String?) {
        key(name)
        if let text { string(text) } else { raw("null") }
    }

    /// Writes a number field.
    public mutating func field(_ name: String, _ number: UInt64) {
        key(name)
        value { $0.bytes.appendDecimal(number) }
    }

    /// Writes a number field, or null.
    public mutating func field(_ name: String, _ number: UInt64?) {
        if let number { field(name, number) } else { field(name, String?.none) }
    }

    /// Writes a number field that may be negative.
    public mutating func field(_ name: String, signed number: Int64) {
        key(name)
        self.number(signed: number)
    }

    /// Writes `thousandths / 1000` as a number field with three decimals.
    public mutating func field(_ name: String, thousandths: UInt64, isNegative: Bool = false) {
        key(name)
        value { writer in
            if isNegative, thousandths > 0 { writer.bytes.append(UInt8(ascii: "-")) }
            writer.bytes.appendDecimal(thousandths / 1_000)
            writer.bytes.append(UInt8(ascii: "."))
            let rest = thousandths % 1_000
            for digit in [rest / 100, rest / 10 % 10, rest % 10] {
                writer.bytes.append(UInt8(ascii: "0") + UInt8(digit))
            }
        }
    }

    /// Writes a signed number of nanoseconds as milliseconds with three decimals, or null.
    public mutating func field(_ name: String, millisecondsOf nanoseconds: Int64?) {
        guard let nanoseconds else { return field(name, String?.none) }
        let microseconds = (nanoseconds.magnitude + 500) / 1_000
        field(name, thousandths: microseconds, isNegative: nanoseconds < 0)
    }

    /// Writes a time field, as RFC 3339 in UTC.
    public mutating func field(_ name: String, _ time: Timestamp) {
        key(name)
        value { writer in
            writer.bytes.append(UInt8(ascii: "\""))
            time.appendRFC3339(to: &writer.bytes)
            writer.bytes.append(UInt8(ascii: "\""))
        }
    }

    /// Writes a Boolean field.
    public mutating func field(_ name: String, _ flag: Bool) {
        key(name)
        raw(flag ? "true" : "false")
    }

    /// Writes a number value.
    public mutating func number(_ number: UInt64) { value { $0.bytes.appendDecimal(number) } }

    /// Writes a number value that may be negative.
    public mutating func number(signed number: Int64) {
        value { writer in
            if number < 0 { writer.bytes.append(UInt8(ascii: "-")) }
            writer.bytes.appendDecimal(number.magnitude)
        }
    }

    /// Writes a Boolean value.
    public mutating func flag(_ flag: Bool) { raw(flag ? "true" : "false") }

    /// Writes `null` as a value.
    public mutating func null() { raw("null") }

    /// Writes a value that is already encoded, and must be valid JSON.
    public mutating func rawValue(_ json: some Collection<UInt8>) {
        value { $0.bytes.append(contentsOf: json) }
    }

    /// Writes microseconds as a value in seconds, without trailing zeros: `0.00025`, `10`.
    public mutating func seconds(microseconds: UInt64) {
        value { writer in
            writer.bytes.appendDecimal(microseconds / 1_000_000)
            var (rest, unit) = (microseconds % 1_000_000, UInt64(100_000))
            if rest > 0 { writer.bytes.append(UInt8(ascii: ".")) }
            while rest > 0 {
                writer.bytes.append(UInt8(ascii: "0") + UInt8(rest / unit))
                (rest, unit) = (rest % unit, unit / 10)
            }
        }
    }

    /// Writes a string value.
    public mutating func string(_ text: String) {
        var text = text
        text.withUTF8 { string(UnsafeRawBufferPointer($0)) }
    }

    /// Writes a name, a subject or a key as a string value.
    public mutating func string(_ text: ByteString) {
        guard text.isValidUTF8 else { return string(text.text) }
        text.utf8.withUnsafeBytes { string($0) }
    }

    /// Writes a string value from bytes, which must be valid UTF-8.
    public mutating func string(_ text: UnsafeRawBufferPointer) { quote(text, isKey: false) }

    /// Writes binary data as a base64 field (RFC 4648).
    public mutating func field(_ name: String, base64 data: UnsafeRawBufferPointer) {
        key(name)
        value { writer in
            writer.bytes.append(UInt8(ascii: "\""))
            Base64.append(data, to: &writer.bytes)
            writer.bytes.append(UInt8(ascii: "\""))
        }
    }

    /// Writes a field's name; the caller must write its value next.
    public mutating func key(_ name: String) {
        var name: String = name
        name.withUTF8 { quote(UnsafeRawBufferPointer($0), isKey: true) }
    }

    /// Writes a field's name from bytes, which must be valid UTF-8.
    public mutating func key(_ name: UnsafeRawBufferPointer) { quote(name, isKey: true) }

    private mutating func raw(_ text: StaticString) { value { $0.bytes.appendLiteral(text) } }

    private mutating func value(_ body: (inout JSONWriter) -> Void) {
        if needsComma {
            bytes.append(UInt8(ascii: ","))
        } else if bytes.isEmpty {
            bytes.reserveCapacity(Self.firstCapacity)
        }
        body(&self)
        needsComma = true
    }

    /// Writes a string with its punctuation, in one append unless it needs an escape.
    private mutating func quote(_ text: UnsafeRawBufferPointer, isKey: Bool) {
        if bytes.isEmpty { bytes.reserveCapacity(Self.firstCapacity) }
        let plainCount: Int = ByteClass.escapedInJSON.endOfRun(in: text, from: 0)
        let start: Int = needsComma ? 2 : 1
        let isPlain: Bool = plainCount == text.count
        bytes.append(addingCapacity: start + plainCount + 2) { output in
            output.withUnsafeMutableBufferPointer { space, count in
                let end: Int = start + plainCount
                space[0] = UInt8(ascii: ",")
                space[start - 1] = UInt8(ascii: "\"")
                UnsafeMutableRawBufferPointer(UnsafeMutableBufferPointer(rebasing: space[start...]))
                    .copyMemory(from: UnsafeRawBufferPointer(rebasing: text[..<plainCount]))
                (space[end], space[end + 1]) = (UInt8(ascii: "\""), UInt8(ascii: ":"))
                count = isPlain ? end + (isKey ? 2 : 1) : end
            }
        }
        needsComma = !isKey
        guard !isPlain else { return }
        escape(UnsafeRawBufferPointer(rebasing: text[plainCount...]))
        bytes.appendLiteral(isKey ? "\":" : "\"")
    }

    private mutating func escape(_ text: UnsafeRawBufferPointer) {
        ByteClass.escapedInJSON.copy(text, to: &bytes) { byte, bytes in
            switch byte {
            case UInt8(ascii: "\""): bytes.appendLiteral("\\\"")
            case UInt8(ascii: "\\"): bytes.appendLiteral("\\\\")
            case UInt8(ascii: "\n"): bytes.appendLiteral("\\n")
            case UInt8(ascii: "\r"): bytes.appendLiteral("\\r")
            case UInt8(ascii: "\t"): bytes.appendLiteral("\\t")
            default:
                bytes.appendLiteral("\\u00")
                bytes.append(UInt8(ascii: "0") + byte / 16)
                bytes.append(byte % 16 < 10 ? 48 + byte % 16 : 87 + byte % 16)
            }
        }
    }
}

extension ByteClass {
    /// The bytes that a JSON string cannot have as they are (RFC 8259 §7).
    static let escapedInJSON: ByteClass = ByteClass(
        below: 32,
        UInt8(ascii: "\""),
        UInt8(ascii: "\\")
    )
}
