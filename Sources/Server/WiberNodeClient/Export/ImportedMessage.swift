import WiberBase
import WiberJSON
import WiberManagementAPI
import WiberSubject

/// One line of an export, in the form in which a topic gets it.
struct ImportedMessage {
    /// The reason why a line cannot be imported, as the rest of a sentence that starts with it.
    struct Problem: Error { let text: String }

    /// The headers with the subject and the ID that a message could not keep.
    static let subjectHeader = "Import-Original-Subject"
    static let idHeader = "Import-Original-Id"

    let line: Int
    let mark: ImportMark
    let subject: String
    /// The subject in the file, if the topic does not capture it.
    let formerSubject: String?
    /// The bytes of ``subject``, which differ from its text if they are not UTF-8.
    private let subjectBytes: [UInt8]
    private let markText: [UInt8]
    private let payload: [UInt8]
    /// The lines of all headers but the ID.
    private var headers: [UInt8] = []
    /// The ID that the publisher has chosen, unless the mark stands in for it.
    private(set) var ownID: [UInt8]?
    private(set) var hasNewID = false
    private(set) var removedHeaders: [String] = []

    /// The ID with which the topic gets the message.
    var id: [UInt8] { ownID ?? markText }
    /// The size of the payload and of the message's own headers, in bytes.
    var size: Int { headers.count + payload.count }

    init(_ bytes: [UInt8], line: Int, mark: ImportMark, for target: ImportTarget) throws(Problem) {
        let (message, source) = try Self.parse(bytes)
        let exact: [UInt8] = try Self.subject(of: message)
        let given: String = exact.isEmpty ? target.name : String(decoding: exact, as: UTF8.self)
        guard given.withBytes(Subject.isLiteral) else {
            throw Problem(text: "has an invalid subject: use tokens without spaces or wildcards.")
        }
        guard !JobForm.isReserved(given.utf8) else {
            throw Problem(
                text: "is a delayed or dead job, a result or a schedule. Export only the ready jobs"
                    + " with --subject, or copy the whole queue with `wiber backup`."
            )
        }
        guard let (subject, isComplete) = target.subject(for: given, of: source) else {
            throw Problem(
                text: "has the subject '\(given)', which fits no subject of topic \(target.name)."
                    + " Add one with `wiber topic edit`."
            )
        }
        guard let payload = message.data.map({ Array($0.utf8) }) ?? message.decodedPayload,
            message.data == nil || message.dataBase64 == nil
        else { throw Problem(text: "needs either the field data, or valid Base64 in data_base64.") }
        (self.line, self.mark, self.subject, self.payload) = (line, mark, subject, payload)
        formerSubject = exact.isEmpty || subject == given ? nil : given
        subjectBytes =
            message.subjectBase64 == nil ? Array(subject.utf8) : Self.restoring(exact, in: subject)
        markText = mark.text
        try Self.headerBlock(of: message).withUnsafeBytes { block in
            NATSHeaders.forEachLine(in: block) { add(name: $0, value: $1, for: target) }
        }
        if !isComplete, formerSubject != nil { headers.appendHeader(Self.subjectHeader, exact) }
    }

    /// Replaces an ID that the topic knows from another message.
    mutating func useNewID() {
        guard let id = ownID.take() else { return }
        headers.appendHeader(Self.idHeader, id)
        hasNewID = true
    }

    /// Appends an `HPUB` that succeeds only under a condition, unless it would exceed `sizeMax`.
    ///
    /// - Returns: the size that counts toward `max_payload`.
    func write(
        to bytes: inout [UInt8],
        reply: (inbox: String, number: Int),
        condition: (header: Header, value: [UInt8]),
        sizeMax: Int
    ) -> Int {
        var block: [UInt8] = []
        block.reserveCapacity(headers.count + 200)
        block.appendLiteral("NATS/1.0")
        block.startLine(of: .id)
        block += id
        block.startLine(of: condition.header)
        block += condition.value
        block.appendLiteral("\r\n")
        if ownID != nil { block.appendHeader(ImportMark.header, markText) }
        block += headers
        block.appendLiteral("\r\n")
        let total = block.count + payload.count
        guard total <= sizeMax else { return total }
        bytes.appendLiteral("HPUB ")
        bytes += subjectBytes
        bytes.appendLiteral(" ")
        bytes.appendText(reply.inbox)
        bytes.appendDecimal(UInt64(reply.number))
        for size in [block.count, total] {
            bytes.appendLiteral(" ")
            bytes.appendDecimal(UInt64(size))
        }
        bytes.appendLiteral("\r\n")
        bytes += block
        bytes += payload
        bytes.appendLiteral("\r\n")
        return total
    }

    private mutating func add(
        name: UnsafeRawBufferPointer,
        value: UnsafeRawBufferPointer,
        for target: ImportTarget
    ) {
        // The marks of an earlier import belong to another topic.
        if name.elementsEqual(ImportMark.header.utf8) { return }
        if name.elementsEqual(Header.id.utf8) {
            let isMark = ImportMark(text: String(decoding: value, as: UTF8.self)) != nil
            if isMark || value.isEmpty || ownID?.elementsEqual(value) == true { return }
            guard ownID != nil else {
                ownID = Array(value)
                return
            }
        }
        if target.removes(name) {
            return removedHeaders.append(String(decoding: name, as: UTF8.self))
        }
        headers.appendBytes(name)
        headers.appendLiteral(": ")
        headers.appendBytes(value)
        headers.appendLiteral("\r\n")
    }

    /// Returns the message in a line, and the name of the topic from which it was exported.
    private static func parse(_ bytes: [UInt8]) throws(Problem) -> (StoredMessage, String?) {
        guard bytes.withUnsafeBytes(UTF8Check.isValid) else {
            throw Problem(text: "is not UTF-8. Decompress the file, or convert it from UTF-16.")
        }
        var source: String?
        do {
            let message = try bytes.withUnsafeBytes { bytes in
                var json = JSONReader(bytes)
                let message = try json.fields { (name, json) throws(JSONError) in
                    if name == "topic" { source = try json.text() } else { try json.skip() }
                }
                try json.end()
                return message
            }
            return (message, source)
        } catch {
            throw Problem(text: "is not a message as `wiber topic export` writes it: \(error).")
        }
    }

    private static func subject(of message: StoredMessage) throws(Problem) -> [UInt8] {
        guard let text = message.subjectBase64 else { return Array(message.subject.utf8) }
        guard let bytes = text.withBytes({ Base64.decode($0) }) else {
            throw Problem(text: "has invalid Base64 in subject_base64.")
        }
        return bytes
    }

    /// Gives the last tokens of a subject their exact bytes, since a new prefix leaves them in place.
    private static func restoring(_ exact: [UInt8], in subject: String) -> [UInt8] {
        let dot: UInt8 = UInt8(ascii: ".")
        var tokens: [ArraySlice<UInt8>] = Array(subject.utf8).split(separator: dot)
        for (index, token) in zip(tokens.indices.reversed(), exact.split(separator: dot).reversed())
        where String(decoding: token, as: UTF8.self).utf8.elementsEqual(tokens[index]) {
            tokens[index] = token
        }
        return Array(tokens.joined(separator: [dot]))
    }

    private static func headerBlock(of message: StoredMessage) throws(Problem) -> [UInt8] {
        var block: [UInt8] = []
        if let text = message.headersBase64 {
            guard let decoded = text.withBytes({ Base64.decode($0) }) else {
                throw Problem(text: "has invalid Base64 in headers_base64.")
            }
            block = decoded + [13, 10]
        }
        for (name, values) in message.allHeaders.sorted(by: { $0.key < $1.key }) {
            guard !name.isEmpty,
                !name.utf8.contains(where: { $0 == 10 || $0 == UInt8(ascii: ":") }),
                !values.contains(where: { $0.utf8.contains(10) })
            else { throw Problem(text: "has a header with a line feed, or with an invalid name.") }
            for value in values { block.appendHeader(name, Array(value.utf8)) }
        }
        return block
    }
}

extension [UInt8] {
    fileprivate mutating func appendHeader(_ name: String, _ value: [UInt8]) {
        appendText(name)
        appendLiteral(": ")
        self += value
        appendLiteral("\r\n")
    }
}
