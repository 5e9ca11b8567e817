public import WiberBase

/// Translates between the header fields of HTTP and the headers of a stored message.
public enum MessageFields {
    /// A field of a request that becomes a header of its message.
    struct Row: Sendable {
        let name: StaticString
        /// The description for OpenAPI.
        let meaning: String
        /// Whether the value of a key may have the field too.
        var isForKeys = false
    }

    private static let usualLineBytes: Int = 128
    private static let idField: StaticString = "Idempotency-Key"
    private static let reserved: [StaticString] = Header.all(with: .reservedOverHTTP).map(\.name)

    /// The fields that HTTP defines, and that return with a message under the same name.
    private static let standard = [
        Row(name: "Content-Type", meaning: "", isForKeys: true),
        Row(name: "Content-Encoding", meaning: "", isForKeys: true),
        Row(name: "traceparent", meaning: "", isForKeys: true),
        Row(name: "tracestate", meaning: "", isForKeys: true),
        Row(name: "baggage", meaning: "", isForKeys: true),
    ]

    /// The fields on which the broker acts.
    static let options =
        [Row(name: idField, meaning: "\(Header.id.meaning)", isForKeys: true)]
        + Header.all(with: .allowedOverHTTP).map {
            Row(
                name: $0.name,
                meaning: "\($0.meaning)",
                isForKeys: $0.rules.contains(.allowedForKeys)
            )
        }

    /// The names without their descriptions, so that a search counts no references.
    private static let rows: [(name: StaticString, isForKeys: Bool)] =
        (standard + options).map { ($0.name, $0.isForKeys) }

    /// Returns the header lines for the message of a request, each with its line end.
    ///
    /// - Throws: A problem for a field that looks like an option, but would have no effect.
    public static func lines(of head: RequestHead, isKey: Bool) throws(Problem) -> [UInt8] {
        var lines: [UInt8] = []
        func append(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
            if lines.isEmpty { lines.reserveCapacity(usualLineBytes) }
            lines.appendBytes(name)
            lines.appendLiteral(": ")
            lines.appendBytes(value)
            lines.appendLiteral("\r\n")
        }
        try head.forEachField { name, value throws(Problem) in
            guard name.isSpelling(of: idField) || name.isSpelling(of: Header.id.name) else {
                if let stored = try header(for: name, value, isKey: isKey) { append(stored, value) }
                return
            }
            let id: UnsafeRawBufferPointer = try id(in: value)
            guard isKey else { return append(Header.id.utf8, id) }
            (Array(id) + scope(of: head)).withUnsafeBytes { append(Header.id.utf8, $0) }
        }
        return lines
    }

    /// Returns the `Idempotency-Key` of a request that adds many jobs, and the headers for each job.
    ///
    /// - Throws: A problem for a field that looks like an option, which belongs in the body.
    public static func forJobs(
        of head: RequestHead
    ) throws(Problem) -> (id: [UInt8]?, headers: [ByteString: ByteString]) {
        var found: (id: [UInt8]?, headers: [ByteString: ByteString]) = (nil, [:])
        try head.forEachField { name, value throws(Problem) in
            guard !name.isSpelling(of: idField) else {
                found.id = Array(try id(in: value))
                return
            }
            // These describe the request's JSON, and not the payloads in it.
            guard !name.starts(withSpellingOf: "Content-") else { return }
            guard !isReserved(name) || name.starts(withSpellingOf: Header.httpOwn.name) else {
                throw .malformed(
                    "This route does not support the header \(Array(name)[...].shown). Give the"
                        + " option as a field of each job."
                )
            }
            guard let stored = try header(for: name, value, isKey: false) else { return }
            let key: ByteString = ByteString(bytes: stored)
            let earlier: [UInt8] = found.headers[key].map { $0.utf8 + ",".utf8 } ?? []
            found.headers[key] = ByteString(bytes: earlier + value)
        }
        return found
    }

    private static func id(
        in value: UnsafeRawBufferPointer
    ) throws(Problem) -> UnsafeRawBufferPointer {
        // The IETF's draft puts the key in quotes, and most clients do not.
        let id: UnsafeRawBufferPointer = value.unquoted ?? value
        guard !id.isEmpty else { throw .malformed("\(idField) is empty. Give it an ID.") }
        return id
    }

    /// Returns the name under which a message has a field of its request; `nil` if it has not.
    private static func header(
        for name: UnsafeRawBufferPointer,
        _ value: UnsafeRawBufferPointer,
        isKey: Bool
    ) throws(Problem) -> UnsafeRawBufferPointer? {
        if let index = row(named: name), case let row = rows[index], row.isForKeys || !isKey {
            // An unset variable in a script must not pass for no condition.
            guard !value.isEmpty || !isReserved(name) else {
                throw .malformed("\(row.name) is empty. Give it a value, or leave it out.")
            }
            return UnsafeRawBufferPointer(start: row.name.utf8Start, count: name.count)
        }
        if name.starts(withSpellingOf: Header.httpOwn.name),
            case let own = name.part(Header.httpOwn.utf8.count..<name.count), !own.isEmpty,
            !isReserved(own), !own.starts(withSpellingOf: Header.keyValueNames.name)
        {
            return own
        }
        guard !isReserved(name) else {
            throw .malformed(
                "This route does not support the header \(Array(name)[...].shown). Check its"
                    + " spelling, or send a header of your own as \(Header.httpOwn)NAME."
            )
        }
        if !isKey, name.isSpelling(of: "If-Match") || name.isSpelling(of: "If-None-Match") {
            throw .malformed("Use \(Header.expectedSubjectSequence) for a condition.")
        }
        return nil
    }

    /// Returns whether a request has an `Idempotency-Key`, and not only a `Nats-Msg-Id`.
    public static func hasIdempotencyKey(_ head: RequestHead) -> Bool { head.has(idField) }

    /// The end of a message ID that confines it to one operation on one key, as an FNV-1a hash.
    ///
    /// A bucket has one set of IDs, so the write of another key would otherwise be dropped.
    private static func scope(of head: RequestHead) -> [UInt8] {
        let hash = (head.method + head.path + head.query).reduce(0xcbf2_9ce4_8422_2325 as UInt64) {
            ($0 ^ UInt64($1)) &* 0x100_0000_01b3
        }
        return Array("#\(String(hash, radix: 36))".utf8)
    }

    /// Returns the header block with these lines, which is empty if there are none.
    public static func block(_ lines: [UInt8]) -> [UInt8] {
        guard !lines.isEmpty else { return [] }
        var block: [UInt8] = []
        block.reserveCapacity(lines.count + 12)
        block.appendLiteral("NATS/1.0\r\n")
        block += lines
        block.appendLiteral("\r\n")
        return block
    }

    /// Returns a response that has a stored message as its content.
    ///
    /// Any header that a request cannot have as it is gets a prefix, so that a publisher cannot set
    /// a field on which a client or a browser acts. A header without it has only its first value.
    public static func response(headers: [UInt8], payload: [UInt8]) -> Response {
        var response = Response(200, body: payload)
        // One bit for each row, and then for each of the four headers that have none.
        var written: UInt64 = 0
        func addOnce(_ name: StaticString, _ value: UnsafeRawBufferPointer, bit: Int) {
            if written & 1 << bit == 0 { response.add(name, value) }
            written |= 1 << bit
        }
        headers.withUnsafeBytes { block in
            NATSHeaders.forEachLine(in: block) { name, value in
                if name.starts(withSpellingOf: Header.conditions.name) { return }
                if name.isSpelling(of: Header.requestHash.name) { return }
                if Header.internalToQueues.contains(where: { name.isText($0.name) }) { return }
                if let index = row(named: name) {
                    addOnce(rows[index].name, value, bit: index)
                } else if name.isSpelling(of: Header.id.name) {
                    addOnce(idField, value, bit: rows.count)
                } else if name.isText(Header.jobID.name) {
                    addOnce(Header.jobID.name, value, bit: rows.count + 1)
                } else if name.isText(Header.attempt.name) {
                    addOnce(Header.attempt.name, value, bit: rows.count + 2)
                } else if name.isText(Header.lowerSteps.name) {
                    addOnce(Header.lowerSteps.name, value, bit: rows.count + 3)
                } else {
                    response.add(Header.httpOwn.name, escaping: name, value)
                }
            }
        }
        // The first row is Content-Type.
        if written & 1 == 0 { response.type = "application/octet-stream" }
        // A stored page must not run as one of this host, whose cookies open the console.
        response.appendLines(
            "Content-Security-Policy: sandbox\r\nX-Content-Type-Options: nosniff\r\n"
        )
        return response
    }

    private static func row(named name: UnsafeRawBufferPointer) -> Int? {
        rows.firstIndex { name.isSpelling(of: $0.name) }
    }

    private static func isReserved(_ name: UnsafeRawBufferPointer) -> Bool {
        reserved.contains { name.starts(withSpellingOf: $0) }
    }
}
