import WiberBase

/// Reads the fields of one packet (MQTT 5 §1.5), whose integers are big-endian.
struct FieldReader {
    /// The most properties in a packet, because each costs more memory than its bytes.
    private static let propertiesMax = 4_096

    private let bytes: UnsafeRawBufferPointer
    private var offset = 0

    init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    var isAtEnd: Bool { offset == bytes.count }

    mutating func slice(_ count: Int) throws(MQTTError) -> UnsafeRawBufferPointer {
        guard count <= bytes.count - offset else {
            throw .malformed("The packet ends inside a field.")
        }
        defer { offset += count }
        return UnsafeRawBufferPointer(rebasing: bytes[offset..<(offset + count)])
    }

    mutating func rest() -> [UInt8] {
        defer { offset = bytes.count }
        return Array(UnsafeRawBufferPointer(rebasing: bytes[offset...]))
    }

    func end() throws(MQTTError) {
        guard isAtEnd else { throw .malformed("The packet has bytes after its last field.") }
    }

    mutating func byte() throws(MQTTError) -> UInt8 { try slice(1)[0] }

    mutating func short() throws(MQTTError) -> UInt16 {
        UInt16(bigEndian: try slice(2).loadUnaligned(as: UInt16.self))
    }

    mutating func long() throws(MQTTError) -> UInt32 {
        UInt32(bigEndian: try slice(4).loadUnaligned(as: UInt32.self))
    }

    mutating func flag() throws(MQTTError) -> Bool {
        let value = try byte()
        guard value <= 1 else { throw .violation("A property must be 0 or 1, but is \(value).") }
        return value == 1
    }

    mutating func packetID() throws(MQTTError) -> UInt16 {
        let id = try short()
        guard id != 0 else { throw .violation("A packet identifier must not be 0.") }
        return id
    }

    /// Reads a variable byte integer, or returns `nil` if the bytes end inside it.
    mutating func variableIfComplete() throws(MQTTError) -> Int? {
        var value = 0
        for position in 0..<4 {
            guard !isAtEnd else { return nil }
            let next = try byte()
            value |= Int(next & 0x7f) << (7 * position)
            if next < 0x80, next > 0 || position == 0 { return value }
            if next == 0 { break }
        }
        throw .malformed("A variable byte integer is longer than necessary, or than four bytes.")
    }

    mutating func variable() throws(MQTTError) -> Int {
        guard let value = try variableIfComplete() else {
            throw .malformed("The packet ends inside a field.")
        }
        return value
    }

    mutating func binary() throws(MQTTError) -> [UInt8] { Array(try slice(Int(try short()))) }

    mutating func text() throws(MQTTError) -> [UInt8] {
        let text = try slice(Int(try short()))
        guard Self.isText(text) else {
            throw .malformed("A string is not UTF-8, or contains U+0000.")
        }
        return Array(text)
    }

    /// Whether bytes may be sent as a string (MQTT 5 §1.5.4).
    static func isText(_ bytes: UnsafeRawBufferPointer) -> Bool {
        bytes.count <= UInt16.max && !bytes.contains(0) && UTF8Check.isValid(bytes)
    }

    /// Reads a list of properties, where `read` returns `false` for one that does not belong there.
    ///
    /// User properties are valid everywhere, and are skipped if `read` does not take them.
    mutating func properties(
        _ read: (PropertyID, inout FieldReader) throws(MQTTError) -> Bool
    ) throws(MQTTError) {
        var list = FieldReader(try slice(try variable()))
        var (seen, count): (UInt64, Int) = (0, 0)
        while !list.isAtEnd {
            let number = try list.byte()
            guard let id = PropertyID(rawValue: number) else {
                throw .malformed("A client cannot send the property \(number).")
            }
            guard seen & 1 << number == 0 else {
                throw .violation("The property \(number) occurs twice.")
            }
            count += 1
            guard count <= Self.propertiesMax else {
                throw MQTTError(
                    .quotaExceeded,
                    "A packet can have at most \(Self.propertiesMax) properties."
                )
            }
            if id != .userProperty { seen |= 1 << number }
            if try read(id, &list) { continue }
            guard id == .userProperty else {
                throw .malformed("This packet cannot have the property \(number).")
            }
            _ = (try list.text(), try list.text())
        }
    }
}
