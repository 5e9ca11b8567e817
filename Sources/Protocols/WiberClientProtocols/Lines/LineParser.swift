import WiberAuth
import WiberBase
import WiberTime

/// Parses one line of the text protocol without copying it.
struct LineParser {
    private let line: UnsafeRawBufferPointer
    private let payloadMax: Int
    private var offset = 0

    init(_ line: UnsafeRawBufferPointer, payloadMax: Int = LineLimits.payloadLengthMax) {
        self.line = line
        self.payloadMax = payloadMax
    }

    mutating func parse() throws(LineError) -> LineRequest {
        let command = word()
        // A leading NUL would vanish in the packed integer.
        guard command.count <= 8, command.first != 0 else { throw unknown(command) }
        // Pack the upper-case command into an integer, which is faster to switch on than a string.
        var packed: UInt64 = 0
        for byte in command {
            let isLower = byte >= UInt8(ascii: "a") && byte <= UInt8(ascii: "z")
            packed = packed << 8 | UInt64(isLower ? byte - 32 : byte)
        }
        switch packed {
        case 0x50_5542: return try publish(.plain)  // PUB
        case 0x50_5542_4944: return try publish(.withID)  // PUBID
        case 0x50_5542_4154: return try publish(.withEventTime)  // PUBAT
        default: return try parseControl(packed, command)
        }
    }

    /// Parses the commands that have no payload.
    private mutating func parseControl(
        _ packed: UInt64,
        _ command: UnsafeRawBufferPointer
    ) throws(LineError) -> LineRequest {
        switch packed {
        case 0x4155_5448: return try authenticate()  // AUTH
        case 0x41_5554_484b_4559: return try authenticateByKey()  // AUTHKEY
        case 0x5049_4e47: return try alone(.ping, "PING")
        case 0x53_5542: return try subscribe()  // SUB
        case 0x55_4e53_5542: return .unsubscribe(try lastName("UNSUB <topic>"))  // UNSUB
        case 0x48_4953_544f_5259: return try history()  // HISTORY
        case 0x544f_5049_4353: return try alone(.topics, "TOPICS")
        case 0x53_5441_5453: return try stats()  // STATS
        case 0x4845_4c50: return try alone(.help, "HELP")
        case 0x5155_4954: return try alone(.quit, "QUIT")
        case 0x43_4f4e_4e45_4354:  // CONNECT
            try checkControl()
            return .connect
        default: throw unknown(command)
        }
    }

    // MARK: Commands

    /// The publish commands, with their usage.
    private enum PublishForm: String {
        case plain = "PUB <topic> <text>"
        case withID = "PUBID <topic> <id> <text>"
        case withEventTime = "PUBAT <topic> <time> <text>"
    }

    private mutating func publish(_ form: PublishForm) throws(LineError) -> LineRequest {
        let usage = form.rawValue
        let topic = word()
        let isSubject = try check(name: topic, usage)
        var request = PublishRequest(
            topic: topic,
            topicIsSubject: isSubject,
            id: nil,
            payload: line
        )
        if form == .withEventTime {
            let time = word()
            guard !time.isEmpty else { throw arguments(usage) }
            request.eventTime = time.count > 64 ? nil : Timestamp(eventTime: text(time))
            guard request.eventTime != nil else { throw Self.badTime }
        } else if form == .withID {
            let id = word()
            guard !id.isEmpty else { throw arguments(usage) }
            guard id.count <= LineLimits.idLengthMax else {
                throw LineError(code: .tooLong, text: "The message ID exceeds 1024 bytes.")
            }
            guard Self.isText(id) else { throw Self.badID }
            request.id = id
        }
        guard offset < line.count else { throw arguments(usage) }
        offset += 1  // Skip one space; further spaces are part of the payload.
        guard offset < line.count else { throw arguments(usage) }
        guard offset <= LineLimits.controlLengthMax else {
            throw LineError(code: .tooLong, text: "The command and its arguments exceed 4 KiB.")
        }
        request.payload = UnsafeRawBufferPointer(rebasing: line[offset...])
        guard request.payload.count <= payloadMax else {
            throw LineError(
                code: .tooLong,
                text: "The message exceeds max_payload (\(payloadMax) bytes). Split it into"
                    + " smaller messages."
            )
        }
        return .publish(request)
    }

    private mutating func authenticate() throws(LineError) -> LineRequest {
        try checkControl()
        var login = Login()
        let first = ByteString(bytes: word())
        if offset + 1 < line.count {
            login.user = first
            login.password = Secret(ByteString(bytes: line[(offset + 1)...]))
        } else if !first.isEmpty {
            login.token = Secret(first)
        }
        return .authenticate(login)
    }

    private mutating func authenticateByKey() throws(LineError) -> LineRequest {
        try checkControl()
        var login = Login()
        login.nkey = text(word())
        login.signature = text(word())
        try end("AUTHKEY <nkey> <signature>")
        return .authenticate(login)
    }

    private mutating func subscribe() throws(LineError) -> LineRequest {
        let usage = "SUB <topic> [from] [ORDER <window> [DROP] [CURSOR <cursor>]] [JSON]"
        let topic = word()
        try checkControl()
        _ = try check(name: topic, usage)
        var options = SubscribeOptions(from: nil, format: .text)
        if !isNext("JSON"), !isNext("ORDER") {
            options.from = try optionalNumber("from").map { Sequence($0) }
        }
        if take("JSON") { options.format = .json }
        if take("ORDER") { options.order = try order() }
        if options.format == .text, take("JSON") { options.format = .json }
        try end(usage)
        return .subscribe(topic, options)
    }

    private mutating func order() throws(LineError) -> SubscribeOptions.Order {
        guard let window = DurationText.parse(word()), ReorderWindow.range.contains(window) else {
            throw LineError(
                code: .badWindow,
                text: "Invalid window: use a duration from 1ms to 1h, such as ORDER 250ms."
            )
        }
        var order = SubscribeOptions.Order(window: window)
        order.dropsLate = take("DROP")
        order.wantsCursors = take("CURSOR")
        guard order.wantsCursors, !take("-") else { return order }
        order.cursor = ReorderCursor(text(word()))
        guard order.cursor != nil else {
            throw LineError(
                code: .badArguments,
                text: "Invalid cursor: use - or the value from the last CURSOR line."
            )
        }
        return order
    }

    private mutating func history() throws(LineError) -> LineRequest {
        let usage = "HISTORY <topic> [from] [limit]"
        let topic = word()
        try checkControl()
        _ = try check(name: topic, usage)
        let from = take("-") ? nil : try optionalNumber("from")
        let limit = try optionalNumber("limit")
        try end(usage)
        return .history(topic, from: from.map { Sequence($0) }, limit: limit)
    }

    private mutating func stats() throws(LineError) -> LineRequest {
        try checkControl()
        let topic = word()
        if topic.isEmpty { return .stats(nil) }
        _ = try check(name: topic, "STATS [topic]")
        let isMapped = take("MAPPED")
        try end("STATS [topic]")
        return isMapped ? .statsOfMapped(topic) : .stats(topic)
    }

    private mutating func alone(
        _ request: LineRequest,
        _ usage: String
    ) throws(LineError) -> LineRequest {
        try end(usage)
        return request
    }

    private mutating func lastName(_ usage: String) throws(LineError) -> UnsafeRawBufferPointer {
        let name = word()
        try checkControl()
        _ = try check(name: name, usage)
        try end(usage)
        return name
    }

    // MARK: Arguments

    /// Returns the next space-delimited token, which is empty at the end of the line.
    private mutating func word() -> UnsafeRawBufferPointer {
        while offset < line.count, line[offset] == UInt8(ascii: " ") { offset += 1 }
        let start = offset
        while offset < line.count, line[offset] != UInt8(ascii: " ") { offset += 1 }
        return UnsafeRawBufferPointer(rebasing: line[start..<offset])
    }

    /// Consumes the next word if it is `keyword`, in any case.
    ///
    /// `keyword` is upper case.
    private mutating func take(_ keyword: String) -> Bool {
        let start = offset
        let lowerCase = UInt8(ascii: "a")...UInt8(ascii: "z")
        let upperCased = word().lazy.map { lowerCase.contains($0) ? $0 - 32 : $0 }
        if upperCased.elementsEqual(keyword.utf8) { return true }
        offset = start
        return false
    }

    private func isNext(_ keyword: String) -> Bool {
        var copy = self
        return copy.take(keyword)
    }

    private func text(_ word: UnsafeRawBufferPointer) -> String {
        String(decoding: word, as: UTF8.self)
    }

    private func checkControl() throws(LineError) {
        guard line.count <= LineLimits.controlLengthMax else {
            throw LineError(code: .tooLong, text: "The request exceeds 4 KiB.")
        }
    }

    private mutating func end(_ usage: String) throws(LineError) {
        try checkControl()
        guard word().isEmpty else { throw arguments(usage) }
    }

    /// Validates a topic name or subject, and returns whether it is a subject (has dots).
    private func check(
        name: UnsafeRawBufferPointer,
        _ usage: String
    ) throws(LineError) -> Bool {
        guard !name.isEmpty else { throw arguments(usage) }
        var hasDot = false
        var wasDot = true
        for byte in name {
            switch byte {
            case UInt8(ascii: "."):
                guard !wasDot else { throw Self.badName }
                hasDot = true
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"), UInt8(ascii: "-"):
                break
            default:
                guard TopicConfiguration.isValidName(name) else { throw Self.badName }
                return false
            }
            wasDot = byte == UInt8(ascii: ".")
        }
        guard !wasDot, name.count <= 255 else { throw Self.badName }
        return hasDot
    }

    private static let badName = LineError(
        code: .badName,
        text: "Invalid name: \(TopicConfiguration.nameRule) for a topic. A subject is several"
            + " tokens of letters, digits, `_` or `-`, separated by dots."
    )

    /// Whether `id` is valid UTF-8 without spaces or control characters.
    private static func isText(_ id: UnsafeRawBufferPointer) -> Bool {
        var isASCII = true
        for byte in id {
            if byte <= 32 || byte == 127 { return false }
            if byte > 127 { isASCII = false }
        }
        return isASCII || UTF8Check.isValid(id)
    }

    private static let badID = LineError(
        code: .badName,
        text: "Invalid message ID: use UTF-8 text without control characters."
    )

    private static let badTime = LineError(
        code: .badTime,
        text: "Invalid event time: use RFC 3339, such as 2026-01-31T12:00:00.250Z, or"
            + " nanoseconds since 1970. The message was not stored."
    )

    /// A limit far above any real sequence, and low enough that parsing cannot overflow.
    private static let numberMax = UInt64(Int64.max) / 10

    private mutating func optionalNumber(_ name: String) throws(LineError) -> UInt64? {
        let digits = word()
        guard !digits.isEmpty else { return nil }
        var value: UInt64 = 0
        for byte in digits {
            let isDigit = byte >= UInt8(ascii: "0") && byte <= UInt8(ascii: "9")
            if isDigit { value = value * 10 + UInt64(byte - UInt8(ascii: "0")) }
            guard isDigit, value <= Self.numberMax else {
                throw LineError(
                    code: .badNumber,
                    text: "Invalid '\(name)': expected a whole number from 0 to \(Self.numberMax)."
                )
            }
        }
        return value
    }

    private func arguments(_ usage: String) -> LineError {
        LineError(code: .badArguments, text: "Usage: \(usage)")
    }

    private func unknown(_ command: UnsafeRawBufferPointer) -> LineError {
        let isPlain = command.count <= 32 && command.allSatisfy { $0 > 32 && $0 < 127 }
        let name = isPlain ? " \(String(decoding: command, as: UTF8.self))" : ""
        return LineError(
            code: .unknownCommand,
            text: "Unknown command\(name). Send HELP to list the commands."
        )
    }
}
