import NIOCore

/// A message that is ready to be sent, once or several times.
struct Outgoing {
    /// A subject that the caller has validated.
    let subject: String
    private let headerBlock: [UInt8]
    private let payload: [UInt8]

    init(_ subject: String, _ payload: Payload, headers: Headers = Headers()) throws {
        self.subject = subject
        headerBlock = headers.isEmpty ? [] : try headers.block()
        self.payload = payload.bytes
    }

    /// The size that counts towards the server's `max_payload`, in bytes.
    var size: Int { headerBlock.count + payload.count }

    /// Writes `PUB` or `HPUB`, or nothing if the server would close the connection because of it.
    func write(replyTo: String?, limit: Int, to buffer: inout ByteBuffer) throws {
        guard size <= limit else {
            throw WiberError(
                .tooLarge,
                "The message has \(size) bytes with its headers, but the server's max_payload is"
                    + " \(limit). Send less, or store the data as an object."
            )
        }
        let subjectsLength = subject.utf8.count + (replyTo?.utf8.count ?? 0)
        guard subjectsLength <= Subjects.lineLengthMax + 64 else {
            throw WiberError(.invalidArgument, "The subject and the reply subject are too long.")
        }
        // A verb, two sizes of eight digits, and the separators take fewer than 40 bytes.
        buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: subjectsLength + size + 40) {
            var line = Cursor(bytes: $0)
            line.append(word: headerBlock.isEmpty ? "PUB" : "HPUB")
            line.append(word: subject)
            if let replyTo { line.append(word: replyTo) }
            if !headerBlock.isEmpty { line.append(word: String(headerBlock.count)) }
            line.append(number: size)
            line.endLine()
            headerBlock.withUnsafeBytes { line.append($0) }
            payload.withUnsafeBytes { line.append($0) }
            line.endLine()
            return line.count
        }
    }

    /// Writes into reserved space, which saves a capacity check for each part.
    private struct Cursor {
        let bytes: UnsafeMutableRawBufferPointer
        var count = 0

        mutating func append(_ part: UnsafeRawBufferPointer) {
            UnsafeMutableRawBufferPointer(rebasing: bytes[count...]).copyMemory(from: part)
            count += part.count
        }

        mutating func append(word: String) {
            var word = word
            word.withUTF8 { append(UnsafeRawBufferPointer($0)) }
            append(byte: UInt8(ascii: " "))
        }

        mutating func append(number: Int) {
            if number >= 10 { append(number: number / 10) }
            append(byte: UInt8(ascii: "0") + UInt8(number % 10))
        }

        mutating func endLine() {
            append(byte: UInt8(ascii: "\r"))
            append(byte: UInt8(ascii: "\n"))
        }

        private mutating func append(byte: UInt8) {
            bytes[count] = byte
            count += 1
        }
    }
}
