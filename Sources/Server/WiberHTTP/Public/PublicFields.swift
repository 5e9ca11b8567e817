import WiberJSON

/// The fields of a JSON object that a caller without credentials may see.
///
/// Every other field is removed, so a field that is added to a page stays private until it is
/// listed.
struct PublicFields: Sendable {
    private let plain: Set<String>
    private let nested: [String: PublicFields]

    /// Lists the fields of an object.
    ///
    /// - Parameters:
    ///   - plain: The fields that contain no object, separated by white space.
    ///   - nested: The fields whose value is an object or an array of objects.
    init(_ plain: String, _ nested: [String: PublicFields] = [:]) {
        self.plain = Set(plain.split(whereSeparator: \.isWhitespace).map { String($0) })
        self.nested = nested
    }

    /// Copies the listed fields into an object that the caller has opened.
    func copy(_ object: JSONObject, into json: inout JSONWriter) {
        for (name, value) in object.fields {
            let isArray = value.first == UInt8(ascii: "[")
            guard let inner = nested[name] else {
                let parts = isArray ? object.elements(name) : [value]
                guard plain.contains(name), parts.allSatisfy(Self.isScalar) else { continue }
                json.key(name)
                json.rawValue(value)
                continue
            }
            if isArray {
                json.array(name, object.elements(name)) { json, element in
                    guard let child = JSONObject(element) else { return }
                    json.object { inner.copy(child, into: &$0) }
                }
            } else if let child = JSONObject(value) {
                json.object(name) { inner.copy(child, into: &$0) }
            }
        }
    }

    private static func isScalar(_ value: [UInt8]) -> Bool {
        value.first != UInt8(ascii: "{") && value.first != UInt8(ascii: "[")
    }
}
