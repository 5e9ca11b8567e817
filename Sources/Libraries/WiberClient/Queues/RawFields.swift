/// The fields of a response that have an application's JSON, which must keep its bytes.
struct RawFields {
    /// The JSON of each field that was found.
    private(set) var values: [String: Payload] = [:]
    /// The JSON of each element, if the bytes are an array.
    private(set) var elements: [Payload] = []
    /// The response with `null` in their places.
    private(set) var rest: [UInt8] = []

    /// Takes the fields with these names out of the outermost object.
    init(_ names: [String], in bytes: [UInt8]) {
        var (depth, isInText, isEscaped) = (0, false, false)
        var (fieldStart, valueStart, copied) = (0, 0, 0)
        let isArray: Bool = bytes.first == UInt8(ascii: "[")
        for (index, byte) in bytes.enumerated() {
            let letter = Unicode.Scalar(byte)
            if depth == 1, !isInText, letter == "," || letter == "}", fieldStart < valueStart,
                let name = Self.name(in: bytes[fieldStart..<valueStart], among: names)
            {
                values[name] = Payload(bytes[valueStart..<index])
                rest += bytes[copied..<valueStart] + "null".utf8
                copied = index
                fieldStart = index
            }
            if isArray, depth == 1, !isInText, letter == "," || letter == "]", fieldStart < index {
                elements.append(Payload(bytes[fieldStart..<index]))
            }
            switch letter {
            case _ where isEscaped: isEscaped = false
            case "\"": isInText.toggle()
            case _ where isInText: isEscaped = letter == "\\"
            case "[", "{":
                depth += 1
                if depth == 1 { fieldStart = index + 1 }
            case "]", "}": depth -= 1
            case "," where depth == 1: fieldStart = index + 1
            case ":" where depth == 1: valueStart = index + 1
            case _: break
            }
        }
        rest += bytes[copied...]
    }

    private static func name(in field: ArraySlice<UInt8>, among names: [String]) -> String? {
        names.first { field.elementsEqual("\"\($0)\":".utf8) }
    }
}
