import WiberBase

/// A parameter of an SQS request, which can write itself in both encodings.
///
/// It shares no code with the node's table of operations, so that each checks the other.
enum SQSValue: Sendable {
    typealias Member = (name: String, value: SQSValue)

    case text(String)
    case number(UInt64)
    case binary([UInt8])
    case structure([Member])
    /// A list, with the name that its elements have in a form.
    case list(String, [SQSValue])
    /// A map, with the name that its entries have in a form.
    case map(String, [Member])

    /// Writes JSON; with `isASCII`, all other characters are escaped, as botocore does it.
    func json(isASCII: Bool) -> String {
        switch self {
        case .text(let text): return Self.quoted(text, isASCII: isASCII)
        case .number(let number): return "\(number)"
        case .binary(let data): return "\"\(Self.base64(data))\""
        case .list(_, let values):
            return "[\(values.map { $0.json(isASCII: isASCII) }.joined(separator: ", "))]"
        case .structure(let members), .map(_, let members):
            let fields = members.map { "\"\($0.name)\": \($0.value.json(isASCII: isASCII))" }
            return "{\(fields.joined(separator: ", "))}"
        }
    }

    /// Returns the pairs of a form for the member `name` of the structure at `prefix`.
    func form(named name: String, in prefix: String = "") -> [String] {
        switch self {
        case .text(let text): ["\(prefix)\(name)=\(Self.escaped(text))"]
        case .number(let number): ["\(prefix)\(name)=\(number)"]
        case .binary(let data): ["\(prefix)\(name)=\(Self.escaped(Self.base64(data)))"]
        case .structure(let members):
            members.flatMap { $0.value.form(named: $0.name, in: "\(prefix)\(name).") }
        case .list(let element, let values):
            zip(1..., values).flatMap { $1.form(named: "\(element).\($0)", in: prefix) }
        case .map(let entry, let members):
            zip(1..., members).flatMap { index, member in
                SQSValue.structure([("Name", .text(member.name)), ("Value", member.value)])
                    .form(named: "\(entry).\(index)", in: prefix)
            }
        }
    }

    static func base64(_ data: [UInt8]) -> String {
        String(decoding: Base64.encode(data), as: UTF8.self)
    }

    private static func quoted(_ text: String, isASCII: Bool) -> String {
        var result = "\""
        for scalar in text.unicodeScalars {
            if scalar == "\"" || scalar == "\\" {
                result += "\\\(scalar)"
            } else if scalar.value < 0x20 || isASCII && !scalar.isASCII {
                for unit in scalar.utf16 { result += "\\u" + digits(UInt32(unit), count: 4) }
            } else {
                result.unicodeScalars.append(scalar)
            }
        }
        return result + "\""
    }

    private static func escaped(_ text: String) -> String {
        var result: [UInt8] = []
        for byte in text.utf8 {
            switch byte {
            case 0x30...0x39, 0x41...0x5a, 0x61...0x7a, 0x2d, 0x2e, 0x5f: result.append(byte)
            case 0x20: result.append(UInt8(ascii: "+"))
            case _: result += "%\(digits(UInt32(byte), count: 2))".utf8
            }
        }
        return String(decoding: result, as: UTF8.self)
    }

    private static func digits(_ number: UInt32, count: Int) -> String {
        let text = String(number, radix: 16, uppercase: true)
        return String(repeating: "0", count: count - text.utf8.count) + text
    }
}
