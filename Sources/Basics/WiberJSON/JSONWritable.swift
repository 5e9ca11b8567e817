/// A value that a field of a ``JSONObject`` can have.
package protocol JSONWritable {
    /// Appends the value.
    func write(into json: inout JSONWriter)
}

extension JSONWritable {
    /// The value's JSON text.
    package var encodedJSON: [UInt8] {
        var json = JSONWriter()
        write(into: &json)
        return json.bytes
    }
}

extension String: JSONWritable {
    package func write(into json: inout JSONWriter) { json.string(self) }
}

extension Bool: JSONWritable {
    package func write(into json: inout JSONWriter) { json.flag(self) }
}

extension UInt64: JSONWritable {
    package func write(into json: inout JSONWriter) { json.number(self) }
}

extension Int64: JSONWritable {
    package func write(into json: inout JSONWriter) { json.number(signed: self) }
}

extension Int: JSONWritable {
    package func write(into json: inout JSONWriter) { json.number(signed: Int64(self)) }
}

extension Array: JSONWritable where Element: JSONWritable {
    package func write(into json: inout JSONWriter) { json.array(self) { $1.write(into: &$0) } }
}

extension Dictionary: JSONWritable where Key == String, Value: JSONWritable {
    package func write(into json: inout JSONWriter) {
        json.object { json in
            for (name, value) in sorted(by: { $0.key < $1.key }) {
                json.key(name)
                value.write(into: &json)
            }
        }
    }
}
